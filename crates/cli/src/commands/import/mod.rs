//! `eunoe import`: imports conversations from a file concurrently, preserving the order within each and
//! adding nothing twice.

mod chat;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod pipeline;
mod source;
mod tally;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::Args;
use eunoe_client::Client;
use serde_json::json;

use crate::common::failure::Failure;
use crate::common::options::{Global, seconds};
use crate::common::{context, output};
use pipeline::Pipeline;
use source::Source;
use tally::Tally;

/// Number of parsed lines buffered ahead of the upload.
const LINES_AHEAD: usize = 256;

/// Imports the file and prints what was added.
pub(crate) async fn run(global: &Global, arguments: ImportArgs) -> Result<(), Failure> {
    let started = Instant::now();
    let mut context = context::for_tenant(global)?;
    context.timeouts.call = arguments.patience;
    let source = Source::open(&arguments.file, arguments.skip_bad)?;
    let client = Client::connect(context).await?;
    let bar = output::progress_bar(source.size_bytes());
    let tally = Arc::new(Tally::default());

    let (sender, lines) = tokio::sync::mpsc::channel(LINES_AHEAD);
    let reading = {
        let (tally, bar) = (Arc::clone(&tally), bar.clone());
        let limit = arguments.conversations.unwrap_or(u64::MAX);
        tokio::task::spawn_blocking(move || source.feed(&sender, limit, &tally, &bar))
    };
    let pipeline = Pipeline::new(client, global.purpose.clone(), Arc::clone(&tally));
    // All lines before a malformed one are fully imported before its error is returned.
    let imported = pipeline.run(lines).await;
    let read = reading
        .await
        .map_err(|error| Failure::io("read the file to its end", &error))?;
    bar.finish_and_clear();
    imported.and(read)?;
    print(global, &tally, started.elapsed().as_secs_f64())
}

fn print(global: &Global, tally: &Tally, seconds: f64) -> Result<(), Failure> {
    let counts = tally.counts();
    let json = json!({
        "conversations": counts.conversations,
        "messages": counts.messages,
        "skipped": counts.skipped,
        "already_stored": counts.already_stored,
        // The measurement is only accurate to milliseconds.
        "seconds": (seconds * 1_000.0).round() / 1_000.0,
    });
    output::result(global.output, &json, || {
        format!(
            "added {} conversations and {} messages in {seconds:.1} s; {} messages were already stored, {} \
             lines skipped",
            counts.conversations, counts.messages, counts.already_stored, counts.skipped
        )
    })
}

/// `eunoe import`
#[derive(Args)]
pub(crate) struct ImportArgs {
    /// JSON lines, plain or gzip: {"id", "turns":[{"from":"visitor"|"agent","text"}], "visitor"?, "agent"?}
    pub(crate) file: PathBuf,
    /// Skip and count malformed lines instead of stopping at the first one
    #[arg(long)]
    pub(crate) skip_bad: bool,
    /// Import only the first N conversations of the file
    #[arg(long, value_name = "N")]
    pub(crate) conversations: Option<u64>,
    /// Give up after this many seconds without progress, for example during a leader election
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds)]
    pub(crate) patience: Duration,
}
