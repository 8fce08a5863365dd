//! Nodes restart from their disks.

use std::time::Duration;

use eunoe_raft::{RaftConfig, ReadError, applied_voters, single_member_applied};

use eunoe_store::{Completion, LogEngine as _, MemStates, RocksStates, StateEngine as _};
use eunoe_types::NodeId;
use tokio::time::timeout;

use crate::support::{
    Cluster, GROUP, MemCluster, States, TIMEOUT, command, config, eventually, ledger, peer, within,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_nodes_crash_and_nothing_acknowledged_is_lost() {
    all_nodes_crash_and_nothing_acknowledged_is_lost_on::<MemStates>().await;
    all_nodes_crash_and_nothing_acknowledged_is_lost_on::<RocksStates>().await;
}

async fn all_nodes_crash_and_nothing_acknowledged_is_lost_on<S: States>() {
    let mut cluster = Cluster::<S>::start(3, config()).await;
    for number in 0..50 {
        cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    cluster.assert_all_contain(0..50).await;
    let terms = cluster.group(1).leadership().term;
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    cluster.open(1).await;
    // On its own the node cannot know what is committed, so recovery times out.
    let recovered = cluster.group(1).wait_recovered(Duration::from_millis(300)).await;
    assert_eq!(recovered, Err(ReadError::Timeout));
    for id in 2..=3 {
        cluster.open(id).await;
    }
    for id in 1..=3 {
        cluster.group(id).wait_recovered(TIMEOUT).await.unwrap();
        // Even without a barrier, the node shows everything that it showed before the crash.
        assert_eq!(ledger::read(&cluster.group(id)).len(), 50);
    }
    assert!(
        cluster.group(1).leadership().term > terms,
        "a restarted leader must be elected"
    );
    cluster.assert_all_contain(0..50).await;
    cluster.acknowledge(&[1, 2, 3], 50, 100).await;
    cluster.assert_all_contain(0..51).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_recovers_everything() {
    a_single_node_recovers_everything_on::<MemStates>().await;
    a_single_node_recovers_everything_on::<RocksStates>().await;
}

async fn a_single_node_recovers_everything_on<S: States>() {
    let small = RaftConfig {
        snapshot_log_bytes: 64 << 10,
        log_tail_bytes: 16 << 10,
        ..config()
    };
    let mut cluster = Cluster::<S>::start(1, small).await;
    for round in 0..3 {
        for number in round * 20..round * 20 + 20 {
            cluster.acknowledge(&[1], number, 10_000).await;
        }
        cluster.crash(1).await;
        cluster.open(1).await;
        cluster.group(1).wait_recovered(TIMEOUT).await.unwrap();
        assert_eq!(ledger::read(&cluster.group(1)).len() as u64, round * 20 + 20);
    }
    cluster.assert_all_contain(0..60).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_snapshot_starts_a_group_that_others_can_join() {
    a_restored_snapshot_starts_a_group_that_others_can_join_on::<MemStates>().await;
    a_restored_snapshot_starts_a_group_that_others_can_join_on::<RocksStates>().await;
}

async fn a_restored_snapshot_starts_a_group_that_others_can_join_on<S: States>() {
    let old_cluster = Cluster::<S>::start(3, config()).await;
    for number in 0..30 {
        old_cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    let pinned = within("a snapshot", old_cluster.member(1).raft.snapshot(GROUP, TIMEOUT)).await;
    let pinned = pinned.unwrap();
    old_cluster.acknowledge(&[1, 2, 3], 30, 100).await;

    let mut new = Cluster::<S>::empty(config());
    new.open(4).await;
    new.crash(4).await;
    let states = new.states_of(4);
    let copy = states.snapshot_dir(GROUP).join("tmp-restored");
    std::fs::create_dir_all(states.snapshot_dir(GROUP)).unwrap();
    pinned.files().copy_state(&copy).unwrap();
    let engine = states.replace(GROUP, states.open(GROUP).unwrap(), &copy).unwrap();
    let before = engine.applied().unwrap().unwrap();
    assert_eq!(applied_voters(&before).unwrap(), [[1, 2, 3].map(NodeId)]);
    let applied = single_member_applied(pinned.index(), NodeId(4), peer(4)).unwrap();
    engine.commit(Default::default(), &applied).unwrap();
    engine.flush().unwrap();
    drop((engine, pinned));

    new.open(4).await;
    new.group(4).wait_recovered(TIMEOUT).await.unwrap();
    new.assert_all_contain(0..30).await;
    new.acknowledge(&[4], 30, 100).await;
    new.open(5).await;
    new.group(4).add_learner(NodeId(5), peer(5)).await.unwrap();
    new.group(4).promote(NodeId(5), TIMEOUT).await.unwrap();
    new.assert_all_contain(0..31).await;
    new.crash(4).await;
    new.open(4).await;
    new.assert_all_contain(0..31).await;
    new.shutdown().await;
    old_cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_works_while_clients_write() {
    let mut cluster = Cluster::<MemStates>::start(3, config()).await;
    let mut next = 0;
    for id in 1..=3 {
        cluster.crash(id).await;
        let others: Vec<u64> = (1..=3).filter(|other| *other != id).collect();
        for _ in 0..10 {
            cluster.acknowledge(&others, next, 100).await;
            next += 1;
        }
        cluster.open(id).await;
        cluster.group(id).wait_recovered(TIMEOUT).await.unwrap();
        cluster.assert_all_contain(0..next).await;
    }
    cluster.shutdown().await;
}

/// After a power failure the state may be ahead of the log: the state was flushed but the log was not synced.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_whose_state_is_ahead_of_the_log_can_serve_a_lagging_node() {
    let small = RaftConfig {
        snapshot_log_bytes: 64 << 10,
        log_tail_bytes: 16 << 10,
        ..config()
    };
    let mut cluster = Cluster::<RocksStates>::start(3, small).await;
    for number in 0..20 {
        cluster.acknowledge(&[1, 2, 3], number, 10_000).await;
    }
    cluster.assert_all_contain(0..20).await;
    // Node 2 falls so far behind that all other nodes purge the entries it lacks.
    cluster.crash(2).await;
    for number in 20..34 {
        cluster.acknowledge(&[1, 3], number, 10_000).await;
    }
    cluster.read(3).await;
    for id in [1, 3] {
        cluster.crash(id).await;
        let log = cluster.log_of(id).await;
        let last = log.group(GROUP).last.unwrap();
        done(|done| log.truncate_after(GROUP, Some(last - 5), done)).await;
    }
    for id in [1, 3] {
        cluster.open(id).await;
    }
    cluster.leader_among(&[1, 3]).await;
    cluster.open(2).await;
    cluster.assert_all_contain(0..34).await;
    cluster.acknowledge(&[1, 2, 3], 34, 100).await;
    cluster.assert_all_contain(0..35).await;
    cluster.shutdown().await;
}

/// As above, but at the indexes that the state has passed, the log has uncommitted entries from an older
/// leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_entries_that_the_state_has_passed_do_not_reappear() {
    let mut cluster = Cluster::<RocksStates>::start(3, config()).await;
    for number in 0..10 {
        cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    cluster.assert_all_contain(0..10).await;
    let old = cluster.leader().await;
    let others: Vec<u64> = (1..=3).filter(|id| *id != old).collect();
    let common = cluster.group(old).applied().unwrap().index;
    cluster.isolate(old);
    // The isolated leader appends these, and no other node receives them.
    let stale = (100..130).map(|number| command(number, 100)).collect();
    let unanswered = timeout(Duration::from_millis(300), cluster.group(old).propose_many(stale)).await;
    assert!(unanswered.is_err(), "a leader without followers answered");
    cluster.crash(old).await;
    let log = cluster.log_of(old).await;
    let stale = log.read(GROUP, common + 1, common + 100, usize::MAX).unwrap();
    assert_eq!(stale.len(), 30);
    drop(log);

    for number in 10..15 {
        cluster.acknowledge(&others, number, 100).await;
    }
    cluster.net.heal();
    cluster.open(old).await;
    cluster.assert_all_contain(0..15).await;
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    // Simulate that its later log writes were never synced, although its state was flushed.
    let log = cluster.log_of(old).await;
    done(|done| log.truncate_after(GROUP, Some(common), done)).await;
    done(|done| log.append(GROUP, stale, done)).await;
    drop(log);
    for id in 1..=3 {
        cluster.open(id).await;
    }
    cluster.assert_all_contain(0..15).await;
    cluster.acknowledge(&[1, 2, 3], 15, 100).await;
    cluster.assert_all_contain(0..16).await;
    cluster.shutdown().await;
}

/// This happens, for example, if an operator restores the node from an older copy of its data.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reverted_follower_does_not_stop_the_leader() {
    let mut cluster = MemCluster::start(3, config()).await;
    for number in 0..10 {
        cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    cluster.assert_all_contain(0..10).await;
    let leader = cluster.leader().await;
    let reverted = (1..=3).find(|id| *id != leader).unwrap();
    cluster.crash(reverted).await;
    let log = cluster.log_of(reverted).await;
    let last = log.group(GROUP).last.unwrap();
    done(|done| log.truncate_after(GROUP, Some(last - 5), done)).await;
    drop(log);
    cluster.open(reverted).await;
    // The others continue under the same leader.
    let others: Vec<u64> = (1..=3).filter(|id| *id != reverted).collect();
    for number in 10..20 {
        cluster.acknowledge(&others, number, 100).await;
    }
    let term = cluster.group(leader).leadership().term;
    let behind = cluster.group(reverted);
    let late = behind.read_barrier(Duration::from_secs(1)).await;
    assert!(late.is_err(), "the reverted node must not catch up");
    eventually("the leader notices", || {
        !cluster.group(leader).lost_entries().is_empty()
    })
    .await;
    let [(node, entry)] = &cluster.group(leader).lost_entries()[..] else {
        panic!("not exactly one finding")
    };
    assert_eq!(*node, NodeId(reverted));
    for id in 1..=3 {
        assert_eq!(
            cluster.group(id).lacks(entry).await.unwrap(),
            id == reverted,
            "node {id}"
        );
    }
    assert_eq!(cluster.leader_among(&others).await, leader);
    assert_eq!(cluster.group(leader).leadership().term, term);
    cluster.shutdown().await;
}

/// Makes a log call and waits for its completion.
async fn done(call: impl FnOnce(Completion)) {
    let (sender, done) = tokio::sync::oneshot::channel();
    call(Box::new(move |result| sender.send(result).unwrap()));
    within("a log call", done).await.unwrap().unwrap();
}
