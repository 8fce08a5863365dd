//! Power failures, which lose all or an arbitrary part of the unsynced data.

use std::collections::BTreeMap;

use eunoe_tests::cluster::Cluster;
use eunoe_tests::disk::Disk;
use eunoe_tests::random::Random;
use rustix::process::Signal;

use super::{ADVANCE, TENANT, disks, start_on};
use crate::faults::kill_loop::assert_files_intact;
use crate::load::Load;

/// Number of power failures. `EUNOE_POWER_FAILURES` overrides it.
const FAILURES_DEFAULT: u64 = 3;
/// Small, so that snapshots, log purges and log file changes happen during the test.
const LIMITS: &str = "snapshot_log_bytes = 1048576";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn no_acked_message_is_lost_when_one_node_loses_power() {
    run_power_failures(&[3]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for CI and make test-all, because it needs FUSE"]
async fn no_acked_message_is_lost_when_all_nodes_lose_power_together() {
    run_power_failures(&[1, 2, 3]).await;
}

async fn run_power_failures(nodes: &[u64]) {
    let failures = std::env::var("EUNOE_POWER_FAILURES");
    let failures = failures.map_or(FAILURES_DEFAULT, |failures| failures.parse().unwrap());
    let mut disks = disks(nodes.iter().copied());
    let mut cluster = start_on(&disks, LIMITS).await;
    let client = cluster.client(TENANT).await;
    let load = Load::start(&client).await;
    let progress = load.progress();
    let mut random = Random::new();
    for failure in 0..failures {
        progress.advance(ADVANCE).await;
        kill_simultaneously(&cluster, nodes).await;
        for disk in disks.values_mut() {
            match failure % 2 {
                0 => disk.lose_unsynced(),
                _ => disk.lose_some(random.number()),
            }
        }
        cluster.restart(nodes).await;
    }
    progress.advance(ADVANCE).await;
    load.end_and_check(&cluster).await;
    assert_files_intact(&cluster).await;
}

async fn kill_simultaneously(cluster: &Cluster, nodes: &[u64]) {
    for node in nodes {
        cluster.process(*node).signal(Signal::KILL);
    }
    for node in nodes {
        cluster.kill(*node).await;
    }
}

/// Control for the tests above: they detect the loss that occurs when the disks ignore syncs.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn acked_messages_are_lost_when_all_disks_ignore_syncs() {
    let nodes = [1, 2, 3];
    let mut disks: BTreeMap<u64, Disk> = disks(nodes);
    let mut cluster = start_on(&disks, "").await;
    let client = cluster.client(TENANT).await;
    let load = Load::start(&client).await;
    let progress = load.progress();
    progress.advance(ADVANCE).await;
    for disk in disks.values_mut() {
        disk.ignore_syncs();
    }
    progress.advance(ADVANCE).await;
    let lost = load
        .end_and_find_lost(async || {
            kill_simultaneously(&cluster, &nodes).await;
            for disk in disks.values_mut() {
                disk.lose_unsynced();
            }
            // The disks began to ignore syncs one after another. A third node could have committed more than the
            // two that elect a leader, and would then rightly stop.
            cluster.restart(&[1, 2]).await;
            cluster.client_of(1, TENANT).await
        })
        .await;
    eprintln!("{} acknowledged messages are lost", lost.len());
    assert!(!lost.is_empty(), "the loss of all unsynced data was not detected");
}
