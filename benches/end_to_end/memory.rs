//! Checks that `memory_bytes` is a bound. One node with 1 GiB imports, serves and searches five million messages, and
//! the run fails if its resident memory ever exceeds that.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use eunoe_benches::cases::{Case, PURPOSE};
use eunoe_benches::cluster::binaries;
use eunoe_benches::node::{NodeProcess, SingleNode};
use eunoe_benches::population::EACH;
use eunoe_benches::record::Record;
use eunoe_benches::setting;
use eunoe_client::Client;
use eunoe_client::desk_types::SearchMessagesRequest;
use eunoe_harness::processes::status_bytes;
use serde_json::{Value, json};

use crate::desk::{self, Outcome, TENANT};
use crate::policy::print;

const LIMIT_BYTES: u64 = 1 << 30;
/// `EUNOE_BENCH_MESSAGES` overrides it.
const MESSAGES: usize = 5_000_000;
/// The word that the search finds, and the number of messages for each one that has it.
const WORD: (&str, usize) = ("xylophone", 100);
const LENGTH: Duration = Duration::from_secs(20);

pub(crate) async fn run(record: &mut Record) -> Outcome<()> {
    let messages = setting("EUNOE_BENCH_MESSAGES", MESSAGES);
    let node = SingleNode::create("memory_bytes = 1073741824").await;
    let process = node.start().await?;
    let mut rows = Vec::new();
    let mut started = Instant::now();
    print(&format!(
        "\n| {messages} messages, after | s | peak MiB |\n|---|--:|--:|"
    ));
    let mut note = |step: &str| -> Outcome<u64> {
        let peak = status_bytes(process.pid(), "VmHWM")?;
        let seconds = started.elapsed().as_secs();
        print(&format!("| {step} | {seconds} | {} |", peak >> 20));
        rows.push(json!({ "step": step, "seconds": seconds, "peak_bytes": peak }));
        started = Instant::now();
        Ok(peak)
    };
    import(&process, messages)?;
    note("the import")?;
    let client = process.client("platform", TENANT).await?;
    desk::build_index(&client).await?;
    let ids = search(&client, WORD.0).await?;
    if ids.len() != messages.div_ceil(WORD.1) {
        return Err(format!("the search has {} hits", ids.len()).into());
    }
    search(&client, "absent").await?;
    note("two searches")?;
    Case::Page(64).run(&client, &ids, LENGTH).await?;
    let written = eunoe_benches::cases::conversations(&client).await?;
    Case::Unary(64).run(&client, &written, LENGTH).await?;
    let peak = note("pages and appends")?;
    record.add("memory", Value::from(rows))?;
    match peak < LIMIT_BYTES {
        true => Ok(()),
        false => Err("the node exceeded `memory_bytes`".into()),
    }
}

fn write_file(path: &Path, messages: usize) -> Outcome<()> {
    let mut file = BufWriter::new(File::create(path)?);
    for first in (0..messages).step_by(EACH) {
        let turns = Vec::from_iter((first..messages.min(first + EACH)).map(|number| {
            let thing = if number % WORD.1 == 0 { WORD.0 } else { "parcel" };
            json!({ "from": "visitor", "text": format!("Could you look whether my {thing} {number} has been sent?") })
        }));
        writeln!(file, "{}", json!({ "id": first.to_string(), "turns": turns }))?;
    }
    Ok(file.flush()?)
}

fn import(process: &NodeProcess<'_>, messages: usize) -> Outcome<()> {
    let file = process.dir().join("chats.jsonl");
    write_file(&file, messages)?;
    let status = Command::new(binaries().join("eunoe"))
        .arg("import")
        .arg(file)
        .args(["--tenant", TENANT, "--context"])
        .arg(process.dir().join("context.toml"))
        .stdout(Stdio::null())
        .status()?;
    match status.success() {
        true => Ok(()),
        false => Err(format!("eunoe import failed: {status}").into()),
    }
}

/// Returns the conversation of each hit, from all pages.
async fn search(client: &Client, word: &str) -> Outcome<Vec<String>> {
    let mut page_token = String::new();
    let mut ids = Vec::new();
    loop {
        let request = SearchMessagesRequest {
            query: word.into(),
            purpose: PURPOSE.into(),
            page_size: 100,
            page_token,
            ..Default::default()
        };
        let page = client.search_messages(request).await?;
        ids.extend(page.hits.into_iter().map(|hit| hit.conversation_id));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            return Ok(ids);
        }
    }
}
