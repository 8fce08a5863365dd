//! Replicas that are deleted, and created again.

use std::sync::atomic::Ordering;
use std::time::Duration;

use eunoe_raft::{CallKind, Removal};
use eunoe_types::NodeId;

use crate::support::{Cluster, MemCluster, States, TIMEOUT, config, eventually, peer, within};

/// Makes `to` a voter in place of `from`, through the leader `leader`.
async fn replace<S: States>(cluster: &Cluster<S>, leader: u64, from: u64, to: u64) {
    let group = cluster.group(leader);
    group.add_learner(NodeId(to), peer(to)).await.unwrap();
    group.promote(NodeId(to), TIMEOUT).await.unwrap();
    let removal = Removal {
        id: NodeId(from),
        allow_no_spare: true,
    };
    group.remove(removal).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_moves_away_and_back_under_the_same_leader() {
    let mut cluster = Cluster::<eunoe_store::RocksStates>::start(3, config()).await;
    for number in 0..20 {
        cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    let leader = cluster.leader().await;
    let moved = 1 + leader % 3;
    cluster.open(4).await;
    replace(&cluster, leader, moved, 4).await;
    cluster.recreate(moved).await;
    assert_eq!(cluster.group(moved).status().last_log, None);
    assert_eq!(crate::support::ledger::read(&cluster.group(moved)), [0_u64; 0]);
    cluster.acknowledge(&[leader], 20, 100).await;
    replace(&cluster, leader, 4, moved).await;
    assert_eq!(cluster.read(moved).await, Vec::from_iter(0..=20));
    cluster
        .group(leader)
        .transfer_leader(NodeId(moved), TIMEOUT)
        .await
        .unwrap();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_ends_the_wait_of_a_holder_and_ignores_a_weak_handle() {
    let mut cluster = MemCluster::start(1, config()).await;
    let held = cluster.group(1).clone();
    let weak = held.downgrade();
    assert!(weak.upgrade().is_some());
    let holder = tokio::spawn(async move {
        held.stopped().await;
        held.downgrade().upgrade().is_some()
    });
    within("the deletion", cluster.recreate(1)).await;
    assert!(!holder.await.unwrap());
    assert!(weak.upgrade().is_none());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recreated_replica_does_not_elect_one_that_missed_its_removal() {
    let mut cluster = MemCluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let moved = 1 + leader % 3;
    let stale = 1 + (leader + 1) % 3;
    cluster.assert_all_contain([]).await;
    cluster.crash(stale).await;
    cluster.acknowledge(&[leader, moved], 1, 100).await;
    cluster.open(4).await;
    replace(&cluster, leader, moved, 4).await;
    cluster.recreate(moved).await;
    // The tombstone outlasts a restart.
    cluster.crash(moved).await;
    cluster.open(moved).await;
    cluster.crash(leader).await;
    cluster.crash(4).await;
    cluster.open(stale).await;
    let attempts = || cluster.net.calls(stale, moved, CallKind::PreVote);
    let before = attempts();
    eventually("several campaigns", || attempts() >= before + 3).await;
    assert_eq!(cluster.net.calls(stale, moved, CallKind::Vote), 0);
    assert!(!cluster.group(stale).leadership().is_leader);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recreated_replica_does_not_elect_itself_from_an_old_membership() {
    let mut cluster = MemCluster::start(1, config()).await;
    cluster.acknowledge(&[1], 1, 100).await;
    cluster.crash(1).await;
    // The log as it is when only the first entry, which lists one voter, has arrived again.
    cluster.replay_first_entry(1).await;
    cluster.open(1).await;
    assert_eq!(cluster.group(1).status().purged, None);
    let mut leadership = cluster.group(1).watch_leadership();
    let elected = leadership.wait_for(|now| now.is_leader);
    let waited = tokio::time::timeout(config().election_timeout_max + Duration::from_secs(1), elected);
    assert!(waited.await.is_err());
    assert_eq!(cluster.group(1).leadership().members.voters, [NodeId(1)]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_the_table_does_not_list_gets_no_vote_from_a_replica_that_still_lists_it() {
    let mut cluster = MemCluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let former = 1 + leader % 3;
    let other = 1 + (leader + 1) % 3;
    cluster.assert_all_contain([]).await;
    cluster
        .member(other)
        .observer
        .unlisted
        .store(former, Ordering::SeqCst);
    // Its own campaigns must not end those of the former replica.
    cluster
        .group(other)
        .defer_elections(Some(tokio::time::Instant::now()));
    cluster.crash(leader).await;
    let attempts = || cluster.net.calls(former, other, CallKind::PreVote);
    let before = attempts();
    eventually("several campaigns", || attempts() >= before + 3).await;
    assert!(!cluster.group(former).leadership().is_leader);
    cluster.member(other).observer.unlisted.store(0, Ordering::SeqCst);
    assert_eq!(cluster.leader().await, former);
    cluster.shutdown().await;
}
