//! `eunoe import`: imports conversations from a file concurrently, preserving the order within each and
//! adding nothing twice.

mod batch;
mod chat;
mod decode;
mod erased;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod history;
mod input;
mod keys;
mod origin;
mod pipeline;
mod place;
mod records;
mod source;
mod tally;
mod warnings;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;
use eunoe_client::Client;
use serde_json::json;

use crate::common::failure::Failure;
use crate::common::options::{Global, seconds};
use crate::common::output::Output;
use crate::common::{context, output};
use erased::Erased;
use pipeline::Pipeline;
use source::Source;
use tally::Tally;

/// Number of parsed lines buffered ahead of the upload.
const LINES_AHEAD: usize = 256;

/// Imports the file and prints what was added, even if the import fails.
pub(crate) async fn run(global: &Global, arguments: ImportArgs) -> Result<(), Failure> {
    let started = Instant::now();
    let mut context = context::for_tenant(global)?;
    context.timeouts.call = arguments.patience;
    let source = Source::open(&arguments.file)?;
    let client = Client::connect(context).await?;
    let erased = Erased::read(&arguments.erased, client.tenant())?;
    let bar = output::progress_bar(0);
    let tally = Arc::new(Tally::new(arguments.skip_bad, global.output, bar.clone()));
    if erased.has_columns() {
        let problem = "has a line with a comma, a semicolon or a tab, which is read as one reference";
        tally.warnings().add_for_option("--erased", problem);
    }

    let (sender, lines) = tokio::sync::mpsc::channel(LINES_AHEAD);
    let (done, reading) = tokio::sync::oneshot::channel();
    let reader = {
        let (tally, bar) = (Arc::clone(&tally), bar.clone());
        let limit = arguments.conversations.unwrap_or(u64::MAX);
        move || {
            // The receiver is closed if the pipeline has failed.
            let _ = done.send(source.feed(&sender, limit, &erased, &tally, &bar));
        }
    };
    // The runtime would wait for a blocking task, and a read from an idle pipe never returns.
    std::thread::Builder::new()
        .spawn(reader)
        .map_err(|error| Failure::io("start reading the file", &error))?;
    let pipeline = Pipeline::new(client.clone(), global.purpose.clone(), Arc::clone(&tally));
    // All lines before a malformed one are fully imported before its error is returned.
    let imported = match pipeline.run(lines).await {
        Ok(()) => reading
            .await
            .unwrap_or_else(|error| Err(Failure::io("read the file to its end", &error))),
        Err(failure) => Err(failure),
    };
    bar.finish_and_clear();
    if arguments.erased.is_empty()
        && tally.counts().conversations > 0
        && let Some(problem) = history::warning(&client).await
    {
        tally.warnings().add_for_option("--erased", problem);
    }
    let imported = imported.and_then(|()| tally.require_a_good_line());
    let printed = print(global, &tally, started.elapsed().as_secs_f64());
    imported.and(printed)
}

fn print(global: &Global, tally: &Tally, seconds: f64) -> Result<(), Failure> {
    let counts = tally.counts();
    let warnings = tally.warnings();
    if global.output == Output::Text {
        for warning in warnings.text() {
            output::note(&format!("eunoe: warning: {warning}"));
        }
    }
    let json = json!({
        "conversations": counts.conversations,
        "messages": counts.messages,
        "skipped": counts.skipped,
        "erased": counts.erased,
        "already_stored": counts.already_stored,
        "unknown_keys": warnings.unknown_keys().counts(),
        "warnings": warnings.to_json(),
        // The measurement is only accurate to milliseconds.
        "seconds": (seconds * 1_000.0).round() / 1_000.0,
    });
    output::result(global.output, &json, || {
        format!(
            "added {} conversations and {} messages in {seconds:.1} s; {} messages were already stored, {} \
             lines skipped, {} lines left out as erased",
            counts.conversations, counts.messages, counts.already_stored, counts.skipped, counts.erased
        )
    })
}

/// `eunoe import`
#[derive(Args)]
pub(crate) struct ImportArgs {
    /// JSON lines or a JSON array, plain or gzip, or - for standard input:
    /// {"id", "turns":[{"from":"visitor"|"agent"|"bot","text"}], "visitor"?, "agent"?}
    pub(crate) file: PathBuf,
    /// Skip and name lines that are malformed or that the cluster rejects, instead of stopping
    #[arg(long)]
    pub(crate) skip_bad: bool,
    /// Leave out erased people and conversations: a file with one reference per line, an erasure ticket, or a
    /// directory of such files; may be repeated
    #[arg(long, value_name = "PATH")]
    pub(crate) erased: Vec<PathBuf>,
    /// Import only the first N conversations of the file
    #[arg(long, value_name = "N")]
    pub(crate) conversations: Option<u64>,
    /// Give up after this many seconds without progress, for example during a leader election
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
    pub(crate) patience: Duration,
}
