//! Kills nodes one after another, sometimes two together, while messages are written through every append
//! method. No acknowledged message may be lost, duplicated or moved, and no subscriber may miss one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use eunoe_client::Client;
use eunoe_tests::cluster::Cluster;
use eunoe_tests::random::Random;
use eunoe_tests::wait::until_true;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::partition::{impatient, read_erased};
use crate::erasure::{PATIENT, TENANT, assert_erased, erase, start, subject, talk};
use crate::load::{Amiss, Load, Progress};

/// Number of kills. `EUNOE_KILLS` overrides it.
const KILLS_DEFAULT: u64 = 6;
/// Number of acknowledged messages that count as evidence of recovery.
const ADVANCE: u64 = 200;
/// Number of most recently erased people that are read in each round.
const READ_AGAIN: usize = 8;
/// Delay between rounds.
const PAUSE: Duration = Duration::from_millis(50);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nothing_acknowledged_is_lost_doubled_or_moved_by_kills() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let load = Load::begin(&client).await;
    kill_many(&mut cluster, &load).await;
    load.end_and_check(&cluster).await;
    all_files_are_sound(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nothing_fenced_is_readable_and_nothing_acknowledged_lost_by_kills_between_erasures() {
    let mut cluster = start(PATIENT).await;
    let client = cluster.client(TENANT).await;
    let load = Load::begin(&client).await;
    let erasing = Erasing::begin(&cluster, "person").await;
    kill_many(&mut cluster, &load).await;
    let (fenced, amiss) = erasing.end().await;
    assert!(amiss.is_nothing(), "{amiss}");
    for node in cluster.nodes() {
        let of_node = cluster.client_of(node, TENANT).await;
        for id in &fenced {
            assert_erased(&of_node, id).await;
        }
    }
    load.end_and_check(&cluster).await;
    all_files_are_sound(&cluster).await;
}

async fn kill_many(cluster: &mut Cluster, load: &Load) {
    let kills = std::env::var("EUNOE_KILLS").map_or(KILLS_DEFAULT, |kills| kills.parse().unwrap());
    let (progress, mut random) = (load.progress(), Random::new());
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
pub(crate) struct Erasing {
    ended: Arc<AtomicBool>,
    /// Number of completed reads of erased conversations.
    answers: Arc<AtomicU64>,
    eraser: JoinHandle<Vec<String>>,
    readers: Vec<JoinHandle<Amiss>>,
}

impl Erasing {
    /// Starts the tasks. `name` is the prefix of all the people's names.
    pub(crate) async fn begin(cluster: &Cluster, name: &str) -> Self {
        let (ended, answers) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let (fenced, seen) = watch::channel(Vec::new());
        let mut readers = Vec::new();
        for node in cluster.nodes() {
            let client = impatient(cluster, node).await;
            let reader = read_fenced(client, seen.clone(), Arc::clone(&ended), Arc::clone(&answers));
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
            answers,
            eraser: tokio::spawn(eraser),
            readers,
        }
    }

    /// Stops the tasks, once at least one person was erased and read. Returns the erased conversations and
    /// any anomalies found in them.
    pub(crate) async fn end(self) -> (Vec<String>, Amiss) {
        until_true("a person is erased and a node reports it", async || {
            // The eraser finishes early only if it fails, which is reported below.
            self.eraser.is_finished() || self.answers.load(Ordering::Relaxed) > 0
        })
        .await;
        self.ended.store(true, Ordering::Relaxed);
        let (fenced, mut amiss) = (self.eraser.await.unwrap(), Amiss::default());
        for reader in self.readers {
            amiss.include(reader.await.unwrap());
        }
        let answers = self.answers.load(Ordering::Relaxed);
        eprintln!("{} people were erased and read {answers} times", fenced.len());
        (fenced, amiss)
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
        let id = talk(&client, &name).await;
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
    answers: Arc<AtomicU64>,
) -> Amiss {
    let mut amiss = Amiss::default();
    while !ended.load(Ordering::Relaxed) {
        let known = fenced.borrow_and_update().clone();
        for id in known.iter().rev().take(READ_AGAIN) {
            let (is_readable, answered) = read_erased(&client, id).await;
            if is_readable {
                amiss.read_again.insert(id.clone());
            }
            answers.fetch_add(u64::from(answered.is_ok()), Ordering::Relaxed);
        }
        tokio::time::sleep(PAUSE).await;
    }
    amiss
}

/// Stops the nodes and runs `fsck` on each.
pub(crate) async fn all_files_are_sound(cluster: &Cluster) {
    cluster.stop().await;
    for node in cluster.nodes() {
        let (sound, findings) = cluster.fsck(node).await;
        assert!(sound, "fsck found damage on node {node}: {findings}");
    }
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
