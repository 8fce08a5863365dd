//! Compares the time of an inbox's first page at two sizes, and fails if the large inbox takes more than 1.5
//! times as long. Each has a node of its own, so that the size of the store counts, and they take turns.

use std::time::{Duration, Instant};

use eunoe_benches::cases::PAGE;
use eunoe_benches::node::{NodeProcess, SingleNode};
use eunoe_benches::record::Record;
use eunoe_benches::{median, range, setting};
use eunoe_client::Client;
use eunoe_client::desk_types::ListInboxRequest;
use serde_json::json;

use crate::desk::{self, Outcome, TENANT};
use crate::policy::print;

/// The highest accepted time, as a multiple of that of the small inbox.
const RATIO_MAX: f64 = 1.5;
const SMALL: usize = 10_000;
/// `EUNOE_BENCH_CONVERSATIONS` overrides it.
const LARGE: usize = 1_000_000;
/// The newest conversations, which get messages.
const ACTIVE: usize = 200;
const MESSAGES_EACH: usize = 4;
const ROUNDS: usize = 9;
/// Calls per inbox and round.
const CALLS: usize = 100;
/// Time for the flushes and compactions that loading has started.
const SETTLE: Duration = Duration::from_secs(10);

/// Fills and measures both inboxes.
pub(crate) async fn run(record: &mut Record) -> Outcome<()> {
    let large = setting("EUNOE_BENCH_CONVERSATIONS", LARGE).max(ACTIVE);
    let small_node = SingleNode::create("").await;
    let small_process = small_node.start().await?;
    let large_node = SingleNode::create("").await;
    let large_process = large_node.start().await?;
    let (small_client, small_build) = fill(&small_process, SMALL).await?;
    let (large_client, large_build) = fill(&large_process, large).await?;
    tokio::time::sleep(SETTLE).await;
    let clients = [small_client, large_client];
    // Fills the caches.
    measure(&clients, 10).await?;
    let mut smalls = Vec::<f64>::new();
    let mut larges = Vec::<f64>::new();
    let mut ratios = Vec::new();
    for _ in 0..setting("EUNOE_BENCH_ROUNDS", ROUNDS).max(1) {
        let [small_ms, large_ms] = measure(&clients, setting("EUNOE_BENCH_CALLS", CALLS).max(1)).await?;
        smalls.extend(&small_ms);
        larges.extend(&large_ms);
        ratios.push(median(large_ms) / median(small_ms));
    }
    let small_ms = median(smalls);
    let large_ms = median(larges);
    let (lowest, highest) = range(&ratios);
    let ratio = large_ms / small_ms;
    print(&format!(
        "\n| conversations | {SMALL} | {large} | ratio | lowest and highest round |\n|---|--:|--:|--:|--:|\n\
         | first page of {PAGE}, ms | {small_ms:.2} | {large_ms:.2} | {ratio:.3} \
         | {lowest:.3} to {highest:.3} |\n\
         | building the index, s | {small_build:.1} | {large_build:.1} | | |"
    ));
    let small = json!({"conversations": SMALL, "page_ms": small_ms, "build_seconds": small_build});
    let large = json!({"conversations": large, "page_ms": large_ms, "build_seconds": large_build});
    record.add("inbox", json!({"small": small, "large": large, "ratio": ratio}))?;
    if ratio > RATIO_MAX {
        return Err(format!("the large inbox takes more than {RATIO_MAX} times as long").into());
    }
    Ok(())
}

/// Fills a node's inbox. Returns a client, and the seconds that building the index took.
async fn fill(process: &NodeProcess<'_>, count: usize) -> Outcome<(Client, f64)> {
    let client = process.client("platform", TENANT).await?;
    let ids = desk::create(&client, count).await?;
    eprintln!("building the activity index of {count} conversations");
    let seconds = desk::build_index(&client).await?;
    // These appends move their conversations in the index, as in a desk that is in use.
    for _ in 0..MESSAGES_EACH {
        let messages = (count - ACTIVE..count).map(|number| desk::message(number, &ids[number]));
        desk::append(&client, messages.collect()).await?;
    }
    Ok((client, seconds))
}

/// Returns the milliseconds of each call for both inboxes.
async fn measure(clients: &[Client; 2], calls: usize) -> Outcome<[Vec<f64>; 2]> {
    let mut times = [Vec::new(), Vec::new()];
    for call in 0..calls {
        for turn in [call % 2, (call + 1) % 2] {
            let request = ListInboxRequest {
                page_size: PAGE,
                ..Default::default()
            };
            let started = Instant::now();
            let page = clients[turn].list_inbox(request).await?;
            times[turn].push(started.elapsed().as_secs_f64() * 1e3);
            // An entry without a preview decrypts no message, and would make the page look cheap.
            let previews = page.entries.iter().filter(|entry| !entry.preview.is_empty());
            if i32::try_from(previews.count())? != PAGE {
                return Err("a page lacks entries with a preview".into());
            }
        }
    }
    Ok(times)
}
