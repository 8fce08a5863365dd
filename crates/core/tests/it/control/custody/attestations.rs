//! Node attestations. The leader proposes them on behalf of other nodes, so each counts only if its node
//! signed it.

use eunoe_core::control::{
    AttestDestroyed, AttestPurged, Command, HOLDS_NONE, LeaseExpired, NodeAttestation, PurgeStatusRow,
    RegisterKeys, Rejection, Reply, VaultRolledBack, VerifyEpoch,
};
use eunoe_types::{NodeId, Realm, TimeMs};

use crate::control::group::{BOOT, Group, REALM, ROOT, destruction_attestation, erasure_id, kid, request};
use crate::support::signatures::{UNSIGNED, keys, signed, signed_by};

/// Asserts that the attestation is accepted with its node's signature and rejected with any other.
fn assert_requires_own_signature<W: NodeAttestation + Copy>(
    group: &mut Group,
    attestation: W,
    command: fn(W) -> Command<'static>,
) {
    let before = group.rows.clone();
    let forgeries = [
        attestation.signed(UNSIGNED),
        signed_by(NodeId(9), REALM, attestation),
        // Signed by the right node, but for another realm.
        signed(Realm([2; 16]), attestation),
    ];
    for forged in forgeries {
        let reply = group.propose(&command(forged));
        assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
        assert_eq!(group.rows, before);
    }
    assert_eq!(group.propose(&command(signed(REALM, attestation))), Reply::Done);
    assert_ne!(group.rows, before, "the valid attestation had no effect");
}

#[test]
fn leader_cannot_forge_an_attestation_of_another_node() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    group.start_rekey(vec![kid(0)], Vec::new());
    group.share(&[1, 2, 3]);
    let verification = VerifyEpoch {
        attempt: group.epoch().last_attempt,
        node: NodeId(2),
        digest: group.digest(),
        root_commit: ROOT,
        signature: UNSIGNED,
    };
    assert_requires_own_signature(&mut group, verification, Command::VerifyEpoch);
    group.verify(1);
    let digest = group.digest();
    assert_eq!(group.switch_to(digest), Reply::Done);

    assert_requires_own_signature(
        &mut group,
        destruction_attestation(2, 1),
        Command::AttestDestroyed,
    );
    let lease_expired = LeaseExpired {
        node: NodeId(3),
        boot: BOOT,
        epoch: 1,
        waited_ms: 32_300,
        time: TimeMs(7),
        by: NodeId(1),
        signature: UNSIGNED,
    };
    assert_requires_own_signature(&mut group, lease_expired, Command::LeaseExpired);
    let rolled_back = VaultRolledBack {
        node: NodeId(2),
        boot: BOOT,
        epoch: 0,
        attempt: 1,
        signature: UNSIGNED,
    };
    assert_requires_own_signature(&mut group, rolled_back, Command::VaultRolledBack);
    let purged = AttestPurged {
        node: NodeId(2),
        files: PurgeStatusRow { clean: 1, settled: 0 },
        time: TimeMs(8),
        signature: UNSIGNED,
    };
    assert_requires_own_signature(&mut group, purged, Command::AttestPurged);
    let retired: AttestDestroyed = destruction_attestation(3, HOLDS_NONE);
    assert_requires_own_signature(&mut group, retired, Command::AttestDestroyed);
}

#[test]
fn registered_node_keys_cannot_be_replaced() {
    let mut group = Group::with_subjects(0);
    let own = keys(REALM, NodeId(2));
    // A different key, whose owner signs as if it were the node.
    let impostor = RegisterKeys {
        node: NodeId(2),
        ..keys(REALM, NodeId(9))
    };
    let impostor = signed_by(NodeId(9), REALM, impostor);
    let before = group.rows.clone();
    let reply = group.propose(&Command::RegisterKeys(impostor));
    assert_eq!(reply, Reply::Rejected(Rejection::KeyMismatch));
    let other_cosigner = signed(
        REALM,
        RegisterKeys {
            cosign: [1; 32],
            ..own
        },
    );
    let reply = group.propose(&Command::RegisterKeys(other_cosigner));
    assert_eq!(reply, Reply::Rejected(Rejection::KeyMismatch));
    assert_eq!(group.propose(&Command::RegisterKeys(own)), Reply::Done);
    assert_eq!(group.rows, before);
}

#[test]
fn registering_a_key_requires_proof_of_possession() {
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
    let reply = group.propose(&Command::AttestDestroyed(destruction_attestation(4, HOLDS_NONE)));
    assert_eq!(reply, Reply::Rejected(Rejection::NotSigned));
}
