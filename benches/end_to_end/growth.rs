//! What the same calls cost when a hundred times as much is stored. People have ten messages of some fifty bytes on average, or as many
//! as `EUNOE_BENCH_EACH` says: most have a few, and one in twenty has pages of them.
//!
//! Memory is that of a node without what its metrics say is in RocksDB's block cache. It is looked at right after the loads, and after erasures.

use std::collections::VecDeque;
use std::error::Error;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use eunoe_client::types::{Participant, ParticipantKind};
use eunoe_client::{Client, ClientError, StreamOptions, input};
use futures::future::{try_join, try_join_all};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Map, Value, json};
use tokio::sync::mpsc;

use crate::{destruction, fences};
use eunoe_benches::cases::{Case, PURPOSE};
use eunoe_benches::cluster::{Cluster, NODES};
use eunoe_benches::measure::{ms, percentile};
use eunoe_benches::plot::{self, Axes, Curve};
use eunoe_benches::record::Record;
use eunoe_benches::{processes, setting};

/// Messages at the first look; each later one is at ten times as many.
const FIRST: usize = 100_000;
/// Messages at the last look; `EUNOE_BENCH_MESSAGES` says otherwise.
const LAST: usize = 1_000_000;
const EACH: usize = 10;
/// One in so many people has pages of messages.
const TALKATIVE: usize = 20;
const TEXT: &str = "Could you look whether my parcel is on its way?";
/// Conversations whose pages are read, spread over all.
const READ: usize = 1_000;
const LENGTH: Duration = Duration::from_secs(5);
/// People who are being made at any time. There are always as many, so that no core waits for the slowest of them.
const MAKING: usize = 256;
/// Streams that messages are written over meanwhile, and conversations that may wait for each.
const WRITERS: usize = 32;
const WAITING: usize = 16;
/// People who are made without messages at each look.
const ALONE: u32 = 500;
/// People who are erased at each look.
const ERASED: usize = 20;
/// Until the log that the load left behind is purged, or nearly so.
const PATIENCE: Duration = Duration::from_secs(30);

/// How much there is.
#[derive(Clone, Copy)]
struct Size {
    messages: usize,
    people: usize,
    /// How fast the last of it was written.
    written_per_second: f64,
}

/// Everything at one size. Times are medians.
struct Row {
    size: Size,
    append: Duration,
    page: Duration,
    fence: Duration,
    destroy: Duration,
    start: Duration,
    /// Time on all CPUs of the nodes, for a person with a conversation.
    making: Duration,
    state_bytes: f64,
    memory_mb: f64,
    memory_mb_later: f64,
}

/// What it is called, in what unit, and where it is in a row.
type Cost = (&'static str, &'static str, fn(&Row) -> f64);

/// What is looked at, its name as a figure, and the figure.
const COSTS: [Cost; 9] = [
    ("append ms", "append_ms", |row| ms(row.append)),
    ("page of 50 ms, 64 in flight", "page_ms", |row| ms(row.page)),
    ("until FENCED ms", "fenced_ms", |row| ms(row.fence)),
    ("FENCED → DESTROYED s", "destroyed_s", |row| {
        row.destroy.as_secs_f64()
    }),
    ("all killed until a page is served s", "start_s", |row| {
        row.start.as_secs_f64()
    }),
    ("CPU of a new person ms, 3 nodes", "new_person_cpu_ms", |row| {
        ms(row.making)
    }),
    ("bytes of state a message and node", "state_bytes", |row| {
        row.state_bytes
    }),
    ("MB a node beside the block cache", "memory_mb", |row| {
        row.memory_mb
    }),
    ("the same after erasures", "memory_mb_after_erasures", |row| {
        row.memory_mb_later
    }),
];

/// Fills the cluster, looks, and fills it again.
pub(crate) async fn run(
    cluster: &mut Cluster,
    ids: &[String],
    record: &mut Record,
) -> Result<(), Box<dyn Error>> {
    let (last, each) = (
        setting("EUNOE_BENCH_MESSAGES", LAST),
        setting("EUNOE_BENCH_EACH", EACH),
    );
    let steps = std::iter::successors(Some(FIRST), |messages| messages.checked_mul(10));
    let (mut rows, mut people, mut pages) = (Vec::new(), 0, Vec::new());
    for messages in steps.take_while(|messages| *messages <= last) {
        let client = Client::connect(cluster.context()?).await?;
        let (begun, before) = (Instant::now(), people);
        people = people.max(messages / each);
        pages.extend(fill(&client, before..people, each).await?);
        let size = Size {
            messages,
            people,
            written_per_second: ((people - before) * each) as f64 / begun.elapsed().as_secs_f64(),
        };
        eprintln!("{messages} messages of {people} people are there");
        // Nobody whose pages are read.
        let few = (before..people).filter(|number| number % TALKATIVE != 0);
        let erased: Vec<String> = few.take(ERASED).map(name).collect();
        rows.push(look(cluster, ids, &pages, &erased, size).await?);
        print(&rows);
        record.add("growth", rows.iter().map(Row::figures).collect())?;
        if let Some(folder) = plot::folder() {
            draw(&rows, &folder.join("growth.svg")).map_err(|error| error.to_string())?;
        }
    }
    Ok(())
}

/// What everything costs over how much there is, as a multiple of what it cost at first.
fn draw(rows: &[Row], file: &Path) -> Result<(), Box<dyn Error + Send + Sync>> {
    let curves = COSTS.map(|(name, _, cost)| {
        let first = rows.first().map_or(1.0, cost);
        let points = rows
            .iter()
            .map(|row| (row.size.messages as f64, cost(row) / first));
        Curve {
            name: name.to_owned(),
            points: points.collect(),
        }
    });
    let axes = Axes {
        x: "messages",
        y: "× the first",
    };
    plot::draw(file, axes, &curves)
}

fn name(number: usize) -> String {
    format!("grown/{number}")
}

/// A conversation, the person in it, and how many messages it is to have.
struct Chat {
    id: String,
    person: Participant,
    messages: usize,
}

/// Makes a person with a conversation.
async fn make(client: &Client, name: String, messages: usize) -> Result<Chat, ClientError> {
    let person = input::participant(ParticipantKind::Visitor, name.clone());
    let request = input::support(name, person.clone(), PURPOSE);
    let id = client.create_conversation(request).await?.conversation.id;
    Ok(Chat { id, person, messages })
}

/// Makes these people, each with a conversation, whose messages are written while others come; returns the conversations that have
/// pages.
async fn fill(client: &Client, people: Range<usize>, each: usize) -> Result<Vec<String>, ClientError> {
    let (writers, written): (Vec<_>, Vec<_>) = (0..WRITERS)
        .map(|_| {
            let (writer, chats) = mpsc::channel(WAITING);
            (writer, write(client, chats))
        })
        .unzip();
    // The writers end when this drops their channels.
    let made = async move {
        let made = stream::iter(people).map(async |number| {
            let is_talkative = number % TALKATIVE == 0;
            let many = if is_talkative { TALKATIVE / 2 * each } else { 0 };
            let chat = make(client, name(number), each / 2 + many).await?;
            let pages = is_talkative.then(|| chat.id.clone());
            // One that has ended has failed, and says so itself.
            let _ended = writers[number / TALKATIVE % WRITERS].send(chat).await;
            Ok::<_, ClientError>(pages)
        });
        made.buffer_unordered(MAKING).try_collect::<Vec<_>>().await
    };
    let (pages, _written) = try_join(made, try_join_all(written)).await?;
    Ok(pages.into_iter().flatten().collect())
}

/// Writes the messages of the conversations that come.
async fn write(client: &Client, mut chats: mpsc::Receiver<Chat>) -> Result<(), ClientError> {
    let options = StreamOptions::default();
    let mut stream = client.stream_append(options);
    let mut acks = VecDeque::new();
    while let Some(chat) = chats.recv().await {
        for _ in 0..chat.messages {
            let message = input::text_message(chat.id.clone(), chat.person.clone(), PURPOSE, TEXT);
            acks.push_back(stream.send(message).await?);
            // No more can be under way: the oldest one is answered, or about to be.
            if acks.len() > options.window
                && let Some(ack) = acks.pop_front()
            {
                ack.await?;
            }
        }
    }
    for ack in acks {
        ack.await?;
    }
    stream.finish().await;
    Ok(())
}

/// What the nodes spend on a new person with a conversation, without what they spend in any case.
async fn making(cluster: &Cluster, client: &Client, size: Size) -> Result<Duration, Box<dyn Error>> {
    let idle = cluster.idle(LENGTH).await?;
    let before = cluster.reading().await?;
    let names = (0..ALONE).map(|number| format!("alone/{}/{number}", size.messages));
    let made = stream::iter(names).map(|name| make(client, name, 0));
    made.buffer_unordered(MAKING).try_collect::<Vec<_>>().await?;
    let spent = (cluster.reading().await? - before).without(idle);
    Ok(spent.cpu / ALONE)
}

/// Looks at everything, and erases these people.
async fn look(
    cluster: &mut Cluster,
    ids: &[String],
    pages: &[String],
    erased: &[String],
    size: Size,
) -> Result<Row, Box<dyn Error>> {
    let client = Client::connect(cluster.context()?).await?;
    let read: Vec<String> = pages
        .iter()
        .step_by(pages.len().div_ceil(READ).max(1))
        .cloned()
        .collect();
    let median = async |case: Case, ids: &[String]| {
        let mut load = case.run(&client, ids, LENGTH).await?;
        load.latencies.sort_unstable();
        Ok::<_, Box<dyn Error>>(percentile(&load.latencies, 50))
    };
    let append = median(Case::Unary(1), ids).await?;
    let page = median(Case::Page(64), &read).await?;
    let memory_mb = memory_mb(cluster).await?;
    let fence = percentile(&fences::fence(&client, &name(0)).await?, 50);
    tokio::time::sleep(PATIENCE).await;
    let mut state_bytes = 0;
    for node in 1..=NODES {
        state_bytes += processes::disk_bytes(&cluster.dir().join(format!("node-{node}/state")))?;
    }
    let making = making(cluster, &client, size).await?;
    let destroy = percentile(&destruction::erase(&client, erased).await?, 50);
    let memory_mb_later = self::memory_mb(cluster).await?;
    drop(client);
    let begun = Instant::now();
    cluster.kill_and_start()?;
    // It serves when a page is there.
    let client = Client::connect(cluster.context()?).await?;
    Case::Page(1)
        .run(&client, &read, Duration::from_millis(1))
        .await?;
    Ok(Row {
        size,
        append,
        page,
        fence,
        destroy,
        start: begun.elapsed(),
        making,
        state_bytes: state_bytes as f64 / NODES as f64 / size.messages as f64,
        memory_mb,
        memory_mb_later,
    })
}

/// Of one node, on average, beside the block cache.
async fn memory_mb(cluster: &Cluster) -> Result<f64, Box<dyn Error>> {
    let all = cluster.pids().iter().map(|pid| processes::memory_bytes(*pid));
    let bytes = all.sum::<Result<u64, _>>()?;
    let [cached] = cluster.metrics(["eunoe_block_cache_bytes"]).await?;
    Ok(bytes.saturating_sub(cached) as f64 / NODES as f64 / 1e6)
}

impl Row {
    fn figures(&self) -> Value {
        let costs = COSTS.map(|(_, name, cost)| (name.to_owned(), Value::from(cost(self))));
        json!({
            "messages": self.size.messages,
            "people": self.size.people,
            "written_per_second": self.size.written_per_second,
            "costs": Map::from_iter(costs),
        })
    }
}

#[expect(clippy::print_stdout, reason = "the table is what the program is for")]
fn print(rows: &[Row]) {
    let Some(first) = rows.first() else { return };
    let names = COSTS.map(|(name, _, _)| name).join(" | ");
    println!("\n| messages | people | written/s | {names} | bytes of memory for a person more |");
    println!("|{}", "---|".repeat(COSTS.len() + 4));
    let mut before = None;
    for row in rows {
        let size = row.size;
        let costs = COSTS.map(|(_, _, cost)| format!("{:.2} ({:.1}×)", cost(row), cost(row) / cost(first)));
        let each = before.replace(row).map(|before: &Row| {
            let people = (size.people - before.size.people) as f64;
            format!("{:.0}", (row.memory_mb - before.memory_mb) * 1e6 / people)
        });
        println!(
            "| {} | {} | {:.0} | {} | {} |",
            size.messages,
            size.people,
            size.written_per_second,
            costs.join(" | "),
            each.unwrap_or("–".to_owned()),
        );
    }
}
