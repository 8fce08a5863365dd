//! A copy of a stopped node's data, started while no other node is reachable.

use std::fs;
use std::time::{Duration, Instant};

use eunoe_tests::cluster::{Cluster, connect};
use eunoe_tests::forensics::copy_dir;
use eunoe_tests::wait::until_true;

use super::TENANT;
use crate::faults::partition::{assert_unavailable, check_unreadable};
use crate::faults::steps::list;

/// Longer than a key lease of [`super::SHORT_LEASE`].
const OBSERVATION_TIME: Duration = Duration::from_secs(7);
/// Timeout for a call to a node that has no keys.
const CALL_TIME: Duration = Duration::from_secs(1);

/// Runs a copy of a stopped node for longer than a key lease while the other nodes are stopped, and asserts
/// that it decrypts nothing. Then removes the copy and restarts the other nodes. The original node is
/// unchanged.
pub(super) async fn assert_copy_stays_sealed(cluster: &mut Cluster, node: u64, conversation: &str) {
    let others = cluster.alive();
    assert!(!others.contains(&node), "the node is still running");
    for other in &others {
        cluster.kill(*other).await;
    }
    let node_dir = cluster.node_dir(node);
    let aside = cluster.dir().join("aside");
    fs::rename(&node_dir, &aside).unwrap();
    copy_dir(&aside, &node_dir);
    assert!(
        !list(&node_dir.join("vault")).is_empty(),
        "the copy has no root share"
    );

    let (mut copy, process) = cluster.start_as_child(node).await;
    let mut context = cluster.context("platform", TENANT, Some(node));
    context.timeouts.call = CALL_TIME;
    let client = connect(context).await;
    until_true("the copy reports that it has no root", async || {
        let refused = check_unreadable(&client, conversation).await;
        refused.expect_err("an isolated copy served a read").reason == "NODE_SEALED"
    })
    .await;
    let started = Instant::now();
    while started.elapsed() < OBSERVATION_TIME {
        assert_unavailable(&client, conversation).await;
        assert!(!cluster.readiness(node).await.0, "an isolated copy is ready");
    }
    assert!(process.is_alive(), "the copy exited");
    copy.kill().await.unwrap();
    fs::remove_dir_all(&node_dir).unwrap();
    fs::rename(&aside, &node_dir).unwrap();
    cluster.restart(&others).await;
}
