//! Measures the memory of `eunoe subject export` and of the node that serves it, for two people of whom one
//! has ten times as many messages. It fails if the larger export needs more memory.
//!
//! Both people are stored first, and the node restarts before each export, so both start from the same state.

use std::error::Error;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use eunoe_benches::cases::{self, PURPOSE};
use eunoe_benches::cluster::binaries;
use eunoe_benches::node::{NodeProcess, SingleNode};
use eunoe_benches::record::Record;
use eunoe_benches::setting;
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, ClientError, input};
use eunoe_harness::processes::status_bytes;
use futures::future::try_join_all;
use serde_json::{Value, json};

/// Messages of the larger export. `EUNOE_BENCH_MESSAGES` overrides it.
const MESSAGES: usize = 1_000_000;
/// Conversations per person. The larger export has longer ones.
const CONVERSATIONS: usize = 10;
const TEXT: &str = "Could you look whether my parcel has been sent?";
const TENANT: &str = "bench";
/// The smallest block cache and memtables, so that they cannot hide what the export uses.
const SETTINGS: &str = "block_cache_bytes = 16777216\nmemtable_bytes = 16777216\n";
/// Time for a restarted node to finish its recovery and release that memory.
const SETTLE: Duration = Duration::from_secs(5);
const SAMPLE_PERIOD: Duration = Duration::from_millis(10);
/// The larger export may exceed the smaller by this factor plus `NOISE_MB`, because an allocator takes and
/// releases memory in large pieces.
const NOISE_FACTOR: f64 = 1.1;
const NOISE_MB: f64 = 4.0;

/// The cost of one export. The node's memory excludes the growth of the block cache.
struct Row {
    messages: usize,
    per_second: f64,
    cli_peak_mb: f64,
    node_before_mb: f64,
    node_peak_mb: f64,
    cache_growth_mb: f64,
}

/// Stores and exports both people.
pub(crate) async fn run(record: &mut Record) -> Result<(), Box<dyn Error>> {
    let each = (setting("EUNOE_BENCH_MESSAGES", MESSAGES) / CONVERSATIONS / 10).max(1);
    let few = each * CONVERSATIONS;
    let many = each * CONVERSATIONS * 10;
    let node = SingleNode::create(SETTINGS).await;
    let process = node.start().await?;
    let client = process.client("platform", TENANT).await?;
    for messages in [many, few] {
        fill(&client, messages).await?;
        eprintln!("{messages} messages of one person are stored");
    }
    drop(client);
    process.stop();
    // The first restart applies the log again and compacts, which the measured ones must not include.
    let process = node.start().await?;
    tokio::time::sleep(SETTLE).await;
    process.stop();
    let small = measure(&node, few).await?;
    let large = measure(&node, many).await?;
    print(&small, &large);
    record.add("export", json!([small.figures(), large.figures()]))?;
    let grew = |small: f64, large: f64| large > small * NOISE_FACTOR + NOISE_MB;
    if grew(small.cli_peak_mb, large.cli_peak_mb) || grew(small.node_peak_mb, large.node_peak_mb) {
        return Err("the larger export needs more memory".into());
    }
    Ok(())
}

fn subject(messages: usize) -> String {
    format!("exported/{messages}")
}

async fn fill(client: &Client, messages: usize) -> Result<(), ClientError> {
    let writes = (0..CONVERSATIONS).map(|number| async move {
        let person = input::participant(ParticipantKind::Visitor, subject(messages));
        let request = input::support(format!("{messages}/{number}"), person.clone(), PURPOSE);
        let id = client.create_conversation(request).await?.conversation.id;
        cases::write(client, &id, person, TEXT, (messages / CONVERSATIONS) as u64).await
    });
    try_join_all(writes).await?;
    Ok(())
}

async fn measure(node: &SingleNode, messages: usize) -> Result<Row, Box<dyn Error>> {
    let process = node.start().await?;
    tokio::time::sleep(SETTLE).await;
    let cache_before = process.block_cache_bytes().await?;
    let before = status_bytes(process.pid(), "RssAnon")?;
    let started = Instant::now();
    let (cli_peak, node_peak) = export(&process, messages)?;
    let per_second = messages as f64 / started.elapsed().as_secs_f64();
    let cache_growth = process.block_cache_bytes().await?.saturating_sub(cache_before);
    process.stop();
    let mb = |bytes: u64| bytes as f64 / 1e6;
    Ok(Row {
        messages,
        per_second,
        cli_peak_mb: mb(cli_peak),
        node_before_mb: mb(before),
        node_peak_mb: mb(node_peak.saturating_sub(cache_growth)),
        cache_growth_mb: mb(cache_growth),
    })
}

/// Runs the command, and returns the peak bytes of it and of the node.
fn export(process: &NodeProcess<'_>, messages: usize) -> Result<(u64, u64), Box<dyn Error>> {
    let directory = tempfile::tempdir()?;
    let mut cli = Command::new(binaries().join("eunoe"))
        .args(["subject", "export", subject(messages).as_str(), "-o"])
        .arg(directory.path().join("export"))
        .args(["--tenant", TENANT, "--output", "json", "--context"])
        .arg(process.dir().join("context.toml"))
        .stdout(Stdio::piped())
        .spawn()?;
    let mut cli_peak = 0;
    let mut node_peak = 0;
    while cli.try_wait()?.is_none() {
        // A process that has just exited reports no memory.
        cli_peak = cli_peak.max(status_bytes(cli.id(), "VmHWM").unwrap_or_default());
        node_peak = node_peak.max(status_bytes(process.pid(), "RssAnon").unwrap_or_default());
        std::thread::sleep(SAMPLE_PERIOD);
    }
    let output = cli.wait_with_output()?;
    if !output.status.success() {
        return Err(format!("eunoe subject export failed: {}", output.status).into());
    }
    let counts: Value = serde_json::from_slice(&output.stdout)?;
    if counts["messages"].as_u64() != Some(messages as u64) {
        return Err(format!("{} of {messages} messages were exported", counts["messages"]).into());
    }
    Ok((cli_peak, node_peak))
}

impl Row {
    fn figures(&self) -> Value {
        json!({
            "messages": self.messages,
            "per_second": self.per_second,
            "cli_peak_mb": self.cli_peak_mb,
            "node_before_mb": self.node_before_mb,
            "node_peak_mb": self.node_peak_mb,
            "cache_growth_mb": self.cache_growth_mb,
        })
    }
}

#[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
fn print(small: &Row, large: &Row) {
    println!("\n| messages | {} | {} | ratio |", small.messages, large.messages);
    println!("|---|--:|--:|--:|");
    let line = |name: &str, of: fn(&Row) -> f64| {
        let small = of(small);
        let large = of(large);
        println!("| {name} | {small:.1} | {large:.1} | {:.2} |", large / small);
    };
    line("messages per second", |row| row.per_second);
    line("peak of the CLI, MB", |row| row.cli_peak_mb);
    line("peak of the node, MB", |row| row.node_peak_mb);
    line("growth of the node, MB", |row| {
        row.node_peak_mb - row.node_before_mb
    });
    line("growth of the block cache (excluded above), MB", |row| {
        row.cache_growth_mb
    });
}
