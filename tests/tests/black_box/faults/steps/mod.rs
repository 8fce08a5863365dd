//! Kills, stops or partitions nodes at the critical points: at the steps of a re-key, and between encrypting
//! and storing a message. The nodes are instrumented: see [`eunoe_tests::cluster::instrumented`].

mod cold;
mod crashes;
mod cuts;
mod late_append;
mod late_changes;
mod unstored_share;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use eunoe_client::erasure_types::{Erasure, RequestErasureRequest};
use eunoe_crypto::OsEntropy;
use eunoe_tests::cluster::instrumented::{self, ArmedFailpoint, FailpointAction};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::disk::Disk;
use eunoe_tests::wait::until;
use eunoe_vault::{ErasableVault as _, FileVault, FileVaultOptions, Slot};
use tempfile::TempDir;
use tokio::task::JoinHandle;

use super::partition::leader;
use crate::erasure::{SHORT_LEASE, TENANT, assert_erased, assert_intact, erase, subject};

/// A cluster in whose nodes failpoints can be armed.
struct FailpointCluster {
    cluster: Cluster,
    failpoints: TempDir,
}

impl FailpointCluster {
    async fn start(cuttable: bool) -> Self {
        Self::start_on(cuttable, &BTreeMap::new()).await
    }

    /// Like [`Self::start`], with some nodes on disks that can lose unsynced data.
    async fn start_on(cuttable: bool, disks: &BTreeMap<u64, Disk>) -> Self {
        let failpoints = tempfile::tempdir().unwrap();
        let cluster = Cluster::start_with(Setup {
            arguments: SHORT_LEASE,
            eunoed: instrumented::eunoed(),
            environment: vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())],
            cuttable,
            data: disks.iter().map(|(node, disk)| (*node, disk.path())).collect(),
            ..Setup::default()
        })
        .await;
        Self { cluster, failpoints }
    }

    fn arm(&self, node: u64, step: &str, action: FailpointAction) -> ArmedFailpoint {
        self.cluster.arm(self.failpoints.path(), node, step, action)
    }

    /// Returns the control group's leader and the other nodes. First waits until all have a root share and
    /// leadership is on the node that keeps it in a healthy cluster.
    async fn roles(&self) -> (u64, Vec<u64>) {
        let nodes = self.cluster.nodes();
        let leader_id = until("all nodes hold shares and the first node leads", async || {
            let root = self.cluster.status_of(nodes[0]).await.root?;
            let is_fully_shared = root.holders == nodes && root.present == nodes;
            let leader_id = leader(&self.cluster, nodes[0]).await;
            leader_id.filter(|leader_id| is_fully_shared && *leader_id == nodes[0])
        })
        .await;
        (
            leader_id,
            nodes.into_iter().filter(|node| *node != leader_id).collect(),
        )
    }

    /// Requests an erasure without waiting for the response, because the node that handles it may be about to
    /// stop.
    async fn spawn_erasure(&self, node: u64, name: &str) -> JoinHandle<Erasure> {
        let client = self.cluster.client_of(node, TENANT).await;
        let request = RequestErasureRequest {
            request_id: name.to_owned(),
            ..subject(name, true)
        };
        tokio::spawn(async move { erase(&client, request).await })
    }

    /// Waits until every vault has one share, all of the same root, and returns its slot.
    async fn only_share(&self) -> Slot {
        let listed = |node: u64| list(&self.cluster.data_dir(node).join("vault"));
        until("every vault has one share, all of the same root", async || {
            let mut all: Vec<Slot> = self.cluster.nodes().into_iter().flat_map(listed).collect();
            let count = all.len();
            all.dedup();
            (all.len() == 1 && count == self.cluster.nodes().len()).then(|| all[0])
        })
        .await
    }

    /// Asserts that every vault has one share, of the root that every node reports as current, and that no
    /// epoch was started twice.
    async fn assert_one_root(&self) {
        let mut slots = BTreeSet::new();
        for node in self.cluster.nodes() {
            let reported = self.cluster.status_of(node).await.root.unwrap().epoch;
            let listed = list(&self.cluster.data_dir(node).join("vault"));
            let [slot] = listed.as_slice() else {
                panic!("node {node} keeps {listed:?}");
            };
            assert_eq!(slot.epoch, reported, "node {node} keeps a share of another root");
            slots.insert(*slot);
        }
        assert_eq!(
            slots.len(),
            1,
            "the nodes keep shares of several roots: {slots:?}"
        );
        let logged_re_keys = self.logged_re_keys();
        let epochs: BTreeSet<u64> = logged_re_keys.iter().map(|(epoch, _)| *epoch).collect();
        assert_eq!(
            epochs.len(),
            logged_re_keys.len(),
            "two attempts produced the same epoch: {logged_re_keys:?}"
        );
    }

    /// The epoch and attempt of every switch that a leader logged.
    fn logged_re_keys(&self) -> BTreeSet<(u64, u64)> {
        let nodes = self.cluster.nodes().into_iter();
        let logs: Vec<String> = nodes.map(|node| self.cluster.log(node)).collect();
        let lines = logs.iter().flat_map(|log| log.lines());
        let lines = lines.filter(|line| line.contains("switched to a new epoch"));
        let numbers = lines.map(|line| {
            let number = |name: &str| {
                let (_, rest) = line
                    .split_once(&format!("\"{name}\":"))
                    .expect("the log line has the field");
                let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
                digits.parse().expect("the field is a number")
            };
            (number("epoch"), number("attempt"))
        });
        let numbers: BTreeSet<(u64, u64)> = numbers.collect();
        assert!(!numbers.is_empty(), "no node logged a re-key");
        numbers
    }

    /// Asserts that the live conversations are readable on every node, and the erased ones on none.
    async fn assert_read(&self, live: &[&str], erased: &[String]) {
        for node in self.cluster.nodes() {
            let node_client = self.cluster.client_of(node, TENANT).await;
            for id in live {
                assert_intact(&node_client, id).await;
            }
            for id in erased {
                assert_erased(&node_client, id).await;
            }
        }
    }
}

/// Lists the slots in a running node's vault, using a copy of it.
pub(crate) fn list(vault: &Path) -> Vec<Slot> {
    let dir = tempfile::tempdir().unwrap();
    let copy = dir.path().join("vault");
    fs::copy(vault, &copy).unwrap();
    let options = FileVaultOptions {
        allow_unsafe_medium: true,
    };
    let vault = FileVault::open(&copy, options, Box::new(OsEntropy)).unwrap();
    vault.list().unwrap()
}
