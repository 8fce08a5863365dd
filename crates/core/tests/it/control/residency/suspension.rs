//! A suspended node remains a member, but receives no root and no share.

use std::assert_matches;

use eunoe_core::control::{self, Command, Readmit, Rejection, Reply, Suspend, SuspensionReason};
use eunoe_types::{NodeId, TimeMs};

use crate::control::group::{GENESIS_TIME, Group, among, kid, request};

const EVIDENCE: [u8; 32] = [0xe5; 32];

pub(crate) fn suspend(group: &mut Group, node: u64) -> Reply {
    group.propose(&Command::Suspend(Suspend {
        node: NodeId(node),
        reason: SuspensionReason::Moved,
        evidence: EVIDENCE,
        time: GENESIS_TIME,
    }))
}

pub(crate) fn readmit(group: &mut Group, node: u64, time: TimeMs) -> Reply {
    group.propose(&Command::Readmit(Readmit {
        node: NodeId(node),
        evidence: EVIDENCE,
        time,
    }))
}

fn suspended(group: &Group) -> Vec<u64> {
    let nodes = control::suspended(&group.rows).expect("decodes");
    nodes.into_iter().map(|node| node.0).collect()
}

fn leaves(group: &Group) -> u64 {
    control::event_count(&group.rows).expect("decodes")
}

#[test]
fn a_suspended_node_is_given_no_root_and_no_share_until_it_is_admitted_again() {
    let mut group = Group::with_subjects(0);
    assert_eq!(group.grant(3), Reply::Done);
    assert_eq!(suspend(&mut group, 3), Reply::Done);
    assert_eq!(suspended(&group), [3]);
    assert!(control::is_admitted(&group.rows, NodeId(3)).expect("decodes"));

    let refused = Reply::Rejected(Rejection::NoSuchNode);
    assert_eq!(group.grant(3), refused);
    assert_eq!(group.start_rekey_for(1..=3, Vec::new(), Vec::new()), refused);
    assert_eq!(
        group.start_rekey_for(1..=2, Vec::new(), Vec::new()),
        Reply::Done,
        "the next re-key proceeds without the suspended node"
    );
    group.switch();

    assert_eq!(readmit(&mut group, 3, GENESIS_TIME), Reply::Done);
    assert_eq!(suspended(&group), Vec::<u64>::new());
    assert_eq!(group.grant(3), Reply::Done);
    assert_eq!(group.start_rekey_for(1..=3, Vec::new(), Vec::new()), Reply::Done);
}

#[test]
fn share_of_a_node_suspended_during_an_attempt_does_not_count() {
    let mut group = Group::with_subjects(0);
    assert_eq!(
        group.start_rekey_with(among(1..=3), Vec::new(), Vec::new()),
        Reply::Done
    );
    assert_eq!(group.share(&[1, 3]), Reply::Done);
    for node in 1..=2 {
        assert_eq!(group.verify(node), Reply::Done);
    }
    assert_eq!(suspend(&mut group, 3), Reply::Done);
    let digest = group.digest();
    let reply = group.switch_to(digest);
    assert_eq!(reply, Reply::Rejected(Rejection::TooFewHolders));
}

#[test]
fn suspend_and_readmit_are_idempotent() {
    let mut group = Group::with_subjects(0);
    assert_eq!(readmit(&mut group, 3, GENESIS_TIME), Reply::Done);
    let before = leaves(&group);
    assert_eq!(suspend(&mut group, 3), Reply::Done);
    assert_eq!(suspend(&mut group, 3), Reply::Done);
    assert_eq!(leaves(&group), before + 1);
    let row = control::suspension(&group.rows, NodeId(3)).expect("decodes");
    assert_eq!(row.map(|row| row.reason), Some(SuspensionReason::Moved));
    assert_eq!(readmit(&mut group, 3, GENESIS_TIME), Reply::Done);
    assert_eq!(readmit(&mut group, 3, GENESIS_TIME), Reply::Done);
    assert_eq!(leaves(&group), before + 2);
}

#[test]
fn erasure_requests_survive_the_suspension_of_all_nodes() {
    let mut group = Group::with_subjects(1);
    for node in 1..=3 {
        assert_eq!(suspend(&mut group, node), Reply::Done);
    }
    // Erasure requests are still recorded, although no node can carry them out.
    let erasure = crate::control::group::erasure_id(0);
    assert_matches!(
        group.propose(&request(erasure, kid(0), 1, false)),
        Reply::Erasure { created: true, .. }
    );
    assert_eq!(
        group.start_rekey(vec![kid(0)], Vec::new()),
        Reply::Rejected(Rejection::NoSuchNode)
    );
    for node in 1..=3 {
        assert_eq!(readmit(&mut group, node, GENESIS_TIME), Reply::Done);
    }
    assert_eq!(group.start_rekey(vec![kid(0)], Vec::new()), Reply::Done);
}

#[test]
fn non_member_cannot_be_suspended_or_readmitted() {
    let mut group = Group::with_subjects(0);
    let refused = Reply::Rejected(Rejection::NoSuchNode);
    assert_eq!(suspend(&mut group, 9), refused);
    assert_eq!(readmit(&mut group, 9, GENESIS_TIME), refused);
    assert_eq!(suspend(&mut group, 3), Reply::Done);
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(suspended(&group), Vec::<u64>::new());
    assert_eq!(readmit(&mut group, 3, GENESIS_TIME), refused);
}
