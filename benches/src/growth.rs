//! Measures how the cost of the same calls changes when a hundred times as much is stored. People have on
//! average ten messages of about fifty bytes, or `EUNOE_BENCH_EACH` messages. Most have a few, and one in
//! twenty has pages of them.
//!
//! Memory is a node's memory minus RocksDB's block cache, as reported by its metrics. It is sampled right
//! after the loads, and again after erasures.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use eunoe_client::Client;
use eunoe_harness::cluster::Setup;
use eunoe_harness::processes;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Map, Value, json};

use crate::cases::Case;
use crate::cluster::{Cluster, NODES};
use crate::measure::{ms, percentile};
use crate::plot::{self, Axes, Curve};
use crate::population::{CREATE_CONCURRENCY, EACH, TALKATIVE, create_person, fill, name, sample};
use crate::record::Record;
use crate::{erasures, fences, setting};

/// Number of messages at the first measurement. Each later measurement has ten times as many.
const FIRST: usize = 100_000;
/// Number of messages at the last measurement. `EUNOE_BENCH_MESSAGES` overrides it.
const LAST: usize = 1_000_000;
/// The depth of the key trees in production.
const LEVELS: u64 = 3;
const LENGTH: Duration = Duration::from_secs(5);
/// Number of people created without messages at each measurement.
const WITHOUT_MESSAGES: u32 = 500;
/// Number of people erased at each measurement.
const ERASED: usize = 20;
/// Time for the Raft log written by the load to be purged, or nearly so.
const LOG_PURGE_WAIT: Duration = Duration::from_secs(30);

/// The amount of stored data.
#[derive(Clone, Copy)]
struct Size {
    messages: usize,
    people: usize,
    /// The write rate for the most recent data.
    written_per_second: f64,
}

/// All measurements at one size. Times are medians.
struct Row {
    size: Size,
    append: Duration,
    page: Duration,
    fence: Duration,
    destroy: Duration,
    start: Duration,
    /// CPU time across all nodes to create a person with a conversation.
    creation_cpu: Duration,
    state_bytes: f64,
    memory_mb: f64,
    memory_mb_later: f64,
}

/// A measured cost: its label with the unit, its JSON key, and its accessor.
type Cost = (&'static str, &'static str, fn(&Row) -> f64);

/// The measured costs.
const COSTS: [Cost; 9] = [
    ("append ms", "append_ms", |row| ms(row.append)),
    ("page of 50 ms, 64 in flight", "page_ms", |row| ms(row.page)),
    ("until FENCED ms", "fenced_ms", |row| ms(row.fence)),
    ("FENCED → DESTROYED s", "destroyed_s", |row| {
        row.destroy.as_secs_f64()
    }),
    (
        "from killing all nodes until a page is served s",
        "start_s",
        |row| row.start.as_secs_f64(),
    ),
    ("CPU per new person ms, 3 nodes", "new_person_cpu_ms", |row| {
        ms(row.creation_cpu)
    }),
    ("bytes of state per message and node", "state_bytes", |row| {
        row.state_bytes
    }),
    ("MB per node excluding the block cache", "memory_mb", |row| {
        row.memory_mb
    }),
    ("the same after erasures", "memory_mb_after_erasures", |row| {
        row.memory_mb_later
    }),
];

/// How the time of a page changed.
pub struct PageGrowth {
    /// The messages at the last measurement.
    pub messages: usize,
    /// The median at the last measurement divided by that at the first.
    pub ratio: f64,
}

/// Makes a cluster run as in production, unless `EUNOE_EUNOED` names its program. The two levels of a development
/// cluster's key trees make every erasure slower as people are added.
pub fn in_production(mut setup: Setup) -> Setup {
    if std::env::var_os("EUNOE_EUNOED").is_none() {
        let wrapper = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/as-in-production.sh");
        let eunoed = std::mem::replace(&mut setup.eunoed, wrapper);
        setup.environment.push(("EUNOE_PRODUCTION_EUNOED", eunoed));
    }
    setup
}

/// Alternately fills the cluster and measures it.
pub async fn run(
    cluster: &mut Cluster,
    ids: &[String],
    record: &mut Record,
) -> Result<PageGrowth, Box<dyn Error>> {
    let last = setting("EUNOE_BENCH_MESSAGES", LAST);
    let each = setting("EUNOE_BENCH_EACH", EACH);
    let [levels] = cluster.metrics_of(1, ["eunoe_key_tree_levels"]).await?;
    if levels != LEVELS {
        return Err(format!("growth needs key trees of {LEVELS} levels, and these have {levels}").into());
    }
    let steps = std::iter::successors(Some(FIRST), |messages| messages.checked_mul(10));
    let mut rows = Vec::new();
    let mut people = 0;
    let mut pages = Vec::new();
    for messages in steps.take_while(|messages| *messages <= last) {
        let client = Client::connect(cluster.context()).await?;
        let started = Instant::now();
        let before = people;
        people = people.max(messages / each);
        pages.extend(fill(&client, before..people, each).await?);
        let size = Size {
            messages,
            people,
            written_per_second: ((people - before) * each) as f64 / started.elapsed().as_secs_f64(),
        };
        eprintln!("{messages} messages of {people} people are stored");
        // Erase only people whose pages are not read.
        let few = (before..people).filter(|number| number % TALKATIVE != 0);
        let erased: Vec<String> = few.take(ERASED).map(name).collect();
        rows.push(measure(cluster, ids, &pages, &erased, size).await?);
        print(&rows);
        record.add("growth", rows.iter().map(Row::figures).collect())?;
        if let Some(dir) = plot::output_dir() {
            draw(&rows, &dir.join("growth.svg")).map_err(|error| error.to_string())?;
        }
    }
    let too_few = || format!("growth needs EUNOE_BENCH_MESSAGES of at least {FIRST}");
    let (first, last) = rows.first().zip(rows.last()).ok_or_else(too_few)?;
    Ok(PageGrowth {
        messages: last.size.messages,
        ratio: last.page.div_duration_f64(first.page),
    })
}

/// Plots each cost against the data size, as a multiple of its first value.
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

/// The nodes' CPU time for a new person with a conversation, excluding idle work.
async fn creation_cpu(cluster: &Cluster, client: &Client, size: Size) -> Result<Duration, Box<dyn Error>> {
    let idle = cluster.idle(LENGTH).await?;
    let before = cluster.reading().await?;
    let names = (0..WITHOUT_MESSAGES).map(|number| format!("alone/{}/{number}", size.messages));
    let created = stream::iter(names).map(|name| create_person(client, name, 0));
    created
        .buffer_unordered(CREATE_CONCURRENCY)
        .try_collect::<Vec<_>>()
        .await?;
    let spent = (cluster.reading().await? - before).without(idle);
    Ok(spent.cpu / WITHOUT_MESSAGES)
}

/// Takes all measurements, and erases these people.
async fn measure(
    cluster: &mut Cluster,
    ids: &[String],
    pages: &[String],
    erased: &[String],
    size: Size,
) -> Result<Row, Box<dyn Error>> {
    let client = Client::connect(cluster.context()).await?;
    let read = sample(pages);
    let median = async |case: Case, ids: &[String]| {
        let mut load = case.run(&client, ids, LENGTH).await?;
        load.latencies.sort_unstable();
        Ok::<_, Box<dyn Error>>(percentile(&load.latencies, 50))
    };
    let append = median(Case::Unary(1), ids).await?;
    let page = median(Case::Page(64), &read).await?;
    let memory_mb = memory_mb(cluster).await?;
    let fence = percentile(&fences::fence(&client, &name(0)).await?, 50);
    tokio::time::sleep(LOG_PURGE_WAIT).await;
    let mut state_bytes = 0;
    for node in 1..=NODES {
        state_bytes += processes::disk_bytes(&cluster.dir().join(format!("node-{node}/state")))?;
    }
    let creation_cpu = creation_cpu(cluster, &client, size).await?;
    let destroy = percentile(&erasures::erase(&client, erased).await?, 50);
    let memory_mb_later = self::memory_mb(cluster).await?;
    drop(client);
    let started = Instant::now();
    cluster.kill_and_start().await;
    // The cluster counts as serving once it returns a page.
    let client = Client::connect(cluster.context()).await?;
    Case::Page(1)
        .run(&client, &read, Duration::from_millis(1))
        .await?;
    Ok(Row {
        size,
        append,
        page,
        fence,
        destroy,
        start: started.elapsed(),
        creation_cpu,
        state_bytes: state_bytes as f64 / NODES as f64 / size.messages as f64,
        memory_mb,
        memory_mb_later,
    })
}

/// The average memory of one node, excluding the block cache.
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

#[expect(clippy::print_stdout, reason = "the program's purpose is to print the table")]
fn print(rows: &[Row]) {
    let Some(first) = rows.first() else { return };
    let names = COSTS.map(|(name, _, _)| name).join(" | ");
    println!("\nThe key trees have {LEVELS} levels.");
    println!("\n| messages | people | written/s | {names} | bytes of memory per additional person |");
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
