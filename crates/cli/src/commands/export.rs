//! `eunoe subject export`: saves everything about a person as JSON Lines, files and a page for the person.

use std::path::PathBuf;

use clap::Args;
use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, counted};
use eunoe_cli_common::reference;
use eunoe_cli_common::signals::StopSignals;
use eunoe_client::types::{ExportSubjectRequest, ExportSummary};
use eunoe_views::export::{Directory, Writer};
use eunoe_views::language::Language;
use serde_json::json;

/// `eunoe subject export`
#[derive(Args)]
pub(crate) struct ExportArgs {
    /// The tenant's reference for the person
    subject: String,
    /// Directory for index.html, data.jsonl and attachments. It must be empty or missing
    #[arg(short = 'o', long = "out", value_name = "DIR")]
    directory: PathBuf,
    /// Export only what the person provided under consent or contract (GDPR Art. 20)
    #[arg(long)]
    portable: bool,
    /// An open case of this person, which records the export
    #[arg(long, value_name = "ID")]
    case: Option<String>,
    /// The language of index.html
    #[arg(long, value_enum, default_value = "en")]
    language: Language,
}

/// Writes the export and prints its counts. After a failure or a signal, no part of it remains.
pub(crate) async fn run(global: &Global, arguments: ExportArgs) -> Result<(), Failure> {
    reference::warn(global.output, [("subject", &arguments.subject)]);
    if files::is_stdout(&arguments.directory) {
        return Err(Failure::usage(
            "--out: an export has several files, so it needs a directory",
        ));
    }
    let mut stop_signals = StopSignals::new()?;
    let mut writer = Writer::new(Directory::create(&arguments.directory)?, arguments.language)?;
    let request = ExportSubjectRequest {
        tenant: String::new(),
        subject: arguments.subject,
        portable: arguments.portable,
        case_id: arguments.case.unwrap_or_default(),
    };
    let interrupted = || Failure::local("the export was interrupted, and its files were removed");
    tokio::select! {
        received = Box::pin(async { writer.receive(&tenant_client(global).await?, request).await }) => received?,
        () = stop_signals.next() => return Err(interrupted()),
    }
    for gap in writer.access_gaps() {
        output::warn(global.output, &eunoe_views::accesses::gap_text(gap));
    }
    let (_, counts) = writer.finish()?;
    super::coverage::warn_if_none(global.output, Some(counts.conversations));
    if counts.accesses_unconfirmed {
        output::warn(
            global.output,
            "recent reads may be missing: a node did not confirm storing its own",
        );
    }
    if counts.waiting_erasures > 0 {
        output::warn(
            global.output,
            "some of the person's data is missing: it is being erased, and is kept while that can be cancelled",
        );
    }
    let directory = arguments.directory.display().to_string();
    let mut json = json!({
        "directory": directory,
        "conversations": counts.conversations,
        "messages": counts.messages,
        "attachments": counts.attachments,
        "omitted_parts": counts.omitted_parts,
    });
    if counts.accesses_unconfirmed {
        json["accesses_unconfirmed"] = true.into();
    }
    if counts.waiting_erasures > 0 {
        json["waiting_erasures"] = counts.waiting_erasures.into();
    }
    output::result(global.output, &json, || summary(&counts, &directory))
}

fn summary(counts: &ExportSummary, directory: &str) -> String {
    let omitted = match counts.omitted_parts {
        1 => "1 part was omitted because it is".to_owned(),
        count => format!("{count} parts were omitted because they are"),
    };
    format!(
        "exported {}, {} and {} to {directory}; {omitted} also another person's data",
        counted(counts.conversations, "conversation"),
        counted(counts.messages, "message"),
        counted(counts.attachments, "attachment")
    )
}
