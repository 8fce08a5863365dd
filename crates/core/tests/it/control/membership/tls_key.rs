//! A member changes its TLS key: a majority approves the new one, and its first use retires the old one.

use eunoe_core::control::{self, Command, KeyChange, KeyCommand, NodeApproval, Rejection, Reply};
use eunoe_types::NodeId;

use super::approval::{approval_by, submit};
use crate::control::group::{GENESIS_TIME, Group};

const NODE: NodeId = NodeId(2);
const NOT_APPROVED: Reply = Reply::Rejected(Rejection::NotApproved);

fn group_at(version: u32) -> Group {
    let mut group = Group::bootstrapped();
    assert_eq!(group.propose(&Command::RaiseVersion(version)), Reply::Done);
    group
}

fn approval(approver: u64, key: u8) -> NodeApproval {
    NodeApproval {
        spki_sha256: [key; 32],
        ..approval_by(approver, NODE.0)
    }
}

fn step(group: &mut Group, kind: fn(KeyChange) -> KeyCommand, key: u8) -> Reply {
    group.propose(&Command::TlsKey(kind(KeyChange {
        node: NODE,
        spki_sha256: [key; 32],
        time: GENESIS_TIME,
    })))
}

fn announce_approved(group: &mut Group, key: u8) {
    for approver in [1, 3] {
        assert_eq!(submit(group, approval(approver, key)), Reply::Done);
    }
    assert_eq!(step(group, KeyCommand::Announce, key), Reply::Done);
}

/// The first bytes of the node's current and pending key.
fn keys(group: &Group) -> (u8, Option<u8>) {
    let row = control::node(&group.rows, NODE).expect("decodes");
    let pending = control::pending_tls_key(&group.rows, NODE).expect("decodes");
    (
        row.expect("the node exists").spki_sha256[0],
        pending.map(|key| key[0]),
    )
}

/// Asserts that a step has this reply and changes nothing.
fn assert_no_effect(group: &mut Group, kind: fn(KeyChange) -> KeyCommand, key: u8, reply: Reply) {
    let before = group.rows.clone();
    assert_eq!(step(group, kind, key), reply);
    assert_eq!(group.rows, before);
}

#[test]
fn a_key_needs_a_majority_and_each_step_can_be_repeated() {
    let mut group = group_at(7);
    assert_eq!(submit(&mut group, approval(2, 20)), Reply::Done);
    assert_eq!(submit(&mut group, approval(3, 21)), Reply::Done);
    assert_no_effect(&mut group, KeyCommand::Announce, 20, NOT_APPROVED);
    assert_no_effect(&mut group, KeyCommand::Adopt, 20, NOT_APPROVED);
    announce_approved(&mut group, 20);
    assert_eq!(keys(&group), (2, Some(20)));
    assert_no_effect(&mut group, KeyCommand::Announce, 20, Reply::Done);
    assert_eq!(step(&mut group, KeyCommand::Adopt, 20), Reply::Done);
    assert_eq!(keys(&group), (20, None));
    assert_no_effect(&mut group, KeyCommand::Announce, 20, Reply::Done);
    assert_no_effect(&mut group, KeyCommand::Adopt, 20, Reply::Done);
}

#[test]
fn an_unused_key_is_replaced_by_the_next() {
    let mut group = group_at(7);
    announce_approved(&mut group, 20);
    announce_approved(&mut group, 21);
    assert_eq!(keys(&group), (2, Some(21)));
    assert_no_effect(&mut group, KeyCommand::Adopt, 20, NOT_APPROVED);
    assert_no_effect(&mut group, KeyCommand::Announce, 20, NOT_APPROVED);
}

#[test]
fn a_retired_key_another_nodes_key_and_another_site_are_not_approved() {
    let mut group = group_at(7);
    announce_approved(&mut group, 20);
    assert!(!control::has_retired_tls_key(&group.rows).unwrap());
    assert_eq!(step(&mut group, KeyCommand::Adopt, 20), Reply::Done);
    assert!(control::has_retired_tls_key(&group.rows).unwrap());
    assert!(control::is_retired_tls_key(&group.rows, &[2; 32]).unwrap());
    let moved = NodeApproval {
        site: "de/fra/fra2".to_owned(),
        ..approval(1, 21)
    };
    for refused in [approval(1, 2), approval(1, 3), moved] {
        assert_eq!(
            submit(&mut group, refused),
            Reply::Rejected(Rejection::NodeIdUsed)
        );
    }
}

#[test]
fn a_key_changes_only_for_a_member_and_from_version_7() {
    let mut group = group_at(4);
    assert_eq!(
        submit(&mut group, approval(1, 20)),
        Reply::Rejected(Rejection::NodeIdUsed)
    );
    assert_no_effect(
        &mut group,
        KeyCommand::Announce,
        20,
        Reply::Rejected(Rejection::WrongVersion),
    );

    let mut group = group_at(7);
    announce_approved(&mut group, 20);
    assert_eq!(group.propose(&Command::RemoveNode(NODE)), Reply::Done);
    assert_no_effect(
        &mut group,
        KeyCommand::Adopt,
        20,
        Reply::Rejected(Rejection::NoSuchNode),
    );
}
