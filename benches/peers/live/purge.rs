//! The rate of a purge of all messages, without load and under the watched live chat, and that chat's latency.
//!
//! A node that starts does not know which of its rows are obsolete, so it rewrites all its data groups after half the
//! purge's deadline.

use std::cell::Cell;
use std::fs;
use std::time::{Duration, SystemTime};

use eunoe_benches::cluster::{Cluster, NODES};
use eunoe_benches::erasures::PURGE_TIMEOUT;
use eunoe_benches::setting;
use eunoe_harness::cluster::Setup;
use futures::future::try_join_all;
use tokio::time::{sleep, timeout};

use super::table::{self, Measured};
use crate::plan::Plan;
use crate::system::Failure;
use eunoe_benches::live_chat::eunoe::Population;
use eunoe_benches::live_chat::subscribers::Subscribers;

const MESSAGES: usize = 3_000_000;
/// Half of it must suffice for opening the subscriptions and warming up.
const DEADLINE_S: &str = "400";
/// The length of each run of the chat. The purge takes several.
const STEP: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(500);

/// One node's purge.
struct Purge {
    started: SystemTime,
    seconds: u64,
    /// The size of the tables that it wrote.
    bytes: u64,
}

/// Returns the seconds of each purge that a node has logged.
fn logged(cluster: &Cluster, node: u64) -> Vec<u64> {
    let seconds = |line: &str| {
        let (_, after) = line.split_once("seconds")?;
        let mut numbers = after.split(|it: char| !it.is_ascii_digit());
        numbers.find_map(|number| number.parse().ok())
    };
    let log = cluster.log(node);
    let lines = log.lines().filter(|line| line.contains("files are purged of"));
    lines.filter_map(seconds).collect()
}

async fn next_purge(cluster: &Cluster, node: u64) -> Result<Purge, Failure> {
    let before = logged(cluster, node).len();
    while logged(cluster, node).len() == before {
        sleep(POLL).await;
    }
    // The log rounds down.
    let seconds = logged(cluster, node)[before] + 1;
    let started = SystemTime::now() - Duration::from_secs(seconds) - POLL;
    let mut bytes = 0;
    for group in fs::read_dir(cluster.dir().join(format!("node-{node}/state")))? {
        // A compaction may delete a table meanwhile.
        let files = fs::read_dir(group?.path().join("state"))?.filter_map(|file| file.ok()?.metadata().ok());
        let new = files.filter(|file| file.modified().is_ok_and(|time| time >= started));
        bytes += new.map(|file| file.len()).sum::<u64>();
    }
    Ok(Purge {
        started,
        seconds,
        bytes,
    })
}

/// Waits for each node's next purge. Returns when the first one started.
#[expect(clippy::print_stdout, reason = "printing the rates is the program's purpose")]
async fn report_purges(cluster: &Cluster, load: &str) -> Result<SystemTime, Failure> {
    let all = try_join_all((1..=NODES as u64).map(|node| next_purge(cluster, node)));
    let purges = timeout(PURGE_TIMEOUT, all).await??;
    for Purge { seconds, bytes, .. } in &purges {
        let megabytes = *bytes as f64 / 1e6;
        let rate = megabytes / *seconds as f64;
        println!("{load}: a node rewrote {megabytes:.0} MB in {seconds} s, {rate:.1} MB/s");
    }
    Ok(purges.iter().map(|it| it.started).min().ok_or("no node")?)
}

pub(crate) async fn run(plan: &Plan) -> Result<(), Failure> {
    let rate = setting("EUNOE_BENCH_RATE", 2_000) as f64;
    let history = setting("EUNOE_BENCH_MESSAGES", MESSAGES).div_ceil(plan.conversations) as u64;
    let setup = Setup {
        arguments: &["--purge-deadline", DEADLINE_S],
        ..plan.live_setup()
    };
    let mut cluster = Cluster::start(setup).await;
    let population = Population::create_with_agents(&cluster, plan.conversations, history).await?;
    cluster.stop().await;
    cluster.start_again().await;
    report_purges(&cluster, "without load").await?;

    cluster.stop().await;
    cluster.start_again().await;
    let is_purged = Cell::new(false);
    let purges = async {
        let started = report_purges(&cluster, "under the live chat").await;
        is_purged.set(true);
        started
    };
    let steps = async {
        let chat = population.subscribe(&cluster, Subscribers::Feeds).await?;
        let mut steps = Vec::new();
        while !is_purged.get() {
            steps.push((chat.run(rate, STEP).await?, SystemTime::now()));
        }
        Ok(steps)
    };
    let (started, steps) = tokio::try_join!(purges, steps)?;
    let mut runs = Measured::new("Eunoe");
    for (step, ended) in steps {
        let label = if ended < started {
            "before the purge"
        } else {
            "during the purge"
        };
        runs.others.push((label, step));
    }
    table::print("live chat during a purge", &[&runs]);
    Ok(())
}
