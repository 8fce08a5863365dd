//! Everything at once: machines with networks of their own, a load, erasures, and one thing after another that goes wrong. After
//! every round, everything that was acknowledged is on every node, once and in its place, and nobody who was erased can be read.
//! After all of them the same is so once more, and everything can be restored.

mod bounds;
mod events;
mod logs;
mod plan;
mod plot;
mod report;
mod sampler;
mod table;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use eunoe_tests::cluster::machines::is_in_own_network;
use eunoe_tests::cluster::{Cluster, Process, Setup};
use eunoe_tests::disk::Disk;
use eunoe_tests::random::Random;
use futures::future::join_all;
use tempfile::TempDir;

use super::kill_loop::{Erasing, all_files_are_sound};
use crate::erasure::{SHORT_LEASE, TENANT, shown};
use crate::load::{Amiss, Kept, Load, Progress};
use report::Report;

/// The node whose process nobody ends, so that what it never lets go of is seen. Whatever else goes wrong meets it, too.
const LASTING: u64 = 1;
/// The node whose disk can be full. It is never removed.
const DISK: u64 = 3;
const NODES: u64 = 3;
/// Small, so that the log is purged behind a node that is away.
const LIMITS: &str = "snapshot_log_bytes = 1048576";
/// Acknowledged messages that show that the cluster works again.
const ADVANCE: u64 = 200;
/// Messages before it is known what the cluster takes: the first ones are slow.
const WARM_UP: u64 = 3_000;
/// So long the load runs as fast as it can, to know what half of that is.
const SOUNDING: Duration = Duration::from_secs(5);
/// In so long everything happens at least once.
const COMPLETE: Duration = Duration::from_secs(30 * 60);
/// No round and no last look takes as long, on any machine: each of their steps has a limit, and whatever has none ends here.
const HANGS: Duration = Duration::from_secs(45 * 60);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nothing_is_lost_doubled_moved_or_read_again_whatever_goes_wrong() {
    let name = "faults::soak::nothing_is_lost_doubled_moved_or_read_again_whatever_goes_wrong";
    if !is_in_own_network(name).await {
        return;
    }
    let minutes = std::env::var("EUNOE_SOAK_MINUTES").map_or(1, |minutes| minutes.parse().unwrap());
    let mut random = Random::new();
    let mut soak = Soak::begin(Duration::from_secs(60 * minutes)).await;
    loop {
        let round = tokio::time::timeout(HANGS, Box::pin(soak.round(&mut random))).await;
        round.expect("a round ends");
        if soak.is_over() {
            break;
        }
    }
    let end = tokio::time::timeout(HANGS, Box::pin(soak.end())).await;
    end.expect("a last look ends");
}

struct Soak {
    time: Duration,
    until: Instant,
    kept: Vec<Kept>,
    /// Conversations of everybody who was erased.
    erased: Vec<String>,
    /// That of the node that lasts.
    lasting: Process,
    // Printed before the cluster is gone.
    report: Report,
    cluster: Cluster,
    // Unmounted when nothing runs on it any more.
    disk: Disk,
    _backups: TempDir,
}

impl Soak {
    async fn begin(time: Duration) -> Self {
        let (disk, backups) = (Disk::mount(), tempfile::tempdir().unwrap());
        let destination = backups.path().join("sets");
        let cluster = Cluster::start_with(Setup {
            nodes: NODES,
            limits: LIMITS,
            arguments: SHORT_LEASE,
            tables: format!(
                "[backup]\nsite = \"fr/par/par9\"\ndirectory = \"{}\"\n",
                destination.display()
            ),
            machines: true,
            data: BTreeMap::from([(DISK, disk.path())]),
            ..Setup::default()
        })
        .await;
        Self {
            time,
            until: Instant::now() + time,
            kept: Vec::new(),
            erased: Vec::new(),
            lasting: cluster.process(LASTING).clone(),
            report: Report::begin(&cluster),
            cluster,
            disk,
            _backups: backups,
        }
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.until
    }

    /// Everything goes wrong once, unless the time is over before, and something always does; then all is compared.
    async fn round(&mut self, random: &mut Random) {
        let client = self.cluster.client(TENANT).await;
        let load = Load::begin(&client).await;
        let progress = load.progress();
        self.report.follow(&progress);
        self.hold_pace(&progress).await;
        let erasing = Erasing::begin(&self.cluster, &format!("round-{}", self.kept.len())).await;
        let (held, before) = (Instant::now(), progress.acks());
        for step in plan::round(random, self.cluster.nodes().len()) {
            Box::pin(self.carry_out(&step, &progress)).await;
            // Whoever goes before that takes what the others need.
            self.report.findings.epoch = self.until_shared_anew().await;
            progress.advance(ADVANCE).await;
            if self.is_over() {
                break;
            }
        }
        let pace = &mut self.report.findings.pace;
        pace.note(progress.acks() - before, held.elapsed());
        let (erased, mut amiss) = erasing.end().await;
        amiss.include(self.look_at_erased(&erased).await);
        let (kept, of_load) = load.end_and_compare(&self.cluster).await;
        amiss.include(of_load);
        self.report.findings.fenced += erased.len();
        self.report.findings.messages += kept.messages;
        self.erased.extend(erased);
        self.kept.push(kept);
        self.judge(amiss);
    }

    /// Asks every node for people who were erased, all nodes at once.
    async fn look_at_erased(&self, conversations: &[String]) -> Amiss {
        let nodes = self.cluster.nodes().into_iter();
        let looks = nodes.map(|node| self.look_at_erased_on(node, conversations));
        let mut amiss = Amiss::default();
        for of_node in join_all(looks).await {
            amiss.include(of_node);
        }
        amiss
    }

    async fn look_at_erased_on(&self, node: u64, conversations: &[String]) -> Amiss {
        let client = self.cluster.client_of(node, TENANT).await;
        let mut amiss = Amiss::default();
        for id in conversations {
            amiss.look_at_erased(id, &shown(&client, id).await);
        }
        amiss
    }

    /// Counts what is amiss, and goes no further if anything is.
    fn judge(&mut self, amiss: Amiss) {
        self.report.count(amiss);
        let amiss = &self.report.findings.amiss;
        assert!(amiss.is_nothing(), "{amiss}");
    }

    /// Holds a load to half of what the cluster takes.
    async fn hold_pace(&mut self, progress: &Progress) {
        let pace = &mut self.report.findings.pace;
        if pace.sounded == 0 {
            progress.advance(WARM_UP).await;
            let before = progress.acks();
            tokio::time::sleep(SOUNDING).await;
            pace.sounded = (progress.acks() - before) / SOUNDING.as_secs();
        }
        progress.hold_to(pace.aim());
    }

    /// What earlier rounds left is still there, the nodes take turns, and nobody who was erased is back on any of them. No node has
    /// grown without end. What was saved can be restored.
    async fn end(&mut self) {
        assert!(self.lasting.is_alive(), "a node ended that nobody had ended");
        let nodes = self.cluster.nodes();
        let mut amiss = self.look_at_erased(&self.erased).await;
        for (kept, node) in self.kept.iter().zip(nodes.iter().cycle()) {
            let client = self.cluster.client_of(*node, TENANT).await;
            amiss.include(kept.compare(&client).await);
        }
        self.judge(amiss);
        // What comes next is not what nodes do every day.
        self.report.end_watch();
        let messages = self.report.findings.messages as u64;
        self.report.findings.levels = bounds::levels(&self.report.history, &nodes, messages);
        let restored = self.rehearse_restore().await;
        self.report.findings.restored = restored;
        all_files_are_sound(&self.cluster).await;

        let findings = &mut self.report.findings;
        assert!(
            restored >= messages,
            "a backup has {restored} of {messages} messages"
        );
        for level in &findings.levels {
            assert!(level.is_kept(), "a node took too much: {level:?}");
        }
        let missing = findings.missing();
        assert!(
            self.time < COMPLETE || missing.is_empty(),
            "this never happened: {missing:?}"
        );
        findings.is_over = true;
    }
}
