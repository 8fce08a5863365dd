//! Admission approval. From cluster version 4, a node is admitted only if a majority of the other nodes
//! approve its certificate.

use eunoe_core::control::{self, Command, NodeApproval, NodeAttestation, Rejection, Reply};
use eunoe_types::{NodeId, TimeMs};

use crate::control::group::{GENESIS_TIME, Group, REALM, node};
use crate::control::residency::suspension::{readmit, suspend};
use crate::support::signatures::{UNSIGNED, signed, signed_by};

const DAY: u64 = 24 * 3_600_000;
const NOT_APPROVED: Reply = Reply::Rejected(Rejection::NotApproved);

fn group_at_version_4() -> Group {
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(4)), Reply::Done);
    group
}

/// Returns an unsigned approval of a new node's certificate.
pub(super) fn approval_by(approver: u64, new: u64) -> NodeApproval {
    let new = node(new);
    NodeApproval {
        node: NodeId(approver),
        candidate: new.id,
        certificate: [0xce; 32],
        spki_sha256: new.spki_sha256,
        site: new.site,
        time: GENESIS_TIME,
        signature: UNSIGNED,
    }
}

pub(super) fn submit(group: &mut Group, approval: NodeApproval) -> Reply {
    group.propose(&Command::ApproveNode(signed(REALM, approval)))
}

/// Makes each of `approvers` approve a new node.
fn approve(group: &mut Group, approvers: &[u64], new: u64) {
    for approver in approvers {
        assert_eq!(
            submit(group, approval_by(*approver, new)),
            Reply::Done,
            "node {approver}"
        );
    }
}

fn admit(group: &mut Group, new: u64) -> Reply {
    let time = GENESIS_TIME;
    let node = node(new);
    group.propose(&Command::AdmitNode { time, node })
}

fn leaf_count(group: &Group) -> u64 {
    control::event_count(&group.rows).expect("decodes")
}

fn last_leaf(group: &Group) -> String {
    let leaf = control::event(&group.rows, leaf_count(group) - 1).expect("reads");
    String::from_utf8(leaf.expect("the leaf exists")).expect("ASCII")
}

#[test]
fn node_is_admitted_if_a_majority_approves() {
    let mut group = group_at_version_4();
    for approvers in [vec![], vec![1], vec![1]] {
        approve(&mut group, &approvers, 4);
        let before = group.rows.clone();
        assert_eq!(admit(&mut group, 4), NOT_APPROVED);
        assert_eq!(group.rows, before);
    }
    approve(&mut group, &[3], 4);
    assert_eq!(admit(&mut group, 4), Reply::Done);
    assert!(last_leaf(&group).starts_with(r#"{"judges":3,"node":4,"site""#));

    // Neither a retry after a lost reply nor the readmission of a leaving node needs new approvals.
    assert_eq!(admit(&mut group, 4), Reply::Done);
    assert_eq!(group.propose(&Command::MarkLeaving(NodeId(4))), Reply::Done);
    assert_eq!(admit(&mut group, 4), Reply::Done);
    let again = submit(&mut group, approval_by(1, 4));
    assert_eq!(again, Reply::Rejected(Rejection::NodeIdUsed));
    // With four members, three approvals are required.
    approve(&mut group, &[1, 2], 5);
    assert_eq!(admit(&mut group, 5), NOT_APPROVED);
    approve(&mut group, &[3], 5);
    assert_eq!(admit(&mut group, 5), Reply::Done);
}

#[test]
fn approval_is_valid_for_one_key_at_one_site_for_a_day() {
    let wrong: [fn(&mut NodeApproval); 4] = [
        |approval| approval.spki_sha256 = [9; 32],
        |approval| approval.site = "de/fra/fra2".to_owned(),
        |approval| approval.time = TimeMs(GENESIS_TIME.0 - DAY - 1),
        // A clock that is far ahead cannot produce an approval that stays valid indefinitely.
        |approval| approval.time = TimeMs(GENESIS_TIME.0 + DAY + 1),
    ];
    for change in wrong {
        let mut group = group_at_version_4();
        approve(&mut group, &[1], 4);
        let mut approval = approval_by(2, 4);
        change(&mut approval);
        assert_eq!(submit(&mut group, approval), Reply::Done);
        assert_eq!(admit(&mut group, 4), NOT_APPROVED);
        // A node's latest approval is the one that counts.
        approve(&mut group, &[2], 4);
        assert_eq!(admit(&mut group, 4), Reply::Done);
    }
    let mut group = group_at_version_4();
    let disallowed = NodeApproval {
        site: "us/iad/iad1".to_owned(),
        ..approval_by(1, 4)
    };
    let reply = submit(&mut group, disallowed);
    assert_eq!(reply, Reply::Rejected(Rejection::SiteNotAllowed));
}

#[test]
fn suspended_node_counts_as_a_member_but_cannot_approve() {
    let mut group = group_at_version_4();
    approve(&mut group, &[1, 2], 4);
    assert_eq!(suspend(&mut group, 2), Reply::Done);
    assert_eq!(admit(&mut group, 4), NOT_APPROVED);
    let refused = submit(&mut group, approval_by(2, 4));
    assert_eq!(refused, Reply::Rejected(Rejection::NoSuchNode));
    assert_eq!(readmit(&mut group, 2, GENESIS_TIME), Reply::Done);
    assert_eq!(
        admit(&mut group, 4),
        NOT_APPROVED,
        "suspension discards the node's earlier approval"
    );
    approve(&mut group, &[2], 4);
    assert_eq!(admit(&mut group, 4), Reply::Done);
}

#[test]
fn removed_node_cannot_approve() {
    let mut group = group_at_version_4();
    approve(&mut group, &[1, 2], 4);
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(2))), Reply::Done);
    assert_eq!(admit(&mut group, 4), NOT_APPROVED);
    let refused = submit(&mut group, approval_by(2, 4));
    assert_eq!(refused, Reply::Rejected(Rejection::NoSuchNode));
    approve(&mut group, &[3], 4);
    assert_eq!(admit(&mut group, 4), Reply::Done);
}

#[test]
fn recovery_holders_need_approval_and_cannot_approve() {
    let mut group = group_at_version_4();
    let recovery = Command::AdmitRecovery {
        time: GENESIS_TIME,
        node: node(4),
    };
    assert_eq!(group.propose(&recovery), NOT_APPROVED);
    approve(&mut group, &[1, 2], 4);
    assert_eq!(group.propose(&recovery), Reply::Done);
    group.register(4);
    let refused = submit(&mut group, approval_by(4, 5));
    assert_eq!(refused, Reply::Rejected(Rejection::NoSuchNode));
    // The majority is two of three: the recovery holder does not count as a fourth member.
    approve(&mut group, &[1, 2], 5);
    assert_eq!(admit(&mut group, 5), Reply::Done);
}

#[test]
fn leader_cannot_forge_an_approval() {
    let mut group = group_at_version_4();
    approve(&mut group, &[1], 4);
    let before = group.rows.clone();
    for forged in [approval_by(2, 4), signed_by(NodeId(1), REALM, approval_by(2, 4))] {
        let reply = group.propose(&Command::ApproveNode(forged));
        assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
    }
    assert_eq!(group.rows, before);
}

#[test]
fn repeated_approval_is_ignored_for_half_a_day() {
    let mut group = group_at_version_4();
    approve(&mut group, &[1], 4);
    let before = group.rows.clone();
    let later = |ms| NodeApproval {
        // A renewed certificate for the same key.
        certificate: [0xcf; 32],
        time: TimeMs(GENESIS_TIME.0 + ms),
        ..approval_by(1, 4)
    };
    assert_eq!(submit(&mut group, later(DAY / 2)), Reply::Done);
    assert_eq!(group.rows, before);
    let renewed = signed(REALM, later(DAY / 2 + 1));
    let leaf = renewed.leaf(Some(renewed.signature()));
    assert_eq!(submit(&mut group, renewed), Reply::Done);
    assert_eq!(last_leaf(&group).into_bytes(), leaf);
}

#[test]
fn node_has_approvals_for_at_most_sixteen_candidates() {
    let mut group = group_at_version_4();
    let new = 10..=26;
    for (after, new) in (0..).zip(new.clone()) {
        for approver in [1, 2] {
            let approval = NodeApproval {
                time: TimeMs(GENESIS_TIME.0 + after),
                ..approval_by(approver, new)
            };
            assert_eq!(submit(&mut group, approval), Reply::Done);
        }
    }
    // The approvals of the last candidate evicted those of the first.
    assert_eq!(admit(&mut group, *new.start()), NOT_APPROVED);
    assert_eq!(admit(&mut group, new.start() + 1), Reply::Done);
}

#[test]
fn no_approval_is_required_before_version_4() {
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(3)), Reply::Done);
    let early = submit(&mut group, approval_by(1, 4));
    assert_eq!(early, Reply::Rejected(Rejection::WrongVersion));
    assert_eq!(control::approvers(&group.rows, NodeId(4)).expect("reads"), None);
    assert_eq!(admit(&mut group, 4), Reply::Done);
    assert!(last_leaf(&group).starts_with(r#"{"node":4,"#));

    assert_eq!(group.propose(&Command::RaiseVersion(4)), Reply::Done);
    let approvers = |new| control::approvers(&group.rows, NodeId(new)).expect("reads");
    assert_eq!(approvers(5), Some((1..=4).map(NodeId).collect()));
    assert_eq!(approvers(4), None, "node 4 is already a member");
}
