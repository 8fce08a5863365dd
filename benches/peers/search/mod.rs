//! Searches a million messages of real text on one node, with the search index and without, and in PostgreSQL.

mod postgres;
mod texts;

use std::error::Error;
use std::fs;
use std::ops::Range;
use std::time::{Duration, Instant, SystemTime};

use eunoe_benches::cases::PURPOSE;
use eunoe_benches::node::{NodeProcess, SingleNode};
use eunoe_benches::record::Record;
use eunoe_benches::{consent, median, population};
use eunoe_client::desk_types::SearchMessagesRequest;
use eunoe_client::types::{FindSubjectsRequest, LegalBasis, ParticipantKind};
use eunoe_client::{Client, input};
use eunoe_harness::processes::cpu;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::json;

use crate::plan::Plan;
use texts::{EACH, Query, Texts};

type Failure = Box<dyn Error>;

const TENANT: &str = "bench";
const MESSAGES: usize = 1_000_000;
const WITHOUT_INDEX: &str = "search_index_bytes = 0";
/// Searches of each kind with an index, each for another conversation.
const SEARCHES: usize = 41;
/// Conversations that are written together.
const BATCH: usize = 1_000;
/// Time for the flushes and compactions that loading has started.
const SETTLE: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(50);
/// Attempts to finish some writes between two of the index's own updates, which are a minute apart.
const ATTEMPTS: usize = 5;

/// A running node.
struct Store<'a> {
    process: NodeProcess<'a>,
    platform: Client,
    dpo: Client,
    texts: &'a Texts,
}

pub(crate) async fn run(plan: &Plan, record: &mut Record) -> Result<(), Failure> {
    let messages = Some(plan.messages).filter(|it| *it > 0).unwrap_or(MESSAGES);
    let texts = Texts::read()?;
    let chats = (messages / EACH).max(SEARCHES);
    let sought = |count: usize| (0..count).map(move |at| (2 * at + 1) * chats / (2 * count));
    let node = SingleNode::create(WITHOUT_INDEX).await;
    let store = Store::start(&node, &texts).await?;
    consent::put_policy(&store.dpo, LegalBasis::Contract).await?;
    // Builds the activity index, which both kinds of search need.
    store.seek(Query::Word, None).await?;
    let ids = store.fill(0..chats).await?;
    tokio::time::sleep(SETTLE).await;
    let scans = store.time(sought(plan.rounds)).await?;
    drop(store);

    fs::write(
        node.config(),
        fs::read_to_string(node.config())?.replace(WITHOUT_INDEX, ""),
    )?;
    let store = Store::start(&node, &texts).await?;
    let build = store.update_index().await?;
    let bytes = store.index_bytes().await? as f64 / (chats * EACH) as f64;
    let indexed = store.time(sought(SEARCHES)).await?;
    let more = chats / 10;
    let fill_new = async |attempt| {
        let first = chats + attempt * more;
        store.fill(first..first + more).await
    };
    let in_new = store.index_share(fill_new).await?;
    let append_to_old = async |attempt| {
        let first = chats - (attempt + 1) * more;
        store.append(first, &ids[first..first + more], 1).await
    };
    let in_old = store.index_share(append_to_old).await?;
    drop(store);

    let peer = postgres::measure(&texts, chats, sought(plan.rounds), sought(SEARCHES)).await?;
    print(&format!(
        "\n| {} messages, ms | Eunoe, scan | Eunoe, index | scan ÷ index (target ≥ 300) | PostgreSQL, scan \
         | PostgreSQL, index |\n|---|--:|--:|--:|--:|--:|",
        chats * EACH
    ));
    for (at, query) in Query::ALL.into_iter().enumerate() {
        let name = query.name();
        let scan = scans[at];
        let index = indexed[at];
        let peer_scan = peer.scans[at];
        let peer_index = peer.indexed[at];
        print(&format!(
            "| {name} | {scan:.0} | {index:.1} | {:.0} | {peer_scan:.0} | {peer_index:.2} |",
            scan / index
        ));
    }
    print(&format!(
        "\nA message has {:.0} bytes of text. The index has {bytes:.1} bytes of it in memory (target ≤ 20), and \
         PostgreSQL's {:.1} on disk. The build took {:.1} s of CPU.\nThe index adds {:.1} % to the CPU of appends to new \
         conversations, and {:.1} % for one message in each old conversation (target ≤ 10 %).",
        texts.mean_bytes(chats),
        peer.bytes,
        build.as_secs_f64(),
        100.0 * in_new,
        100.0 * in_old,
    ));
    let figures = json!({
        "messages": chats * EACH,
        "scan_ms": scans,
        "indexed_ms": indexed,
        "bytes_per_message": bytes,
        "build_cpu_seconds": build.as_secs_f64(),
        "append_cpu_added": {"new_conversations": in_new, "old_conversations": in_old},
        "postgres": {"scan_ms": peer.scans, "indexed_ms": peer.indexed, "bytes_per_message": peer.bytes},
    });
    Ok(record.add("search", figures)?)
}

#[expect(clippy::print_stdout, reason = "the table is the benchmark's output")]
fn print(line: &str) {
    println!("{line}");
}

/// Returns the median milliseconds of each kind of query, which must find exactly one message.
async fn medians(
    chats: impl Iterator<Item = usize> + Clone,
    seek: impl AsyncFn(Query, usize) -> Result<usize, Failure>,
) -> Result<Vec<f64>, Failure> {
    let mut all = Vec::new();
    for query in Query::ALL {
        let mut times = Vec::new();
        for chat in chats.clone() {
            let started = Instant::now();
            let found = seek(query, chat).await?;
            times.push(1e3 * started.elapsed().as_secs_f64());
            if found != 1 {
                return Err(format!("{} has {found} matches instead of one", query.name()).into());
            }
        }
        all.push(median(times));
    }
    Ok(all)
}

impl<'a> Store<'a> {
    async fn start(node: &'a SingleNode, texts: &'a Texts) -> Result<Self, Failure> {
        let process = node.start().await?;
        Ok(Self {
            platform: process.client("platform", TENANT).await?,
            dpo: process.client("dpo", TENANT).await?,
            process,
            texts,
        })
    }

    /// Creates conversations, each with a new person and its messages, and returns their ids.
    async fn fill(&self, chats: Range<usize>) -> Result<Vec<String>, Failure> {
        let mut ids = Vec::new();
        for first in chats.clone().step_by(BATCH) {
            let create = |number| population::create_person(&self.platform, population::name(number), 0);
            let created = stream::iter(first..chats.end.min(first + BATCH)).map(create);
            let created = created
                .buffered(population::CREATE_CONCURRENCY)
                .map_ok(|chat| chat.id);
            let batch: Vec<String> = created.try_collect().await?;
            self.append(first, &batch, EACH).await?;
            ids.extend(batch);
        }
        Ok(ids)
    }

    /// Appends some messages to each conversation, from the one with this number on.
    async fn append(&self, first: usize, ids: &[String], each: usize) -> Result<(), Failure> {
        let message = |(chat, id): (usize, &String), at| {
            let author = input::participant(ParticipantKind::Visitor, population::name(chat));
            input::text_message(id, author, PURPOSE, self.texts.text(chat, at))
        };
        let messages = (first..)
            .zip(ids)
            .flat_map(|chat| (0..each).map(move |at| message(chat, at)));
        for ack in self.platform.append_many(Vec::from_iter(messages)).await {
            ack?;
        }
        Ok(())
    }

    /// Reads all pages of a search for what one conversation has, and counts the matches. Without a conversation, it
    /// searches the future, and so decrypts nothing.
    async fn seek(&self, query: Query, chat: Option<usize>) -> Result<usize, Failure> {
        let text = query.of(chat.unwrap_or_default());
        let mut page_token = String::new();
        let mut found = 0;
        loop {
            if query == Query::Address {
                let request = FindSubjectsRequest {
                    query: text.clone(),
                    in_messages: true,
                    page_token,
                    ..Default::default()
                };
                let page = self.dpo.find_subjects(request).await?;
                found += page.subjects.len();
                page_token = page.next_page_token;
            } else {
                let tomorrow = SystemTime::now() + Duration::from_hours(24);
                let request = SearchMessagesRequest {
                    query: text.clone(),
                    purpose: PURPOSE.into(),
                    since_time: chat.is_none().then(|| tomorrow.into()),
                    page_token,
                    ..Default::default()
                };
                let page = self.platform.search_messages(request).await?;
                found += page.hits.len();
                page_token = page.next_page_token;
            }
            if page_token.is_empty() {
                return Ok(found);
            }
        }
    }

    async fn time(&self, chats: impl Iterator<Item = usize> + Clone) -> Result<Vec<f64>, Failure> {
        medians(chats, async |query, chat| self.seek(query, Some(chat)).await).await
    }

    /// Has the node bring its index up to date, and returns the CPU time of that.
    async fn update_index(&self) -> Result<Duration, Failure> {
        let before = cpu(self.process.pid())?;
        self.seek(Query::Word, None).await?;
        while self.process.metric("eunoe_search_index_building").await? > 0 {
            tokio::time::sleep(POLL).await;
        }
        Ok(cpu(self.process.pid())? - before)
    }

    async fn index_bytes(&self) -> Result<u64, Failure> {
        self.process.metric("eunoe_search_index_bytes").await
    }

    /// Returns the CPU time for indexing some writes, as a share of that for the writes. `write` gets the number of
    /// the attempt, and writes to other conversations in each.
    async fn index_share<T>(&self, write: impl AsyncFn(usize) -> Result<T, Failure>) -> Result<f64, Failure> {
        for attempt in 0..ATTEMPTS {
            let bytes_before = self.index_bytes().await?;
            let cpu_before = cpu(self.process.pid())?;
            write(attempt).await?;
            let written = cpu(self.process.pid())? - cpu_before;
            tokio::time::sleep(SETTLE).await;
            // An update that the node started by itself would count as the writes' work, and lower the share.
            let is_undisturbed = self.index_bytes().await? == bytes_before;
            let indexed = self.update_index().await?;
            if is_undisturbed {
                return Ok(indexed.as_secs_f64() / written.as_secs_f64());
            }
            eprintln!("the node updated its index during the writes, so they are repeated");
        }
        Err("the writes do not fit between two updates of the index; lower EUNOE_BENCH_MESSAGES".into())
    }
}
