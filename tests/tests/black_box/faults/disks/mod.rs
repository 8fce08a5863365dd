//! Nodes on disks that fail.

mod flips;
mod frozen;
mod full;
mod power;
mod repair;
mod reserve;

use std::collections::BTreeMap;

use eunoe_tests::cluster::{Cluster, Process, Setup};
use eunoe_tests::disk::Disk;
use eunoe_tests::wait::WAIT_TIMEOUT;
use tokio::process::Child;

use super::kill_loop::assert_files_intact;
use crate::load::Load;

const TENANT: &str = "demo";
/// The node whose disk fails, in tests with one failing disk.
const NODE: u64 = 3;
/// Number of acknowledged messages that count as evidence of progress.
const ADVANCE: u64 = 200;

/// Starts three nodes, some of them on disks that can fail.
async fn start_on(disks: &BTreeMap<u64, Disk>, limits: &'static str) -> Cluster {
    Cluster::start_with(Setup {
        limits,
        data: disks.iter().map(|(node, disk)| (*node, disk.path())).collect(),
        ..Setup::default()
    })
    .await
}

/// Mounts a disk for each of these nodes.
fn disks(nodes: impl IntoIterator<Item = u64>) -> BTreeMap<u64, Disk> {
    nodes.into_iter().map(|node| (node, Disk::mount())).collect()
}

/// A cluster under load. Node 3 runs as a child of the test, on a disk that can fail.
struct FailingDiskFixture {
    child: Child,
    process: Process,
    load: Load,
    cluster: Cluster,
    // Declared last, so that it is unmounted after all nodes have stopped.
    disk: Disk,
}

impl FailingDiskFixture {
    async fn start(limits: &'static str) -> Self {
        let mut disks = disks([NODE]);
        let cluster = start_on(&disks, limits).await;
        let client = cluster.client(TENANT).await;
        let load = Load::start(&client).await;
        cluster.terminate(NODE).await;
        let (child, process) = cluster.start_as_child(NODE).await;
        let disk = disks.remove(&NODE).unwrap();
        Self {
            child,
            process,
            load,
            cluster,
            disk,
        }
    }

    /// Waits until more messages are acknowledged.
    async fn advance(&self) {
        self.load.progress().advance(ADVANCE).await;
    }

    /// Restarts the node on its disk and checks that everything acknowledged is present.
    async fn recover(mut self) {
        self.cluster.restart(&[NODE]).await;
        self.advance().await;
        self.load.end_and_check(&self.cluster).await;
        assert_files_intact(&self.cluster).await;
    }
}

/// Waits for a node to exit by itself and returns its exit code.
async fn exit_code(child: &mut Child) -> Option<i32> {
    let status = tokio::time::timeout(WAIT_TIMEOUT, child.wait()).await;
    status.expect("the node exits by itself").unwrap().code()
}

/// The last line in a node's log that reports that it is stopping.
fn exit_log_line(cluster: &Cluster, node: u64) -> String {
    let log = cluster.log(node);
    let mut lines = log.lines().rev();
    let line = lines.find(|line| line.contains("the node stops"));
    line.expect("the node logs why it stops").to_owned()
}
