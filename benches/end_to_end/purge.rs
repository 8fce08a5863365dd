//! Measures the purge after the erasure of one person. The first purge after a start rewrites the whole state,
//! and later ones only the key ranges with obsolete rows, so one run compares the two.

use std::error::Error;
use std::time::{Duration, Instant};

use eunoe_benches::cluster::{Cluster, NODES, reusable_setup};
use eunoe_benches::erasures::{erase, is_purged, wait_for};
use eunoe_benches::population::{fill, name};
use eunoe_benches::record::Record;
use eunoe_benches::setting;
use eunoe_client::Client;
use eunoe_harness::cluster::Setup;
use eunoe_harness::processes;
use serde_json::{Value, json};

/// `EUNOE_BENCH_MESSAGES` overrides it.
const MESSAGES: usize = 1_000_000;
/// The average number of messages of a person.
const EACH: usize = 100;
const ERASURES: usize = 3;
/// Nodes wait for up to half of it before they start.
const DEADLINE_S: &str = "10";
/// The time for the background work of the previous step to finish.
const SETTLE: Duration = Duration::from_secs(10);

#[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
pub(crate) async fn run(record: &mut Record) -> Result<(), Box<dyn Error>> {
    let setup = Setup {
        arguments: &["--purge-deadline", DEADLINE_S],
        ..reusable_setup()
    };
    let cluster = Cluster::start(setup).await;
    let client = Client::connect(cluster.context()).await?;
    let messages = setting("EUNOE_BENCH_MESSAGES", MESSAGES);
    fill(&client, 0..(messages / EACH).max(ERASURES), EACH).await?;
    println!(
        "\n| purge, {messages} messages | s | CPU s, {NODES} nodes | MB written per node |\n|---|---|---|---|"
    );
    let mut rows = Vec::new();
    for person in 0..ERASURES {
        tokio::time::sleep(SETTLE).await;
        let (before, written, started) = (cluster.counters().await?, written_mb(&cluster)?, Instant::now());
        erase(&client, &[name(person)]).await?;
        wait_for(&client, |erasures| erasures.iter().all(is_purged).then_some(())).await?;
        let cpu = (cluster.counters().await? - before).cpu.as_secs_f64();
        let (seconds, written) = (started.elapsed().as_secs_f64(), written_mb(&cluster)? - written);
        println!("| {} | {seconds:.1} | {cpu:.1} | {written:.1} |", person + 1);
        rows.push(json!({ "seconds": seconds, "cpu_s": cpu, "written_mb_per_node": written }));
    }
    record.add("purge", Value::from(rows))?;
    Ok(())
}

/// What a node has written to files and sockets, on average.
fn written_mb(cluster: &Cluster) -> std::io::Result<f64> {
    let counts = cluster
        .pids()
        .iter()
        .map(|pid| processes::io_count(*pid, "wchar"));
    Ok(counts.sum::<std::io::Result<u64>>()? as f64 / 1e6 / NODES as f64)
}
