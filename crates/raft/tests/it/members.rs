//! Membership changes.

use std::collections::BTreeSet;

use eunoe_raft::{CallKind, MembershipError, Removal};
use eunoe_store::{LogEngine as _, LogRecord};
use eunoe_types::{Encoder, NodeId};

use crate::support::{GROUP, MemCluster as Cluster, TIMEOUT, config, eventually, peer};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_members_show_a_change_as_soon_as_it_returns() {
    let cluster = Cluster::start(1, config()).await;
    let group = cluster.group(cluster.leader_among(&[1]).await);
    // A single node leads before its first membership is committed.
    cluster.acknowledge(&[1], 0, 100).await;
    for id in (2..250).map(NodeId) {
        group.add_learner(id, peer(id.0)).await.unwrap();
        assert!(group.leadership().members.nodes.contains_key(&id));
        group.remove(Removal::of(id)).await.unwrap();
        assert!(!group.leadership().members.nodes.contains_key(&id));
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_is_promoted_and_replaces_an_old_voter() {
    let mut cluster = Cluster::start(3, config()).await;
    for number in 0..50 {
        cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    cluster.open(4).await;
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let group = cluster.group(leader);
    assert_eq!(
        group.promote(NodeId(4), TIMEOUT).await,
        Err(MembershipError::NotLearner(NodeId(4)))
    );
    group.add_learner(NodeId(4), peer(4)).await.unwrap();
    assert_eq!(group.add_learner(NodeId(4), peer(4)).await, Ok(()), "again");
    assert_eq!(
        group.add_learner(NodeId(4), peer(5)).await,
        Err(MembershipError::NodeChanged)
    );
    group.promote(NodeId(4), TIMEOUT).await.unwrap();
    cluster.assert_all_contain(0..50).await;

    // Remove one of the original followers, which also removes its vote.
    let removed = 1 + leader % 3;
    group.remove(Removal::of(NodeId(removed))).await.unwrap();
    let voters: BTreeSet<u64> = [1, 2, 3, 4].into_iter().filter(|id| *id != removed).collect();
    let members = group.leadership().members;
    assert_eq!(
        members.voters.iter().map(|id| id.0).collect::<BTreeSet<_>>(),
        voters
    );
    assert!(!members.nodes.contains_key(&NodeId(removed)));
    let remaining: Vec<u64> = voters.iter().copied().collect();
    for id in &remaining {
        eventually("all members know of the removal", || {
            !cluster
                .group(*id)
                .leadership()
                .members
                .nodes
                .contains_key(&NodeId(removed))
        })
        .await;
    }

    // One voter and the removed node are not a majority. The voter requests pre-votes, but not from the
    // removed node.
    let isolated = *remaining.iter().find(|id| **id != leader).unwrap();
    let pre_votes_before = cluster.net.calls(isolated, removed, CallKind::PreVote);
    let majority: Vec<u64> = remaining.iter().copied().filter(|id| *id != isolated).collect();
    cluster.net.isolate(isolated, majority.iter().copied());
    eventually("pre-votes", || {
        majority
            .iter()
            .all(|id| cluster.net.calls(isolated, *id, CallKind::PreVote) >= 3)
    })
    .await;
    assert_eq!(
        cluster.net.calls(isolated, removed, CallKind::PreVote),
        pre_votes_before
    );
    assert!(!cluster.group(isolated).leadership().is_leader);
    // The other two are a majority. They continue without the removed node, which receives nothing more.
    cluster.acknowledge(&majority, 100, 100).await;
    cluster.net.heal();
    assert!(cluster.read(isolated).await.contains(&100));
    assert!(!crate::support::ledger::read(&cluster.group(removed)).contains(&100));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_removes_itself_transfers_leadership() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 100).await;
    let old = cluster.leader().await;
    let leave = Removal::of(NodeId(old));
    let refused = cluster.group(old).remove(leave).await;
    assert_eq!(
        refused,
        Err(MembershipError::NoFailureTolerance),
        "two voters tolerate no failure"
    );
    let allowed = Removal {
        allow_no_spare: true,
        ..leave
    };
    cluster.group(old).remove(allowed).await.unwrap();
    let remaining: Vec<u64> = (1..=3).filter(|id| *id != old).collect();
    eventually("it stops leading", || !cluster.group(old).leadership().is_leader).await;
    cluster.leader_among(&remaining).await;
    cluster.acknowledge(&remaining, 2, 100).await;
    for id in remaining {
        assert_eq!(cluster.read(id).await, [1, 2]);
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_is_initialised_once_and_voter_counts_are_bounded() {
    let cluster = Cluster::start(1, config()).await;
    let members = [(NodeId(1), peer(1))].into();
    let group = cluster.group(1);
    assert_eq!(group.initialize(members).await, Err(MembershipError::Initialized));
    assert_eq!(
        group.remove(Removal::of(NodeId(1))).await,
        Err(MembershipError::Voters(0))
    );
    let eight = (1..=8).map(|id| (NodeId(id), peer(id))).collect();
    assert_eq!(group.initialize(eight).await, Err(MembershipError::Voters(8)));
    cluster.acknowledge(&[1], 1, 100).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unresponsive_voters_do_not_count_in_a_removal_check() {
    let cluster = Cluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let unresponsive = 1 + leader % 3;
    let other = 1 + (leader + 1) % 3;
    cluster.isolate(unresponsive);
    let group = cluster.group(leader);
    let allowed = |id| Removal {
        id: NodeId(id),
        allow_no_spare: true,
    };
    // With `other`, two of three voters respond. Without it, one of two.
    assert_eq!(
        group.may_remove(allowed(other)).await,
        Err(MembershipError::NoMajority)
    );
    assert_eq!(
        group.remove(allowed(other)).await,
        Err(MembershipError::NoMajority)
    );
    assert_eq!(
        group.remove(allowed(leader)).await,
        Err(MembershipError::NoMajority)
    );
    assert_eq!(group.leadership().members.voters.len(), 3, "nothing was changed");
    // The unresponsive voter can be removed, because that does not reduce the failure tolerance.
    group.remove(Removal::of(NodeId(unresponsive))).await.unwrap();
    cluster.acknowledge(&[leader, other], 1, 100).await;
    cluster.net.heal();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_two_concurrent_removals_is_rejected() {
    let cluster = Cluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let group = cluster.group(leader);
    let others: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    // Each removal alone leaves two responsive voters. Together they would leave only the leader, which
    // neither caller requested.
    let [first, second] = others[..] else {
        panic!("three voters")
    };
    let removal = |id| Removal {
        id: NodeId(id),
        allow_no_spare: true,
    };
    let outcomes = tokio::join!(group.remove(removal(first)), group.remove(removal(second)));
    assert_eq!(outcomes, (Ok(()), Err(MembershipError::InProgress)));
    assert_eq!(group.leadership().members.voters.len(), 2);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unresponsive_learner_is_not_promoted_even_if_caught_up() {
    let mut cluster = Cluster::start(1, config()).await;
    cluster.open(2).await;
    let group = cluster.group(1);
    group.add_learner(NodeId(2), peer(2)).await.unwrap();
    cluster.acknowledge(&[1], 1, 100).await;
    cluster.assert_all_contain([1]).await;
    cluster.isolate(2);
    assert_eq!(
        group.promote(NodeId(2), TIMEOUT).await,
        Err(MembershipError::Unresponsive(NodeId(2)))
    );
    cluster.acknowledge(&[1], 2, 100).await;
    cluster.net.heal();
    group.promote(NodeId(2), TIMEOUT).await.unwrap();
    cluster.assert_all_contain([1, 2]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_answers_heartbeats_but_stores_nothing_does_not_count_in_a_removal_check() {
    let cluster = Cluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let stuck = 1 + leader % 3;
    let other = 1 + stuck % 3;
    let group = cluster.group(leader);
    let lag = || {
        let peers = group.status().replication;
        let peer = peers.iter().find(|peer| peer.node == NodeId(stuck));
        peer.map(|peer| peer.lag)
    };
    // An earlier entry that it stores during the check would count as progress.
    eventually("it has caught up", || lag() == Some(0)).await;
    cluster.net.hold_appends(&[stuck]);
    cluster.acknowledge(&[leader], 1, 100).await;
    // The check compares with the leader's metrics, which an ack can overtake.
    eventually("it lacks the entry", || lag() > Some(0)).await;
    let removal = Removal {
        id: NodeId(other),
        allow_no_spare: true,
    };
    assert_eq!(group.may_remove(removal).await, Err(MembershipError::NoMajority));
    cluster.net.hold_appends(&[]);
    cluster.assert_all_contain([1]).await;
    assert_eq!(group.may_remove(removal).await, Ok(()));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_right_after_an_election_waits_for_the_first_commit() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 100).await;
    cluster.assert_all_contain([1]).await;
    let old = cluster.leader().await;
    let new = 1 + old % 3;
    eventually("all have caught up", || {
        let peers = cluster.group(old).status().replication;
        peers.iter().all(|peer| peer.lag == 0)
    })
    .await;
    cluster.net.hold_appends(&[1, 2, 3]);
    cluster
        .group(old)
        .transfer_leader(NodeId(new), TIMEOUT)
        .await
        .unwrap();
    let group = cluster.group(new);
    eventually("the successor leads", || group.leadership().is_leader).await;
    let release = async { cluster.net.hold_appends(&[]) };
    let (added, ()) = tokio::join!(biased; group.add_learner(NodeId(4), peer(4)), release);
    assert_eq!(added, Ok(()));
    cluster.shutdown().await;
}

/// Returns the entry after `last` with which a leader of 0.3.0 starts to remove voter 4 of four.
fn joint_removal(last: &LogRecord) -> LogRecord {
    let index = last.index + 1;
    let mut entry = Encoder::new();
    // The version, the tag of a membership, and the term and node of `last`.
    entry.u8(1).u8(2).fixed(&last.data[2..4]).varint(index);
    entry.fixed(&[2, 4, 1, 2, 3, 4, 3, 1, 2, 3]).varint(4);
    for id in 1..=4 {
        entry
            .varint(id)
            .text(&peer(id).address)
            .fixed(&peer(id).spki_sha256);
    }
    LogRecord {
        index,
        data: entry.finish().into(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_next_leader_completes_an_interrupted_change_of_voters() {
    let mut cluster = Cluster::start(4, config()).await;
    cluster.acknowledge(&[1, 2, 3, 4], 1, 100).await;
    cluster.assert_all_contain([1]).await;
    for id in 1..=4 {
        cluster.crash(id).await;
    }
    let remaining = [1, 2, 3];
    for id in remaining {
        let log = cluster.log_of(id).await;
        let last = log.group(GROUP).last.unwrap();
        let last = log.read(GROUP, last, last + 1, 0).unwrap().remove(0);
        let (done, appended) = tokio::sync::oneshot::channel();
        log.append(
            GROUP,
            vec![joint_removal(&last)],
            Box::new(move |result| drop(done.send(result))),
        );
        appended.await.unwrap().unwrap();
        drop(log);
        cluster.open(id).await;
    }
    // Another change would add a third set of voters.
    let leader = cluster.group(cluster.leader().await);
    let another = Removal {
        id: NodeId(3),
        allow_no_spare: true,
    };
    assert_eq!(leader.remove(another).await, Err(MembershipError::InProgress));

    for id in remaining {
        eventually("the change is complete", || {
            let members = cluster.group(id).leadership().members;
            !members.is_changing()
                && members.voters == remaining.map(NodeId)
                && members.learners().count() == 0
        })
        .await;
    }
    cluster.acknowledge(&remaining, 2, 100).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_former_voter_stays_a_learner_when_a_swap_is_interrupted() {
    let mut cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 100).await;
    cluster.open(4).await;
    let old = cluster.leader_among(&[1, 2, 3]).await;
    let group = cluster.group(old);
    group.add_learner(NodeId(4), peer(4)).await.unwrap();
    cluster.assert_all_contain([1]).await;
    let remaining: Vec<u64> = (1..=4).filter(|id| *id != old).collect();
    cluster.net.hold_appends(&remaining[1..]);
    let swapping = tokio::spawn(async move { group.swap_voter(NodeId(old), NodeId(4), TIMEOUT).await });
    let members = || cluster.group(remaining[0]).leadership().members;
    eventually("the change starts", || members().is_changing()).await;
    cluster.isolate(old);
    cluster.net.hold_appends(&[]);
    eventually("the change is complete", || !members().is_changing()).await;
    assert_eq!(Vec::from_iter(members().learners()), [NodeId(old)]);
    swapping.abort();
    cluster.net.heal();
    cluster.shutdown().await;
}
