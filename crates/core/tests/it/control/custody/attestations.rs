//! Node attestations. The leader proposes them on behalf of other nodes, so each counts only if its node
//! signed it.

use eunoe_core::control::{
    AttestDestroyed, CleanFiles, Command, FilesRow, HOLDS_NONE, LeaseOver, RegisterKeys, Rejection, Reply,
    VaultRolledBack, VerifyEpoch, Word,
};
use eunoe_types::{NodeId, Realm, TimeMs};

use crate::control::group::{BOOT, Group, REALM, ROOT, erasure_id, kid, request, word};
use crate::support::signatures::{UNSIGNED, keys, signed, signed_by};

/// Asserts that the attestation is accepted with its node's signature and rejected with any other.
fn assert_own<W: Word + Copy>(group: &mut Group, word: W, command: fn(W) -> Command<'static>) {
    let before = group.rows.clone();
    let strangers = [
        word.signed(UNSIGNED),
        signed_by(NodeId(9), REALM, word),
        // Signed by the right node, but for another realm.
        signed(Realm([2; 16]), word),
    ];
    for forged in strangers {
        let reply = group.propose(&command(forged));
        assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
        assert_eq!(group.rows, before);
    }
    assert_eq!(group.propose(&command(signed(REALM, word))), Reply::Done);
    assert_ne!(group.rows, before, "the valid attestation had no effect");
}

#[test]
fn no_leader_speaks_for_another_node() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    group.begin(vec![kid(0)], Vec::new());
    group.share(&[1, 2, 3]);
    let found = VerifyEpoch {
        attempt: group.epoch().last_attempt,
        node: NodeId(2),
        digest: group.digest(),
        root_commit: ROOT,
        signature: UNSIGNED,
    };
    assert_own(&mut group, found, Command::VerifyEpoch);
    group.verify(1);
    let digest = group.digest();
    assert_eq!(group.switch_to(digest), Reply::Done);

    assert_own(&mut group, word(2, 1), Command::AttestDestroyed);
    let over = LeaseOver {
        node: NodeId(3),
        boot: BOOT,
        epoch: 1,
        waited_ms: 32_300,
        time: TimeMs(7),
        by: NodeId(1),
        signature: UNSIGNED,
    };
    assert_own(&mut group, over, Command::LeaseOver);
    let back = VaultRolledBack {
        node: NodeId(2),
        boot: BOOT,
        epoch: 0,
        attempt: 1,
        signature: UNSIGNED,
    };
    assert_own(&mut group, back, Command::VaultRolledBack);
    let clean = CleanFiles {
        node: NodeId(2),
        files: FilesRow { clean: 1, settled: 0 },
        time: TimeMs(8),
        signature: UNSIGNED,
    };
    assert_own(&mut group, clean, Command::CleanFiles);
    let retired: AttestDestroyed = word(3, HOLDS_NONE);
    assert_own(&mut group, retired, Command::AttestDestroyed);
}

#[test]
fn a_node_has_one_key_for_life() {
    let mut group = Group::with_subjects(0);
    let own = keys(REALM, NodeId(2));
    // A different key, whose owner signs as if it were the node.
    let others = RegisterKeys {
        node: NodeId(2),
        ..keys(REALM, NodeId(9))
    };
    let others = signed_by(NodeId(9), REALM, others);
    let before = group.rows.clone();
    let reply = group.propose(&Command::RegisterKeys(others));
    assert_eq!(reply, Reply::Rejected(Rejection::OtherKeys));
    let other_cosigner = signed(
        REALM,
        RegisterKeys {
            cosign: [1; 32],
            ..own
        },
    );
    let reply = group.propose(&Command::RegisterKeys(other_cosigner));
    assert_eq!(reply, Reply::Rejected(Rejection::OtherKeys));
    assert_eq!(group.propose(&Command::RegisterKeys(own)), Reply::Done);
    assert_eq!(group.rows, before);
}

#[test]
fn nobody_registers_a_key_that_he_does_not_have() {
    let mut group = Group::with_subjects(0);
    let admitted = Command::AdmitNode {
        time: TimeMs(3),
        node: crate::control::group::node(4),
    };
    assert_eq!(group.propose(&admitted), Reply::Done);
    let before = group.rows.clone();
    for forged in [
        keys(REALM, NodeId(4)).signed(UNSIGNED),
        signed_by(NodeId(9), REALM, keys(REALM, NodeId(4))),
    ] {
        let reply = group.propose(&Command::RegisterKeys(forged));
        assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
    }
    assert_eq!(group.rows, before);
    // No attestation is accepted for a node that has not registered a key.
    group.grant(4);
    let reply = group.propose(&Command::AttestDestroyed(word(4, HOLDS_NONE)));
    assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
}
