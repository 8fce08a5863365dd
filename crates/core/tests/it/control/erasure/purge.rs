//! Purge tracking. An erasure is purged once every admitted node has attested twice that its files hold none
//! of the erased data.

use eunoe_core::control::{self, AttestPurged, Command, PurgeStatusRow, Rejection, Reply, StartIncarnation};
use eunoe_types::{NodeId, TimeMs};

use crate::control::custody::holders::events;
use crate::control::group::{Group, REALM, erasure_id, kid, node, request};
use crate::support::signatures::{UNSIGNED, signed};

const NOW: TimeMs = TimeMs(77);

fn erased() -> Group {
    let mut group = Group::with_subjects(3);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    group.start_rekey(vec![kid(0)], Vec::new());
    group.switch();
    group
}

fn attestation(node: u64, clean: u64, settled: u64) -> AttestPurged {
    let attestation = AttestPurged {
        node: NodeId(node),
        files: PurgeStatusRow { clean, settled },
        time: NOW,
        signature: UNSIGNED,
    };
    signed(REALM, attestation)
}

fn attest_purged(group: &mut Group, node: u64, clean: u64, settled: u64) -> Reply {
    group.propose(&Command::AttestPurged(attestation(node, clean, settled)))
}

/// Gives a node's second attestation for the one erased key.
fn settle(group: &mut Group, round: u64, node: u64) {
    let command = Command::AttestPurgedInRound(round, attestation(node, 1, 1));
    assert_eq!(group.propose(&command), Reply::Done);
}

/// Returns a group at version 7 in which only node 2 has not given its second attestation.
fn waiting_for_node_2() -> Group {
    let mut group = erased();
    assert_eq!(group.propose(&Command::RaiseVersion(7)), Reply::Done);
    for node in 1..=3 {
        assert_eq!(attest_purged(&mut group, node, 1, 0), Reply::Done);
    }
    settle(&mut group, 0, 1);
    settle(&mut group, 0, 3);
    assert_eq!(missing(&group), [2]);
    group
}

fn missing(group: &Group) -> Vec<u64> {
    let row = group.erasure(erasure_id(0));
    let nodes = control::unpurged_nodes(&group.rows, &row).expect("decode");
    nodes.into_iter().map(|node| node.0).collect()
}

#[test]
fn one_attestation_per_node_is_not_enough() {
    let mut group = erased();
    assert_eq!(control::erased_keys(&group.rows, 0, 9).expect("decode"), [kid(0)]);
    assert_eq!(missing(&group), [1, 2, 3]);
    // Node 1 attests both stages together, which is too early: other nodes may still send it their copies.
    assert_eq!(attest_purged(&mut group, 1, 1, 1), Reply::Done);
    attest_purged(&mut group, 2, 1, 0);
    assert_eq!(
        control::files(&group.rows, NodeId(1)).expect("decodes").settled,
        0
    );
    attest_purged(&mut group, 3, 1, 1);
    assert_eq!(missing(&group), [1, 2]);
    attest_purged(&mut group, 1, 1, 1);
    assert_eq!(group.erasure(erasure_id(0)).purged, None);
    let after = |group: &Group, erased_count| {
        control::oldest_unpurged_ms(&group.rows, erased_count, TimeMs(u64::MAX)).expect("decodes")
    };
    let age = |group: &Group| after(group, 0);
    assert!(age(&group) > 0);
    assert_eq!(
        after(&group, 1),
        0,
        "a node that has purged its own files is only waiting for the others"
    );
    attest_purged(&mut group, 2, 0, 1);
    assert_eq!(group.erasure(erasure_id(0)).purged, Some(NOW));
    assert_eq!(missing(&group), [0; 0]);
    assert_eq!(age(&group), 0);
    // The last node's final attestation, and the resulting summary leaf.
    let newest: Vec<String> = events(&group).into_iter().rev().take(2).collect();
    assert_eq!(
        newest[0],
        r#"{"dead":1,"nodes":[1,2,3],"t":"eunoe/files-purged@v1"}"#
    );
    assert!(
        newest[1].starts_with(r#"{"clean":0,"node":2,"settled":1,"sig":""#),
        "{}",
        newest[1]
    );
    let leaves = events(&group);
    let leaves = leaves.iter().filter(|leaf| leaf.contains("eunoe/files-clean@v1"));
    assert_eq!(
        leaves.count(),
        3,
        "an attestation that settles nothing must not append a leaf"
    );
}

#[test]
fn removed_node_does_not_block_a_purge() {
    let mut group = erased();
    for _ in 0..2 {
        attest_purged(&mut group, 1, 1, 1);
        attest_purged(&mut group, 2, 1, 1);
    }
    assert_eq!(missing(&group), [1, 2, 3]);
    group.propose(&Command::RemoveNode(NodeId(3)));
    assert!(!control::purge_is_due(&group.rows).expect("decodes"));
    attest_purged(&mut group, 1, 1, 1);
    assert_eq!(missing(&group), [2]);
    attest_purged(&mut group, 2, 1, 1);
    assert_eq!(group.erasure(erasure_id(0)).purged, Some(NOW));
}

#[test]
fn restored_data_is_purged_only_after_the_new_nodes_attest() {
    let mut group = erased();
    for _ in 0..2 {
        (1..=3).for_each(|node| drop(attest_purged(&mut group, node, 1, 1)));
    }
    let id = erasure_id(0);
    assert_eq!(group.erasure(id).purged, Some(NOW));
    group.propose(&Command::StartIncarnation(StartIncarnation {
        node: node(4),
        keys: [0x4e; 32],
        data: [0xda; 32],
        time: NOW,
        is_behind: false,
    }));
    group.register(4);
    let (purged, last) = control::purged_erasures(&group.rows, None, 9).expect("decodes");
    assert_eq!((&purged[..], last), (&[id][..], Some(id)));
    for _ in 0..2 {
        assert_eq!(group.propose(&Command::ResetPurged(purged.clone())), Reply::Done);
        assert_eq!(group.erasure(id).purged, None);
        assert_eq!(missing(&group), [4]);
    }
    let (purged, _) = control::purged_erasures(&group.rows, None, 9).expect("decodes");
    assert_eq!(purged, []);
    assert!(control::oldest_unpurged_ms(&group.rows, 0, TimeMs(u64::MAX)).expect("decodes") > 0);
    attest_purged(&mut group, 4, 1, 1);
    assert_eq!(group.erasure(id).purged, Some(NOW));
}

#[test]
fn attestation_for_live_keys_or_an_unknown_node_is_rejected() {
    let mut group = erased();
    assert_eq!(
        attest_purged(&mut group, 1, 2, 0),
        Reply::Rejected(Rejection::KeyNotErased)
    );
    assert_eq!(
        attest_purged(&mut group, 9, 1, 0),
        Reply::Rejected(Rejection::NoSuchNode)
    );
}

/// Node 2 installed an unpurged snapshot from node 1, and sent its own to node 3 after node 3 had attested.
#[test]
fn snapshot_passed_on_between_attestations_delays_the_purge() {
    let mut group = waiting_for_node_2();
    assert_eq!(group.propose(&Command::StartPurgeRound(NodeId(2))), Reply::Done);
    settle(&mut group, 1, 2);
    settle(&mut group, 1, 1);
    assert_eq!(missing(&group), [3]);
    // Attestations from before the installation may still be in flight.
    settle(&mut group, 0, 3);
    assert_eq!(attest_purged(&mut group, 3, 1, 1), Reply::Done);
    assert_eq!(missing(&group), [3]);
    assert_eq!(group.erasure(erasure_id(0)).purged, None);
    assert!(!events(&group).iter().any(|leaf| leaf.contains("files-purged")));

    // Node 3 compacts again, and may have passed the files on too.
    assert_eq!(group.propose(&Command::StartPurgeRound(NodeId(3))), Reply::Done);
    assert_eq!(missing(&group), [1, 2, 3]);
    (1..=3).for_each(|node| settle(&mut group, 2, node));
    assert_eq!(group.erasure(erasure_id(0)).purged, Some(NOW));
}

#[test]
fn a_move_discards_attestations_and_a_former_replica_counts_only_after_its_deletion() {
    let mut group = waiting_for_node_2();
    group.propose(&Command::RaiseVersion(15));
    let settle_now =
        |group: &mut Group, node| settle(group, control::purge_round(&group.rows).unwrap(), node);
    assert_eq!(group.create_table(&[1, 2, 3]), Reply::Done);
    settle_now(&mut group, 1);
    assert_eq!(group.place(&[3, 1, 2]), Reply::Done);
    assert_eq!(missing(&group), [2, 3], "only the leader changed");
    group.place(&[1, 2]);
    group.report(control::ReplicaCommand::Moved, 1);
    assert_eq!(missing(&group), [1, 2, 3]);
    (1..=3).for_each(|node| settle_now(&mut group, node));
    assert_eq!(missing(&group), [3]);
    group.report(control::ReplicaCommand::Deleted, 3);
    (1..=3).for_each(|node| settle_now(&mut group, node));
    assert_eq!(group.erasure(erasure_id(0)).purged, Some(NOW));
}

#[test]
fn removing_the_last_node_to_attest_requires_new_attestations() {
    let mut group = waiting_for_node_2();
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(2))), Reply::Done);
    assert!(!control::purge_is_due(&group.rows).expect("decodes"));
    assert_eq!(missing(&group), [1, 3]);
    settle(&mut group, 1, 1);
    settle(&mut group, 1, 3);
    assert_eq!(group.erasure(erasure_id(0)).purged, Some(NOW));
}

#[test]
fn new_round_keeps_complete_purges() {
    let mut group = waiting_for_node_2();
    settle(&mut group, 0, 2);
    assert_eq!(group.propose(&Command::StartPurgeRound(NodeId(1))), Reply::Done);
    assert_eq!(
        control::min_purge_status(&group.rows).expect("decodes").settled,
        1
    );
    assert_eq!(group.erasure(erasure_id(0)).purged, Some(NOW));
}

#[test]
fn rounds_require_version_7_and_an_admitted_node() {
    let mut group = erased();
    for command in [
        Command::StartPurgeRound(NodeId(1)),
        Command::AttestPurgedInRound(0, attestation(1, 1, 0)),
    ] {
        assert_eq!(group.propose(&command), Reply::Rejected(Rejection::WrongVersion));
    }
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(group.propose(&Command::RaiseVersion(7)), Reply::Done);
    let removed = group.propose(&Command::StartPurgeRound(NodeId(3)));
    assert_eq!(removed, Reply::Rejected(Rejection::NoSuchNode));
    assert_eq!(control::purge_round(&group.rows).expect("decodes"), 0);
}
