//! The log's size stays bounded, and a node that lacks purged entries gets a snapshot.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use eunoe_raft::RaftConfig;

use eunoe_store::{MemStates, RocksStates};
use eunoe_types::NodeId;

use crate::support::{Cluster, GROUP, States, TIMEOUT, config, eventually, peer, within};

const SNAPSHOT_BYTES: u64 = 64 << 10;
const TAIL_BYTES: u64 = 16 << 10;

fn small() -> RaftConfig {
    RaftConfig {
        snapshot_log_bytes: SNAPSHOT_BYTES,
        log_tail_bytes: TAIL_BYTES,
        snapshot_chunk_bytes: 10_000,
        ..config()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logged_bytes_trigger_snapshots_and_log_purges() {
    for count in [1, 3] {
        let cluster = Cluster::<MemStates>::start(count, small()).await;
        let ids = cluster.ids();
        for number in 0..60 {
            cluster.acknowledge(&ids, number, 20_000).await;
        }
        for id in &ids {
            eventually("a small log", || {
                let status = cluster.group(*id).status();
                // The bound is one snapshot interval plus the tail, each with one mark of slack.
                status.purged.is_some() && status.live_log_bytes < SNAPSHOT_BYTES + TAIL_BYTES + (2 << 16)
            })
            .await;
            let status = cluster.group(*id).status();
            assert!(status.purged <= status.snapshot, "purged without a snapshot");
        }
        cluster.assert_all_contain(0..60).await;
        cluster.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lagging_node_gets_a_snapshot_and_rejects_a_damaged_one() {
    a_lagging_node_gets_a_snapshot_and_rejects_a_damaged_one_on::<MemStates>().await;
    a_lagging_node_gets_a_snapshot_and_rejects_a_damaged_one_on::<RocksStates>().await;
}

async fn a_lagging_node_gets_a_snapshot_and_rejects_a_damaged_one_on<S: States>() {
    let cluster = Cluster::<S>::start(3, small()).await;
    cluster.acknowledge(&[1, 2, 3], 1_000, 100).await;
    let leader = cluster.leader().await;
    let away = 1 + leader % 3;
    let others = [leader, 6 - leader - away];
    cluster.isolate(away);
    let had = cluster.group(away).status().last_log;
    for number in 0..40 {
        cluster.acknowledge(&others, number, 20_000).await;
    }
    eventually("a purge beyond what the node has", || {
        cluster.group(leader).status().purged.map(|at| at.index) > had
    })
    .await;
    cluster.net.damage_snapshots(true);
    cluster.net.heal();
    eventually("a refused snapshot", || cluster.net.snapshots(away, false) > 0).await;
    assert_eq!(cluster.net.snapshots(away, true), 0);
    assert_eq!(
        cluster.group(away).status().failure,
        None,
        "a bad snapshot must not fault the receiver"
    );
    assert_eq!(cluster.member(away).observer.replacing.load(Ordering::SeqCst), 0);

    cluster.net.damage_snapshots(false);
    cluster.assert_all_contain((0..40).chain([1_000])).await;
    let observer = &cluster.member(away).observer;
    assert!(observer.replaced.load(Ordering::SeqCst) > 0);
    assert_eq!(
        observer.replaced.load(Ordering::SeqCst),
        observer.replacing.load(Ordering::SeqCst)
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_stops_when_the_snapshot_that_it_sends_is_corrupt() {
    let cluster = Cluster::<MemStates>::start(3, small()).await;
    let leader = cluster.leader().await;
    let away = 1 + leader % 3;
    cluster.isolate(away);
    let had = cluster.group(away).status().last_log;
    for number in 0..40 {
        cluster
            .acknowledge(&[leader, 6 - leader - away], number, 20_000)
            .await;
    }
    let group = cluster.group(leader);
    eventually("a purge beyond what the node has", || {
        group.status().purged.map(|at| at.index) > had
    })
    .await;
    let snapshot = cluster
        .member(leader)
        .raft
        .snapshot(GROUP, TIMEOUT)
        .await
        .unwrap();
    let file = snapshot.files().state_dir().join("rows");
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[0] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    cluster.net.heal();
    eventually("the leader's failure", || {
        group
            .status()
            .failure
            .is_some_and(|what| what.contains("does not match its hash"))
    })
    .await;
    eventually("a snapshot from the other node", || {
        cluster.net.snapshots(away, true) > 0
    })
    .await;
}

/// Starts a single node that has applied 40 entries and purged the first ones from its log.
async fn purged<S: States>() -> Cluster<S> {
    let cluster = Cluster::start(1, small()).await;
    for number in 0..40 {
        cluster.acknowledge(&[1], number, 20_000).await;
    }
    eventually("a purge", || cluster.group(1).status().purged.is_some()).await;
    cluster
}

async fn add_second<S: States>(cluster: &mut Cluster<S>) {
    cluster.open(2).await;
    let added = cluster.group(1).add_learner(NodeId(2), peer(2)).await;
    added.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_node_gets_a_snapshot_and_starts_from_it_after_a_crash() {
    a_new_node_gets_a_snapshot_and_starts_from_it_after_a_crash_on::<MemStates>().await;
    a_new_node_gets_a_snapshot_and_starts_from_it_after_a_crash_on::<RocksStates>().await;
}

async fn a_new_node_gets_a_snapshot_and_starts_from_it_after_a_crash_on<S: States>() {
    let mut cluster = purged::<S>().await;
    add_second(&mut cluster).await;
    cluster.assert_all_contain(0..40).await;
    assert!(cluster.net.snapshots(2, true) > 0);
    cluster.crash(2).await;
    cluster.open(2).await;
    cluster.assert_all_contain(0..40).await;
    cluster.shutdown().await;
}

/// Proposes from number 40 on until node 1, the only voter, has built several snapshots beyond `newest`. By
/// then a log purge beyond it would have been requested. Returns the next number.
async fn write_until_newer_snapshots(cluster: &Cluster<MemStates>, newest: u64) -> u64 {
    let busy = async {
        let mut newer = BTreeSet::new();
        let mut number = 40;
        while newer.len() < 3 {
            cluster.acknowledge(&[1], number, 20_000).await;
            number += 1;
            let snapshot = cluster.group(1).status().snapshot.map(|at| at.index);
            newer.extend(snapshot.filter(|index| *index > newest));
        }
        number
    };
    within("newer snapshots", busy).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_after_a_snapshot_in_flight_are_not_purged() {
    let mut cluster = purged::<MemStates>().await;
    cluster.net.pause_snapshots(true);
    add_second(&mut cluster).await;
    eventually("a snapshot in flight", || cluster.net.has_paused()).await;
    // This snapshot covers everything so far, so the one in flight covers no more.
    let newest = cluster.member(1).raft.snapshot(GROUP, TIMEOUT).await;
    let newest = newest.unwrap().index();
    let count = write_until_newer_snapshots(&cluster, newest).await;
    let purged = cluster.group(1).status().purged.map(|at| at.index);
    assert!(purged <= Some(newest), "the new node would need another snapshot");
    cluster.net.pause_snapshots(false);
    cluster.assert_all_contain(0..count).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_just_installed_a_snapshot_does_not_need_the_next_one() {
    let mut cluster = purged::<MemStates>().await;
    cluster.net.cut(1, 2);
    add_second(&mut cluster).await;
    // Snapshot everything, so that the new node has nothing to append between installing it and being cut off
    // again.
    let newest = cluster.member(1).raft.snapshot(GROUP, TIMEOUT).await;
    let newest = newest.unwrap().index();
    cluster.net.heal();
    eventually("an installed snapshot", || cluster.net.snapshots(2, true) > 0).await;
    cluster.net.cut(1, 2);
    let count = write_until_newer_snapshots(&cluster, newest).await;
    // openraft performs a requested log purge as soon as an attempt to send those entries has failed.
    let attempts = cluster.net.streams(1, 2);
    let purged = || cluster.group(1).status().purged.map(|at| at.index);
    eventually("failed attempts", || {
        cluster.net.streams(1, 2) >= attempts + 2 || purged() > Some(newest)
    })
    .await;
    assert!(purged() <= Some(newest), "the new node needs another snapshot");
    cluster.net.heal();
    cluster.assert_all_contain(0..count).await;
    assert_eq!(cluster.net.snapshots(2, true), 1);
    cluster.shutdown().await;
}

/// Starts three nodes that have the same log. Returns the leader and a follower too.
async fn in_step(config: RaftConfig) -> (Cluster<MemStates>, u64, u64) {
    let config = RaftConfig {
        append_timeout: config.election_timeout_min,
        ..config
    };
    let cluster = Cluster::<MemStates>::start(3, config).await;
    cluster.acknowledge(&[1, 2, 3], 0, 100).await;
    cluster.assert_all_contain([0]).await;
    let leader = cluster.leader().await;
    (cluster, leader, 1 + leader % 3)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_follower_gets_a_snapshot_once_the_log_is_too_large() {
    let limited = RaftConfig {
        log_disk_bytes_max: 256 << 10,
        ..small()
    };
    let (cluster, leader, slow) = in_step(limited).await;
    // A request holds at most 1 MiB.
    cluster.net.delay_appends(slow, Duration::from_secs(3));
    let writing = async {
        let mut number = 1;
        while cluster.net.snapshots(slow, true) == 0 {
            cluster.acknowledge(&[1, 2, 3], number, 40_000).await;
            number += 1;
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        number
    };
    let count = within("a snapshot for the slow follower", writing).await;
    eventually("a log below the critical size", || {
        cluster.group(leader).status().live_log_bytes < 1 << 20
    })
    .await;
    cluster.net.delay_appends(slow, Duration::ZERO);
    cluster.assert_all_contain(0..count).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deferred_log_purge_happens_after_a_leader_change() {
    let (cluster, leader, slow) = in_step(config()).await;
    cluster.net.delay_appends(slow, 10 * TIMEOUT);
    for number in 1..20 {
        cluster.acknowledge(&[1, 2, 3], number, 40_000).await;
    }
    let group = cluster.group(leader);
    let last = group.read_barrier(TIMEOUT).await.unwrap();
    group.trigger_snapshot().await.unwrap();
    eventually("a snapshot", || group.status().snapshot >= Some(last)).await;
    // The slow follower lacks these entries, so openraft defers the log purge.
    group.trigger_purge(last.index).await.unwrap();
    let successor = NodeId(6 - leader - slow);
    group.transfer_leader(successor, TIMEOUT).await.unwrap();
    eventually("the log purge", || group.status().purged >= Some(last)).await;
    cluster.net.delay_appends(slow, Duration::ZERO);
    cluster.assert_all_contain(0..20).await;
    cluster.shutdown().await;
}
