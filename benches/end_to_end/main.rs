//! Benchmarks a whole cluster on this machine: three nodes with TLS, encryption, replication and fsync, and
//! the client on the same cores. It prints the cost of each call, so that two runs on one machine can be
//! compared. Absolute times from different machines are not comparable.
//!
//! Arguments select the parts: `calls`, `fences`, `uploads`, `destruction`, `disk`, `expiry`, `growth`,
//! `purge`, `ledger`, `policy`, `export`, `inbox`, `indexing`, `search` and `memory`. Without arguments, the first five
//! run. The last six use single nodes.
//!
//! - `EUNOE_BENCH_SECONDS` (default 5): the duration of each case of `calls`.
//! - `EUNOE_BENCH_PEOPLE` and `EUNOE_BENCH_ERASURES`: the size of `destruction`.
//! - `EUNOE_BENCH_LOAD`: the background appends per second during `destruction` and other parts.
//! - `EUNOE_BENCH_MESSAGES`: the size of `expiry`, `growth`, `purge`, `export`, `search` and `memory`.
//! - `EUNOE_BENCH_CONVERSATIONS`: the size of the large inbox in `inbox`.
//! - `EUNOE_BENCH_ROUNDS`: the rounds of `ledger`, `policy`, `inbox`, `indexing` and `search`.
//! - `EUNOE_BENCH_CALLS`: the calls per round of `policy`, `inbox` and `indexing`.
//! - `EUNOE_BENCH_BIN`: the directory of `eunoe` and `eunoed` (default: the release builds next to this one).
//! - `EUNOE_BENCH_JSON`: a file to write all figures to.
//! - `EUNOE_BENCH_CASES`: runs only the cases of `calls` whose names contain one of its parts, for example
//!   `8 streams|page`.

mod desk;
mod destruction;
mod disk;
mod expiry;
mod export;
mod inbox;
mod indexing;
mod ledger;
mod memory;
mod policy;
mod purge;
mod search;

use std::error::Error;
use std::time::Duration;

use eunoe_benches::cases::{self, Case, conversations};
use eunoe_benches::clocks::Clocks;
use eunoe_benches::cluster::{Cluster, reusable_setup};
use eunoe_benches::measure::{Figures, Table};
use eunoe_benches::record::Record;
use eunoe_benches::{fences, growth, setting, uploads};
use eunoe_client::Client;
use eunoe_harness::cluster::Setup;
use serde_json::Value;

/// The parts that start their own nodes.
const SEPARATE: [&str; 8] = [
    "purge", "policy", "ledger", "export", "inbox", "indexing", "search", "memory",
];

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // Cargo adds its own arguments.
    let named: Vec<String> = std::env::args()
        .skip(1)
        .filter(|part| !part.starts_with('-'))
        .collect();
    let is_named = |part: &str| named.iter().any(|name| name == part);
    let is_selected = |part: &str| named.is_empty() || is_named(part);
    if named.is_empty() {
        eprintln!(
            "skipping `expiry`, which needs differently configured nodes, and `growth`, `purge`, \
             `policy`, `ledger`, `export`, `inbox`, `indexing`, `search` and `memory`, which are slow; name them to run them"
        );
    }
    let clocks = is_named("expiry").then(Clocks::find).transpose()?;
    let arguments: &[&str] = if clocks.is_some() {
        &["--epoch-period", "1", "--purge-deadline", expiry::DEADLINE_S]
    } else {
        &[]
    };
    let length = Duration::from_secs(setting("EUNOE_BENCH_SECONDS", 5) as u64);
    let mut record = Record::from_env();
    Box::pin(separate(is_named, &mut record, length)).await?;
    if !named.is_empty() && named.iter().all(|name| SEPARATE.contains(&name.as_str())) {
        return Ok(());
    }
    let setup = Setup {
        arguments,
        ..reusable_setup()
    };
    let mut cluster = Cluster::start(if is_named("growth") {
        growth::in_production(setup)
    } else {
        setup
    })
    .await;
    let client = Client::connect(cluster.context()).await?;
    let conversations = conversations(&client).await?;
    if is_selected("calls") {
        record.add("calls", calls(&cluster, &client, &conversations, length).await?)?;
    }
    if is_selected("fences") {
        record.add("fences", fences::run(&client, &conversations).await?)?;
    }
    if is_selected("uploads") {
        let figures = uploads::run(&cluster, &client, &conversations, length).await?;
        record.add("uploads", figures)?;
    }
    if is_selected("destruction") {
        let figures = destruction::run(&cluster, &client, &conversations).await?;
        record.add("destruction", figures)?;
    }
    if let Some(clocks) = clocks {
        let figures = expiry::run(&cluster, &client, &conversations, &clocks).await?;
        record.add("expiry", figures)?;
    }
    drop(client);
    if is_selected("disk") {
        record.add("disk", disk::run(&mut cluster).await?)?;
    }
    if is_named("growth") {
        growth::run(&mut cluster, &conversations, &mut record).await?;
    }
    Ok(())
}

/// Runs the named ones of [`SEPARATE`].
async fn separate(
    is_named: impl Fn(&str) -> bool,
    record: &mut Record,
    length: Duration,
) -> Result<(), Box<dyn Error>> {
    if is_named("purge") {
        Box::pin(purge::run(record)).await?;
    }
    if is_named("policy") {
        policy::run(record).await?;
    }
    if is_named("ledger") {
        ledger::run(record, length).await?;
    }
    if is_named("export") {
        export::run(record).await?;
    }
    if is_named("inbox") {
        Box::pin(inbox::run(record)).await?;
    }
    if is_named("indexing") {
        Box::pin(indexing::run(record)).await?;
    }
    if is_named("search") {
        Box::pin(search::run(record)).await?;
    }
    if is_named("memory") {
        Box::pin(memory::run(record)).await?;
    }
    Ok(())
}

async fn calls(
    cluster: &Cluster,
    client: &Client,
    conversations: &[String],
    length: Duration,
) -> Result<Value, Box<dyn Error>> {
    // Make pages full regardless of which cases run before them.
    cases::fill(
        client,
        conversations,
        &cases::text(0),
        cases::PAGE.unsigned_abs().into(),
    )
    .await?;
    let mut table = Table::default();
    let filter = std::env::var("EUNOE_BENCH_CASES").unwrap_or_default();
    let matches_filter = |case: &Case| filter.split('|').any(|part| case.name().contains(part));
    for case in Case::ALL.into_iter().filter(matches_filter) {
        let before = cluster.counters().await?;
        let load = case.run(client, conversations, length).await?;
        let spent = cluster.counters().await? - before;
        table.add(Figures::new(case.name(), load, spent));
    }
    table.print();
    Ok(table.figures())
}
