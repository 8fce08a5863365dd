//! Membership changes.

use std::collections::BTreeSet;

use eunoe_raft::{CallKind, MembershipError, Removal};
use eunoe_types::NodeId;

use crate::support::{MemCluster as Cluster, PATIENCE, config, eventually, peer};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_node_learns_votes_and_replaces_an_old_one() {
    let mut cluster = Cluster::start(3, config()).await;
    for number in 0..50 {
        cluster.acknowledge(&[1, 2, 3], number, 100).await;
    }
    cluster.open(4).await;
    let leader = cluster.leader_among(&[1, 2, 3]).await;
    let group = cluster.group(leader);
    assert_eq!(
        group.promote(NodeId(4), PATIENCE).await,
        Err(MembershipError::NotLearner(NodeId(4)))
    );
    group.add_learner(NodeId(4), peer(4)).await.unwrap();
    assert_eq!(group.add_learner(NodeId(4), peer(4)).await, Ok(()), "again");
    assert_eq!(
        group.add_learner(NodeId(4), peer(5)).await,
        Err(MembershipError::NodeChanged)
    );
    group.promote(NodeId(4), PATIENCE).await.unwrap();
    cluster.all_show(0..50).await;

    // Remove one of the original followers, which also removes its vote.
    let gone = 1 + leader % 3;
    group.remove(Removal::of(NodeId(gone))).await.unwrap();
    let voters: BTreeSet<u64> = [1, 2, 3, 4].into_iter().filter(|id| *id != gone).collect();
    let members = group.leadership().members;
    assert_eq!(
        members.voters.iter().map(|id| id.0).collect::<BTreeSet<_>>(),
        voters
    );
    assert!(!members.nodes.contains_key(&NodeId(gone)));
    let left: Vec<u64> = voters.iter().copied().collect();
    for id in &left {
        eventually("all members know of the removal", || {
            !cluster
                .group(*id)
                .leadership()
                .members
                .nodes
                .contains_key(&NodeId(gone))
        })
        .await;
    }

    // One voter and the removed node are not a majority. The voter requests pre-votes, but not from the
    // removed node.
    let alone = *left.iter().find(|id| **id != leader).unwrap();
    let asked_before = cluster.net.calls(alone, gone, CallKind::PreVote);
    let silent: Vec<u64> = left.iter().copied().filter(|id| *id != alone).collect();
    cluster.net.isolate(alone, silent.iter().copied());
    eventually("pre-votes", || {
        silent
            .iter()
            .all(|id| cluster.net.calls(alone, *id, CallKind::PreVote) >= 3)
    })
    .await;
    assert_eq!(cluster.net.calls(alone, gone, CallKind::PreVote), asked_before);
    assert!(!cluster.group(alone).leadership().is_leader);
    // The other two are a majority. They continue without the removed node, which receives nothing more.
    cluster.acknowledge(&silent, 100, 100).await;
    cluster.net.heal();
    assert!(cluster.read(alone).await.contains(&100));
    assert!(!crate::support::ledger::read(&cluster.group(gone)).contains(&100));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_removes_itself_hands_over() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 100).await;
    let old = cluster.leader().await;
    let leave = Removal::of(NodeId(old));
    let refused = cluster.group(old).remove(leave).await;
    assert_eq!(
        refused,
        Err(MembershipError::NoSpare),
        "two voters tolerate no failure"
    );
    let allowed = Removal {
        allow_no_spare: true,
        ..leave
    };
    cluster.group(old).remove(allowed).await.unwrap();
    let left: Vec<u64> = (1..=3).filter(|id| *id != old).collect();
    eventually("it stops leading", || !cluster.group(old).leadership().is_leader).await;
    cluster.leader_among(&left).await;
    cluster.acknowledge(&left, 2, 100).await;
    for id in left {
        assert_eq!(cluster.read(id).await, [1, 2]);
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_group_has_members_once_and_never_none() {
    let cluster = Cluster::start(1, config()).await;
    let members = [(NodeId(1), peer(1))].into();
    let group = cluster.group(1);
    assert_eq!(group.initialize(members).await, Err(MembershipError::Initialized));
    assert_eq!(
        group.remove(Removal::of(NodeId(1))).await,
        Err(MembershipError::Voters(0))
    );
    assert_eq!(
        group.change_voters([].into()).await,
        Err(MembershipError::Voters(0))
    );
    let eight = (1..=8).map(NodeId).collect();
    assert_eq!(group.change_voters(eight).await, Err(MembershipError::Voters(8)));
    cluster.acknowledge(&[1], 1, 100).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_that_do_not_answer_do_not_count_when_one_is_to_go() {
    let cluster = Cluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let (silent, other) = (1 + leader % 3, 1 + (leader + 1) % 3);
    cluster.isolate(silent);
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
    group.remove(Removal::of(NodeId(silent))).await.unwrap();
    cluster.acknowledge(&[leader, other], 1, 100).await;
    cluster.net.heal();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_removals_at_once_that_leave_no_majority_together_one_is_refused() {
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
async fn a_learner_that_does_not_answer_is_no_voter_although_it_has_the_whole_log() {
    let mut cluster = Cluster::start(1, config()).await;
    cluster.open(2).await;
    let group = cluster.group(1);
    group.add_learner(NodeId(2), peer(2)).await.unwrap();
    cluster.acknowledge(&[1], 1, 100).await;
    cluster.all_show([1]).await;
    cluster.isolate(2);
    assert_eq!(
        group.promote(NodeId(2), PATIENCE).await,
        Err(MembershipError::Silent(NodeId(2)))
    );
    cluster.acknowledge(&[1], 2, 100).await;
    cluster.net.heal();
    group.promote(NodeId(2), PATIENCE).await.unwrap();
    cluster.all_show([1, 2]).await;
    cluster.shutdown().await;
}
