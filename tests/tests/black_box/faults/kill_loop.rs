//! Kills nodes one after another, sometimes two together, while messages are written through every append
//! method. No acknowledged message may be lost, duplicated or moved, and no subscriber may miss one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use eunoe_client::Client;
use eunoe_tests::cluster::Cluster;
use eunoe_tests::random::Random;
use eunoe_tests::wait::until_true;
use futures::future::join_all;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::partition::{read_erased, short_timeout_client};
use crate::erasure::{TENANT, URGENT_REKEYS_ONLY, assert_erased, create_chat, erase, start, subject};
use crate::load::{Anomalies, Load, Progress};

/// Number of kills. `EUNOE_KILLS` overrides it.
const KILLS_DEFAULT: u64 = 6;
/// Number of acknowledged messages that count as evidence of recovery.
const ADVANCE: u64 = 200;
/// Number of most recently erased people that are read in each round.
const RECENT_ERASURES: usize = 8;
/// Delay between rounds.
const ROUND_DELAY: Duration = Duration::from_millis(50);

#[tokio::test(flavor = "multi_thread")]
async fn kills_never_lose_duplicate_or_move_an_acked_message() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let load = Load::start(&client).await;
    kill_many(&mut cluster, &load).await;
    load.end_and_check(&cluster).await;
    assert_files_intact(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn kills_during_erasures_expose_nothing_fenced_and_lose_nothing_acked() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let load = Load::start(&client).await;
    let erasing = ErasureLoad::start(&cluster, "person").await;
    kill_many(&mut cluster, &load).await;
    let (fenced, anomalies) = erasing.end().await;
    assert!(anomalies.is_empty(), "{anomalies}");
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        for id in &fenced {
            assert_erased(&node_client, id).await;
        }
    }
    load.end_and_check(&cluster).await;
    assert_files_intact(&cluster).await;
}

async fn kill_many(cluster: &mut Cluster, load: &Load) {
    let kills = std::env::var("EUNOE_KILLS").map_or(KILLS_DEFAULT, |kills| kills.parse().unwrap());
    let progress = load.progress();
    let mut random = Random::new();
    let mut killed = 0;
    while killed < kills {
        progress.advance(ADVANCE).await;
        killed += kill_and_restart(cluster, &progress, &mut random).await;
        eprintln!("{killed} kills, {} messages acknowledged", progress.acks());
    }
    progress.advance(ADVANCE).await;
}

/// A task that erases one person after another, and one reader per node that tries to read their
/// conversations.
pub(crate) struct ErasureLoad {
    ended: Arc<AtomicBool>,
    /// Number of completed reads of erased conversations.
    completed_reads: Arc<AtomicU64>,
    eraser: JoinHandle<Vec<String>>,
    readers: Vec<JoinHandle<Anomalies>>,
}

impl ErasureLoad {
    /// Starts the tasks. `name` is the prefix of all the people's names.
    pub(crate) async fn start(cluster: &Cluster, name: &str) -> Self {
        let ended = Arc::new(AtomicBool::new(false));
        let completed_reads = Arc::new(AtomicU64::new(0));
        let (fenced, fenced_receiver) = watch::channel(Vec::new());
        let mut readers = Vec::new();
        for node in cluster.nodes() {
            let client = short_timeout_client(cluster, node).await;
            let reader = read_fenced(
                client,
                fenced_receiver.clone(),
                Arc::clone(&ended),
                Arc::clone(&completed_reads),
            );
            readers.push(tokio::spawn(reader));
        }
        let eraser = erase_people(
            cluster.client(TENANT).await,
            name.to_owned(),
            fenced,
            Arc::clone(&ended),
        );
        Self {
            ended,
            completed_reads,
            eraser: tokio::spawn(eraser),
            readers,
        }
    }

    /// Stops the tasks, once at least one person was erased and read. Returns the erased conversations and
    /// any anomalies found in them.
    pub(crate) async fn end(self) -> (Vec<String>, Anomalies) {
        until_true("a person is erased and a node reports it", async || {
            // The eraser finishes early only if it fails, which is reported below.
            self.eraser.is_finished() || self.completed_reads.load(Ordering::Relaxed) > 0
        })
        .await;
        self.ended.store(true, Ordering::Relaxed);
        let fenced = self.eraser.await.unwrap();
        let mut anomalies = Anomalies::default();
        for reader in self.readers {
            anomalies.merge(reader.await.unwrap());
        }
        let completed_reads = self.completed_reads.load(Ordering::Relaxed);
        eprintln!(
            "{} people were erased and read {completed_reads} times",
            fenced.len()
        );
        (fenced, anomalies)
    }
}

/// Every second erasure is urgent, so that roots are replaced and destroyed during the test.
async fn erase_people(
    client: Client,
    names: String,
    fenced: watch::Sender<Vec<String>>,
    ended: Arc<AtomicBool>,
) -> Vec<String> {
    for number in 0.. {
        if ended.load(Ordering::Relaxed) {
            break;
        }
        let name = format!("{names}-{number}");
        let id = create_chat(&client, &name).await;
        erase(&client, subject(&name, number % 2 == 0)).await;
        fenced.send_modify(|fenced| fenced.push(id));
    }
    fenced.borrow().clone()
}

/// Repeatedly reads the erased conversations and counts the completed reads. Returns the conversations in
/// which anything was readable.
async fn read_fenced(
    client: Client,
    mut fenced: watch::Receiver<Vec<String>>,
    ended: Arc<AtomicBool>,
    completed_reads: Arc<AtomicU64>,
) -> Anomalies {
    let mut anomalies = Anomalies::default();
    while !ended.load(Ordering::Relaxed) {
        let erased = fenced.borrow_and_update().clone();
        for id in erased.iter().rev().take(RECENT_ERASURES) {
            let (is_readable, result) = read_erased(&client, id).await;
            if is_readable {
                anomalies.read_again.insert(id.clone());
            }
            completed_reads.fetch_add(u64::from(result.is_ok()), Ordering::Relaxed);
        }
        tokio::time::sleep(ROUND_DELAY).await;
    }
    anomalies
}

/// Stops the nodes and runs `fsck` on each.
pub(crate) async fn assert_files_intact(cluster: &Cluster) {
    cluster.stop().await;
    let checks = cluster.nodes().into_iter().map(async |node| {
        let (sound, findings) = cluster.fsck(node).await;
        assert!(sound, "fsck found damage on node {node}: {findings}");
    });
    join_all(checks).await;
}

/// Kills and restarts one or two nodes, sometimes letting the others make progress in between. Returns the
/// number killed.
async fn kill_and_restart(cluster: &mut Cluster, progress: &Progress, random: &mut Random) -> u64 {
    let nodes = cluster.nodes();
    let victim = *random.pick(&nodes);
    cluster.kill(victim).await;
    match random.below(4) {
        0 => {
            let others: Vec<u64> = nodes.into_iter().filter(|node| *node != victim).collect();
            let second = *random.pick(&others);
            cluster.kill(second).await;
            // The majority is lost, so nothing is acknowledged until the nodes restart.
            cluster.restart(&[victim, second]).await;
            2
        }
        1 => {
            cluster.restart(&[victim]).await;
            1
        }
        _ => {
            progress.advance(ADVANCE).await;
            cluster.restart(&[victim]).await;
            1
        }
    }
}
