//! The soak test: nodes with the recommended settings in different cities, a load, erasures, customers who use
//! their rights, and one fault after another. After every round, each acknowledged message must be on every
//! node, once and at its position, and nothing that is erased, withdrawn or restricted may be readable or found.
//! After the last round the same is checked again, and the newest scheduled backup must have everything.

mod bounds;
mod customers;
mod events;
mod logs;
mod plan;
mod plot;
mod report;
mod reserve;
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

use super::kill_loop::{ErasureLoad, assert_files_intact};
use crate::common::tenant::Tenant;
use crate::erasure::{SHORT_LEASE, TENANT, read_conversation};
use crate::load::{Anomalies, Load, Progress, StoredMessages};
use crate::replicas::set_replicas;
use customers::{Customer, CustomerLoad};
use report::Report;

/// The node that is never killed, so that its resource leaks become visible. All other faults apply to it
/// too, and its disk reaches the reserve.
const LONG_RUNNING: u64 = 1;
/// The node whose disk can be filled. It is never removed.
const DISK: u64 = 3;
/// Each data group is on three of them.
const NODES: u64 = 5;
/// A small log is purged past the position of a node that is down.
/// The limit on memory assumes this block cache, which would otherwise depend on the machine.
const LIMITS: &str = "snapshot_log_bytes = 1048576\nblock_cache_bytes = 268435456";
/// For the node [`DISK`]: a reserve would keep writes from filling its disk.
const NO_RESERVE: &str = "disk_reserve_bytes = 0";
/// Each way, as between two European cities.
const LINK_DELAY: Duration = Duration::from_millis(10);
/// The brake counts the erasures, but must hold none, because the test waits for destroyed keys.
const ERASURES_PER_HOUR: &str = "1000000";
/// Short, so that most faults hit a backup.
const BACKUP_INTERVAL_S: u64 = 10;
/// Number of acknowledged messages that count as evidence of recovery.
const ADVANCE: u64 = 200;
/// Number of messages before the cluster's throughput is measured, because the first ones are slow.
const WARM_UP: u64 = 3_000;
/// How long the load runs at full speed to measure the throughput. It then runs at half that rate.
const CALIBRATION_TIME: Duration = Duration::from_secs(5);
/// In a run of this length, every event must occur at least once.
const FULL_COVERAGE_TIME: Duration = Duration::from_mins(30);
/// Timeout for a round or for the final check, far above their duration on any machine. Their steps have
/// their own timeouts; this one catches any that has none.
const HANG_TIMEOUT: Duration = Duration::from_mins(45);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nothing_is_lost_doubled_moved_or_read_again_whatever_goes_wrong() {
    let name = "faults::soak::nothing_is_lost_doubled_moved_or_read_again_whatever_goes_wrong";
    if !is_in_own_network(name).await {
        return;
    }
    let minutes = std::env::var("EUNOE_SOAK_MINUTES").map_or(1, |minutes| minutes.parse().unwrap());
    let mut random = Random::new();
    let mut soak = Soak::start(Duration::from_secs(60 * minutes)).await;
    loop {
        let round = tokio::time::timeout(HANG_TIMEOUT, Box::pin(soak.round(&mut random))).await;
        round.expect("the round finishes");
        if soak.is_over() {
            break;
        }
    }
    let end = tokio::time::timeout(HANG_TIMEOUT, Box::pin(soak.end())).await;
    end.expect("the final check finishes");
}

struct Soak {
    time: Duration,
    until: Instant,
    stored: Vec<StoredMessages>,
    /// The conversations of all erased people.
    erased: Vec<String>,
    customers: Vec<Customer>,
    /// The process of the long-running node.
    long_running: Process,
    // Declared before the cluster, so that it is printed before the cluster is dropped.
    report: Report,
    cluster: Cluster,
    // Declared after the cluster, so that they are unmounted after all nodes have stopped.
    disk: Disk,
    long_running_disk: Disk,
    _backups: TempDir,
}

impl Soak {
    async fn start(time: Duration) -> Self {
        let disk = Disk::mount();
        let long_running_disk = Disk::mount();
        let backups = tempfile::tempdir().unwrap();
        let destination = backups.path().join("sets");
        let cluster = Cluster::start_with(Setup {
            nodes: NODES,
            limits: LIMITS,
            limits_of: BTreeMap::from([(DISK, NO_RESERVE)]),
            recommended: true,
            arguments: SHORT_LEASE,
            tables: format!(
                "[backup]\nsite = \"fr/par/par9\"\ndirectory = \"{}\"\ninterval_s = {BACKUP_INTERVAL_S}\n",
                destination.display()
            ),
            machines: Some(LINK_DELAY),
            data: BTreeMap::from([(DISK, disk.path()), (LONG_RUNNING, long_running_disk.path())]),
            ..Setup::default()
        })
        .await;
        set_replicas(&cluster, "3").await;
        customers::apply_policy(&cluster).await;
        Tenant::with_policy(&cluster, TENANT).await;
        let soak = Self {
            time,
            until: Instant::now() + time,
            stored: Vec::new(),
            erased: Vec::new(),
            customers: Vec::new(),
            long_running: cluster.process(LONG_RUNNING).clone(),
            report: Report::start(&cluster),
            cluster,
            disk,
            long_running_disk,
            _backups: backups,
        };
        soak.operate(&["set-erasure-brake", "--per-hour", ERASURES_PER_HOUR])
            .await;
        soak
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.until
    }

    /// Executes each event once, or at least one event if the time runs out, and then compares all data.
    async fn round(&mut self, random: &mut Random) {
        let client = self.cluster.client(TENANT).await;
        let load = Load::start(&client).await;
        let progress = load.progress();
        self.report.follow(&progress);
        self.limit_rate(&progress).await;
        let name = format!("round-{}", self.stored.len());
        let erasing = ErasureLoad::start(&self.cluster, &name).await;
        let serving = CustomerLoad::start(&self.cluster, name).await;
        let limited_since = Instant::now();
        let before = progress.acks();
        for step in plan::round(random, self.cluster.nodes().len()) {
            Box::pin(self.execute(&step, &progress)).await;
            // Wait for the reshare: a node that failed before it could take a share that the others need.
            self.report.findings.epoch = self.until_reshared().await;
            progress.advance(ADVANCE).await;
            if self.is_over() {
                break;
            }
        }
        let pace = &mut self.report.findings.pace;
        pace.note(progress.acks() - before, limited_since.elapsed());
        let (mut erased, mut anomalies) = erasing.end().await;
        let mut customers = serving.end().await;
        erased.push(self.erase_at_the_reserve(&client).await);
        anomalies.merge(self.check_hidden(&erased, &customers).await);
        customers::release_holds(&self.cluster, &mut customers).await;
        let (stored, load_anomalies) = load.end_and_compare(&self.cluster).await;
        anomalies.merge(load_anomalies);
        self.report.findings.fenced += erased.len();
        self.report.findings.messages += stored.messages;
        self.report.findings.customers += customers.len();
        self.erased.extend(erased);
        self.customers.extend(customers);
        self.stored.push(stored);
        self.assert_no_anomalies(anomalies);
        self.until_saved().await;
    }

    /// Checks erased conversations and customers on all nodes concurrently.
    async fn check_hidden(&self, conversations: &[String], customers: &[Customer]) -> Anomalies {
        let checks = self.cluster.nodes().into_iter().map(async |node| {
            let mut anomalies = self.check_erased_on(node, conversations).await;
            anomalies.merge(customers::check(&self.cluster, node, customers).await);
            anomalies
        });
        let mut anomalies = Anomalies::default();
        for node_anomalies in join_all(checks).await {
            anomalies.merge(node_anomalies);
        }
        anomalies
    }

    async fn check_erased_on(&self, node: u64, conversations: &[String]) -> Anomalies {
        let client = self.cluster.client_of(node, TENANT).await;
        let mut anomalies = Anomalies::default();
        for id in conversations {
            anomalies.check_erased(id, &read_conversation(&client, id).await);
        }
        anomalies
    }

    /// Records the anomalies, and fails the test if there are any.
    fn assert_no_anomalies(&mut self, anomalies: Anomalies) {
        self.report.count(anomalies);
        let anomalies = &self.report.findings.anomalies;
        assert!(anomalies.is_empty(), "{anomalies}");
    }

    /// Limits a load to half of the cluster's measured throughput.
    async fn limit_rate(&mut self, progress: &Progress) {
        let pace = &mut self.report.findings.pace;
        if pace.initial == 0 {
            progress.advance(WARM_UP).await;
            let before = progress.acks();
            tokio::time::sleep(CALIBRATION_TIME).await;
            pace.initial = (progress.acks() - before) / CALIBRATION_TIME.as_secs();
        }
        progress.limit_rate(pace.target());
    }

    /// The final check. The data of earlier rounds is intact (read from the nodes in turn), no erased person
    /// is readable on any node, no node has grown without bound, and the backup can be restored.
    async fn end(&mut self) {
        assert!(
            self.long_running.is_alive(),
            "the long-running node exited unexpectedly"
        );
        let nodes = self.cluster.nodes();
        let mut anomalies = self.check_hidden(&self.erased, &self.customers).await;
        for (stored, node) in self.stored.iter().zip(nodes.iter().cycle()) {
            let client = self.cluster.client_of(*node, TENANT).await;
            anomalies.merge(stored.compare(&client).await);
        }
        self.assert_no_anomalies(anomalies);
        // Stop sampling, because the following work is not normal operation.
        self.report.end_watch();
        let messages = self.report.findings.messages as u64;
        self.report.findings.levels = bounds::levels(&self.report.history, &nodes, messages);
        let restored = self.drill_restore().await;
        self.report.findings.restored = restored;
        assert_files_intact(&self.cluster).await;
        for node in nodes {
            let log = self.cluster.log(node);
            let false_alarm = log.lines().find(|line| line.contains("may be compromised"));
            assert_eq!(false_alarm, None, "node {node} suspects an honest peer");
        }

        let findings = &mut self.report.findings;
        assert!(
            restored >= messages,
            "a backup has {restored} of {messages} messages"
        );
        for level in &findings.levels {
            assert!(
                level.is_within_limit(),
                "a node exceeded a resource limit: {level:?}"
            );
        }
        let missing = findings.missing();
        assert!(
            self.time < FULL_COVERAGE_TIME || missing.is_empty(),
            "these events never occurred: {missing:?}"
        );
        findings.is_complete = true;
    }
}
