//! Measures how many short messages a search scans without the search index, by seeking a word that only the oldest
//! message contains. The target is a rate, which depends on the machine, so missing it does not fail the run.

use std::time::{Duration, Instant};

use eunoe_benches::cases::PURPOSE;
use eunoe_benches::node::{NodeProcess, SingleNode};
use eunoe_benches::record::Record;
use eunoe_benches::{median, range, setting};
use eunoe_client::desk_types::SearchMessagesRequest;
use eunoe_client::{Client, input};
use eunoe_harness::processes::cpu;
use serde_json::{Value, json};

use crate::desk::{self, Outcome, TENANT};
use crate::policy::print;

/// Messages per CPU second of the node.
const TARGET: f64 = 100_000.0;
/// `EUNOE_BENCH_MESSAGES` overrides it.
const MESSAGES: usize = 300_000;
const LONG_CONVERSATIONS: usize = 10;
/// Messages of a short conversation.
const SHORT: usize = 20;
/// Messages that are appended together.
const BATCH: usize = 10_000;
const ROUNDS: usize = 5;
const WORD: &str = "xylophone";
/// Time for the flushes and compactions that loading has started.
const SETTLE: Duration = Duration::from_secs(5);

/// Measures few long conversations and many short ones, each on a new node.
pub(crate) async fn run(record: &mut Record) -> Outcome<()> {
    let messages = setting("EUNOE_BENCH_MESSAGES", MESSAGES).max(SHORT);
    let mut figures: Vec<Value> = Vec::new();
    print(
        "\n| conversations | messages | calls | messages/s | messages per CPU second | × target \
         | lowest and highest round |\n|--:|--:|--:|--:|--:|--:|--:|",
    );
    for conversations in [LONG_CONVERSATIONS, messages / SHORT] {
        let node = SingleNode::create("search_index_bytes = 0").await;
        let process = node.start().await?;
        figures.push(measure(&process, conversations, messages / conversations).await?);
        record.add("search", figures.clone().into())?;
    }
    Ok(())
}

/// Fills a node with conversations of `each` messages, searches them, and prints a row.
async fn measure(process: &NodeProcess<'_>, conversations: usize, each: usize) -> Outcome<Value> {
    let client = process.client("platform", TENANT).await?;
    let messages = conversations * each;
    let oldest = fill(&client, conversations, each).await?;
    desk::build_index(&client).await?;
    tokio::time::sleep(SETTLE).await;
    // Fills the caches.
    let calls = search(&client, &oldest).await?;
    let mut wall_rates = Vec::new();
    let mut cpu_rates = Vec::new();
    for _ in 0..setting("EUNOE_BENCH_ROUNDS", ROUNDS).max(1) {
        let before = cpu(process.pid())?;
        let started = Instant::now();
        search(&client, &oldest).await?;
        wall_rates.push(messages as f64 / started.elapsed().as_secs_f64());
        cpu_rates.push(messages as f64 / (cpu(process.pid())? - before).as_secs_f64());
    }
    let (lowest, highest) = range(&cpu_rates);
    let per_second = median(wall_rates);
    let per_cpu_second = median(cpu_rates);
    print(&format!(
        "| {conversations} | {messages} | {calls} | {per_second:.0} | {per_cpu_second:.0} | {:.2} \
         | {lowest:.0} to {highest:.0} |",
        per_cpu_second / TARGET
    ));
    Ok(json!({
        "conversations": conversations,
        "messages": messages,
        "calls": calls,
        "per_second": per_second,
        "per_cpu_second": per_cpu_second,
    }))
}

/// Stores the messages, and returns the id of the conversation that starts with the oldest.
async fn fill(client: &Client, conversations: usize, each: usize) -> Outcome<String> {
    let ids = desk::create(client, conversations).await?;
    let messages = conversations * each;
    let text = format!("Could you look whether my {WORD} has been sent?");
    let oldest = input::text_message(&ids[0], desk::visitor(0), PURPOSE, text);
    client.append(oldest).await?;
    for start in (1..messages).step_by(BATCH) {
        let numbers = (start..messages.min(start + BATCH)).map(|at| at / each);
        let batch = numbers.map(|number| desk::message(number, &ids[number]));
        desk::append(client, batch.collect()).await?;
    }
    eprintln!("{messages} messages in {conversations} conversations are stored");
    Ok(ids[0].clone())
}

/// Reads all pages of the search, checks that they contain just the oldest message, and returns their number.
async fn search(client: &Client, oldest: &str) -> Outcome<usize> {
    let mut page_token = String::new();
    let mut hits = Vec::new();
    let mut calls = 0;
    loop {
        let request = SearchMessagesRequest {
            query: WORD.into(),
            purpose: PURPOSE.into(),
            page_token: page_token.clone(),
            ..Default::default()
        };
        let page = client.search_messages(request).await?;
        hits.extend(page.hits);
        calls += 1;
        if page.next_page_token.is_empty() {
            break;
        }
        if page.next_page_token == page_token {
            return Err("the search does not advance".into());
        }
        page_token = page.next_page_token;
    }
    let is_found = matches!(hits.as_slice(), [hit]
        if hit.conversation_id == oldest && hit.message.as_ref().is_some_and(|message| message.seq == 1));
    if !is_found {
        return Err(format!(
            "the search has {} hits instead of just the oldest message",
            hits.len()
        )
        .into());
    }
    Ok(calls)
}
