//! `eunoe import`: imports conversations from a file concurrently, preserving the order within each and
//! adding nothing twice.
#![forbid(unsafe_code)]

mod batch;
mod chat;
mod consent_spellings;
pub mod consents;
mod creator;
mod decode;
mod ending;
mod erased;
mod expiry;
mod formats;
mod fragment;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod groups;
mod history;
mod input;
mod keys;
mod opening;
mod origin;
mod pipeline;
mod place;
mod records;
mod report;
mod settings;
mod source;
mod tally;
mod times;
mod warnings;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::{Global, seconds};
use eunoe_cli_common::{context, output};
use eunoe_client::policy_types::Retention;
use eunoe_client::{Client, ErrorCode};

use erased::Erased;
use opening::Opener;
use pipeline::Pipeline;
pub use records::RECORD_BYTES_MAX;
use report::Preview;
use settings::{ReadOptions, Settings};
use source::Source;
use tally::Tally;

/// Number of parsed lines buffered ahead of the upload.
const LINES_AHEAD: usize = 256;

/// Imports the file and prints what was added, even if the import fails.
pub async fn run(global: &Global, arguments: ImportArgs) -> Result<(), Failure> {
    let started = Instant::now();
    let context = (!arguments.dry_run).then(|| context::for_tenant(global));
    let context = context.transpose()?;
    let settings = Settings {
        skips_bad: arguments.skip_bad,
        ..Settings::new(arguments.read)
    };
    let now = settings.calendar.now;
    let mut source = Source::open(&arguments.file, settings)?;
    let client = match context {
        Some(mut context) => {
            context.timeouts.call = arguments.timeout;
            Some(Client::connect(context).await?)
        }
        None => None,
    };
    let mut retentions = Vec::new();
    if let Some(client) = &client {
        retentions = read_retentions(client).await?;
        source.retentions = Some(retentions.clone());
    }
    let erased = read_erased(global, &arguments.erased)?;
    let bar = output::progress_bar(0);
    let tally = Arc::new(Tally::new(arguments.skip_bad, global.output, bar.clone()));
    if erased.has_columns() {
        let problem = "has a line with a comma, a semicolon or a tab, which is read as one reference";
        tally.warnings().add_for_option("--erased", problem);
    }

    let (sender, lines) = tokio::sync::mpsc::channel(LINES_AHEAD);
    let (done, reading) = tokio::sync::oneshot::channel();
    let reader = {
        let tally = Arc::clone(&tally);
        let bar = bar.clone();
        let limit = arguments.conversations.unwrap_or(u64::MAX);
        move || {
            // The receiver is closed if the pipeline has failed.
            let _ = done.send(source.feed(&sender, limit, erased, &tally, &bar));
        }
    };
    // The runtime would wait for a blocking task, and a read from an idle pipe never returns.
    std::thread::Builder::new()
        .spawn(reader)
        .map_err(|error| Failure::io("start reading the file", &error))?;
    let (stored, preview) = match &client {
        Some(client) => {
            let mut opener = Opener::new(
                client.clone(),
                global.purpose.clone(),
                Arc::clone(&tally),
                retentions,
                now,
            );
            opener.omits_erased = !arguments.erased.is_empty();
            let pipeline = Pipeline::new(client.clone(), opener, Arc::clone(&tally));
            (pipeline.run(lines).await, None)
        }
        None => (Ok(()), Some(Preview::of(lines, &tally, now).await)),
    };

    let imported = match stored {
        Ok(()) => reading
            .await
            .unwrap_or_else(|error| Err(Failure::io("read the file to its end", &error))),
        Err(failure) => Err(failure),
    };
    bar.finish_and_clear();
    if arguments.erased.is_empty()
        && tally.counts().conversations > 0
        && let Some(client) = &client
        && let Some(problem) = history::warning(client).await
    {
        tally.warnings().add_for_option("--erased", problem);
    }
    let imported = imported.and_then(|()| tally.require_a_good_line());
    let printed = report::print(
        global.output,
        &tally,
        preview.as_ref(),
        started.elapsed().as_secs_f64(),
    );
    imported.and(printed)
}

async fn read_retentions(client: &Client) -> Result<Vec<Retention>, Failure> {
    match client.policies().retentions().await {
        // The first conversation creates the tenant.
        Err(error) if error.code == ErrorCode::NotFound => Ok(Vec::new()),
        listed => Ok(listed?),
    }
}

fn read_erased(global: &Global, paths: &[PathBuf]) -> Result<Erased, Failure> {
    match &global.tenant {
        Some(tenant) => Erased::read(paths, tenant),
        None if paths.is_empty() => Ok(Erased::default()),
        None => Err(Failure::usage(
            "--tenant is missing: --erased needs it to select the tickets",
        )),
    }
}

/// `eunoe import`
#[derive(Args)]
pub struct ImportArgs {
    /// JSON lines or a JSON array of {"id", "turns":[{"from","text","time"?}]}, CSV, or an export of
    /// Chatwoot, Intercom, Zendesk Chat or WhatsApp; plain or gzip, a ZIP archive or a directory of such files, or - for standard input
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
    pub(crate) timeout: Duration,
    /// Read the file and report what it contains, without connecting to a cluster
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    read: ReadOptions,
}
