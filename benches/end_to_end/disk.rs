//! Measures the disk space per message once the Raft log is purged: the size of the groups' databases after a
//! graceful stop has flushed everything. People are not counted here; see `growth`.

use std::error::Error;

use eunoe_benches::cases::{self, VALUE_BYTES, conversations};
use eunoe_benches::cluster::{Cluster, NODES};
use eunoe_client::Client;
use eunoe_harness::processes::disk_bytes;
use serde_json::{Value, json};

/// Number of messages per conversation.
const EACH: u64 = 3_000;

/// Writes messages of each text size, and prints the space used.
#[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
pub(crate) async fn run(cluster: &mut Cluster) -> Result<Value, Box<dyn Error>> {
    println!("\n| bytes of text | messages | bytes of state per message and node |\n|---|---|---|");
    let mut rows = Vec::new();
    let mut before = cluster.while_stopped(state_bytes).await?;
    for bytes in [50, VALUE_BYTES] {
        let client = Client::connect(cluster.context()).await?;
        let ids = conversations(&client).await?;
        cases::fill(&client, &ids, &cases::text(0)[..bytes], EACH).await?;
        drop(client);
        let after = cluster.while_stopped(state_bytes).await?;
        let messages = EACH * ids.len() as u64;
        let each = after.saturating_sub(before) as f64 / NODES as f64 / messages as f64;
        println!("| {bytes} | {messages} | {each:.0} |");
        rows.push(json!({ "text_bytes": bytes, "messages": messages, "state_bytes": each }));
        before = after;
    }
    Ok(rows.into())
}

/// The size of the state on all nodes, excluding data that only snapshots hold.
fn state_bytes(cluster: &Cluster) -> Result<u64, Box<dyn Error>> {
    let mut bytes = 0;
    for node in 1..=NODES {
        for group in std::fs::read_dir(cluster.dir().join(format!("node-{node}/state")))? {
            bytes += disk_bytes(&group?.path().join("state"))?;
        }
    }
    Ok(bytes)
}
