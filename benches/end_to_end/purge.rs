//! Measures the purge after the erasure of one person. The first purge after a start rewrites the whole state,
//! and later ones only the key ranges with obsolete rows, so one run compares the two.

use std::error::Error;
use std::io::Cursor;
use std::time::{Duration, Instant};

use eunoe_benches::cases::PURPOSE;
use eunoe_benches::cluster::{Cluster, NODES, reusable_setup};
use eunoe_benches::erasures::{erase, is_purged, wait_for};
use eunoe_benches::population::{create_person, fill, name};
use eunoe_benches::record::Record;
use eunoe_benches::setting;
use eunoe_client::types::{AttachmentHeader, ParticipantKind};
use eunoe_client::{Client, ClientError, input};
use eunoe_harness::cluster::Setup;
use eunoe_harness::processes;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};

/// `EUNOE_BENCH_MESSAGES` overrides it.
const MESSAGES: usize = 1_000_000;
/// The average number of messages of a person.
const EACH: usize = 100;
const ERASURES: usize = 3;
/// The size of each of the `EUNOE_BENCH_FILES` attachments, which make a large state quickly.
const FILE_BYTES: usize = 16 << 20;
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
    let files = setting("EUNOE_BENCH_FILES", 0);
    let uploads = stream::iter(0..files).map(|number| upload(&client, number));
    uploads.buffer_unordered(4).try_collect::<()>().await?;
    println!(
        "\n| purge, {messages} messages, {files} files | s | CPU s, {NODES} nodes | MB written per node |\n|---|---|---|---|"
    );
    let mut rows = Vec::new();
    for person in 0..ERASURES {
        tokio::time::sleep(SETTLE).await;
        let before = cluster.counters().await?;
        let written = written_mb(&cluster)?;
        let started = Instant::now();
        erase(&client, &[name(person)]).await?;
        wait_for(&client, |erasures| erasures.iter().all(is_purged).then_some(())).await?;
        let cpu = (cluster.counters().await? - before).cpu.as_secs_f64();
        let seconds = started.elapsed().as_secs_f64();
        let written = written_mb(&cluster)? - written;
        println!("| {} | {seconds:.1} | {cpu:.1} | {written:.1} |", person + 1);
        rows.push(json!({ "seconds": seconds, "cpu_s": cpu, "written_mb_per_node": written }));
    }
    record.add("purge", Value::from(rows))?;
    Ok(())
}

/// Stores an attachment in a new conversation, which is in a random group.
async fn upload(client: &Client, number: usize) -> Result<(), ClientError> {
    let name = format!("file/{number}");
    let header = AttachmentHeader {
        conversation_id: create_person(client, name.clone(), 0).await?.id,
        author: Some(input::participant(ParticipantKind::Visitor, name)),
        purpose: PURPOSE.into(),
        ..AttachmentHeader::default()
    };
    let content = &mut Cursor::new(vec![0; FILE_BYTES]);
    client.put_attachment(header, content, |_| ()).await.map(drop)
}

/// What a node has written to files and sockets, on average.
fn written_mb(cluster: &Cluster) -> std::io::Result<f64> {
    let counts = cluster
        .pids()
        .iter()
        .map(|pid| processes::io_count(*pid, "wchar"));
    Ok(counts.sum::<std::io::Result<u64>>()? as f64 / 1e6 / NODES as f64)
}
