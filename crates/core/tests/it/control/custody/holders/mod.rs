//! Which nodes count as holders of a root, and the effect of their attestations.

mod removal;

use eunoe_core::control::{
    self, Command, ErasureState, HOLDS_NONE, KeyOutcome, Rejection, Reply, VaultRolledBack,
};
use eunoe_evidence::Grade;
use eunoe_types::{Kid, NodeId, TimeMs, limits};

use crate::control::group::{BOOT, Group, REALM, TENANT, erasure_id, kid, request};
use crate::support::signatures::{UNSIGNED, signed};

pub(super) fn is_destroyed(group: &Group, subject: u32) -> bool {
    let state = group.erasure(erasure_id(subject)).state;
    matches!(state, ErasureState::Destroyed { .. })
}

/// Returns whether the destruction is covered for every node, by its attestation or by decommissioning
/// evidence.
fn is_full(group: &Group, subject: u32) -> bool {
    let state = group.erasure(erasure_id(subject)).state;
    matches!(state, ErasureState::Destroyed { full: Some(_), .. })
}

/// Returns the grade of an erasure's destruction, if it is destroyed.
fn grade(group: &Group, subject: u32) -> Option<Grade> {
    let state = group.erasure(erasure_id(subject)).state;
    let ErasureState::Destroyed { grade, .. } = state else {
        return None;
    };
    Some(grade)
}

/// Returns the leaves of the transparency log.
pub(crate) fn events(group: &Group) -> Vec<String> {
    let count = control::event_count(&group.rows).expect("reads");
    let event = |index| {
        control::event(&group.rows, index)
            .expect("reads")
            .expect("the leaf exists")
    };
    (0..count)
        .map(|index| String::from_utf8(event(index)).expect("ASCII"))
        .collect()
}

/// Makes every node except `but` attest that it holds no root other than the current one.
pub(super) fn attest_all_but(group: &mut Group, nodes: std::ops::RangeInclusive<u64>, but: u64) {
    let epoch = group.epoch().epoch;
    for node in nodes.filter(|node| *node != but) {
        assert_eq!(group.attest(node, epoch), Reply::Done);
    }
}

#[test]
fn node_granted_the_root_during_an_attempt_counts_as_a_holder() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    group.admit(4);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(
        group.start_rekey_for(1..=4, vec![kid(0)], Vec::new()),
        Reply::Done
    );
    assert_eq!(group.grant(4), Reply::Done);
    group.switch();
    attest_all_but(&mut group, 1..=4, 4);
    assert_eq!(group.missing(erasure_id(0)), [NodeId(4)]);
    attest_all_but(&mut group, 4..=4, 0);
    assert!(is_destroyed(&group, 0));
}

#[test]
fn root_of_an_aborted_attempt_counts_until_its_holder_attests() {
    let mut group = Group::with_subjects(2);
    group.grant_all();
    group.admit(4);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    // The fourth node's disk stores a root that can unwrap the second subject's key.
    assert_eq!(
        group.start_rekey_for(1..=4, vec![kid(0)], Vec::new()),
        Reply::Done
    );
    assert_eq!(group.propose(&Command::AbortEpoch { attempt: 1 }), Reply::Done);
    group.propose(&request(erasure_id(1), kid(1), 1, false));
    assert_eq!(group.start_rekey(vec![kid(0), kid(1)], Vec::new()), Reply::Done);
    group.switch();
    attest_all_but(&mut group, 1..=4, 4);
    assert_eq!(group.missing(erasure_id(1)), [NodeId(4)]);
    attest_all_but(&mut group, 4..=4, 0);
    assert!(is_destroyed(&group, 0) && is_destroyed(&group, 1));
}

#[test]
fn e29_holders_of_an_aborted_attempt_also_block_destruction() {
    let mut group = Group::with_subjects(1);
    for node in 4..=6 {
        group.admit(node);
    }
    // Three vaults store shares of a root that never became current, and then become unreachable.
    assert_eq!(group.start_rekey_for(4..=6, Vec::new(), Vec::new()), Reply::Done);
    assert_eq!(group.share(&[4, 5, 6]), Reply::Done);
    assert_eq!(group.propose(&Command::AbortEpoch { attempt: 1 }), Reply::Done);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(group.start_rekey(vec![kid(0)], Vec::new()), Reply::Done);
    group.switch();
    attest_all_but(&mut group, 1..=3, 0);
    for node in 4..=6 {
        assert_eq!(group.expire_lease(node), Reply::Done);
    }
    assert_eq!(group.missing(erasure_id(0)), [4, 5, 6].map(NodeId));
    assert_eq!(group.attest(5, 1), Reply::Done);
    assert!(
        !is_destroyed(&group, 0),
        "two holders of three can reconstruct the root"
    );
    assert_eq!(group.attest(4, 1), Reply::Done);
    assert!(is_destroyed(&group, 0) && !is_full(&group, 0));
    assert_eq!(group.attest(6, 1), Reply::Done);
    assert!(is_full(&group, 0));
}

#[test]
fn no_node_is_granted_the_root_while_sealed() {
    let mut group = Group::with_subjects(0);
    for _ in 0..2 {
        assert_eq!(group.propose(&Command::Seal(true)), Reply::Done);
    }
    assert!(control::is_sealed(&group.rows).expect("reads"));
    let before = control::holders(&group.rows).expect("reads");
    assert_eq!(group.grant(2), Reply::Rejected(Rejection::Sealed));
    assert_eq!(control::holders(&group.rows).expect("reads"), before);
    assert_eq!(group.propose(&Command::Seal(false)), Reply::Done);
    assert_eq!(group.grant(2), Reply::Done);
    let leaves: Vec<String> = events(&group);
    let seals = leaves
        .iter()
        .filter(|event| event.contains("eunoe/sealed@v1") || event.contains("eunoe/unsealed@v1"));
    assert_eq!(seals.count(), 2, "each change is logged once");
}

#[test]
fn vault_rollback_is_logged_only_for_known_holders() {
    let mut group = Group::with_subjects(0);
    let report = |node| {
        let attestation = VaultRolledBack {
            node: NodeId(node),
            boot: BOOT,
            epoch: 0,
            attempt: 1,
            signature: UNSIGNED,
        };
        Command::VaultRolledBack(signed(REALM, attestation))
    };
    let before = group.rows.clone();
    assert_eq!(group.propose(&report(9)), Reply::Rejected(Rejection::NoSuchNode));
    assert_eq!(group.rows, before);
    assert_eq!(group.propose(&report(2)), Reply::Done);
    let last = events(&group).pop().expect("the log has a leaf");
    let has = |part| assert!(last.contains(part), "{last}");
    has(r#""node":2,"#);
    has(r#""t":"eunoe/vault-rollback-detected@v1""#);
}

#[test]
fn erasures_over_the_batch_limit_are_due_until_an_attestation_repeats() {
    let count = limits::EPOCH_ERASURES_MAX as u32 + 100;
    let mut group = Group::with_subjects(count);
    let is_due = |group: &Group| control::destruction_is_due(&group.rows).expect("reads");
    group.grant_all();
    for subject in 0..count {
        group.propose(&request(erasure_id(subject), kid(subject), 1, false));
    }
    let keys: Vec<Kid> = (0..count).map(kid).collect();
    for batch in keys.chunks(limits::EPOCH_ERASURES_MAX) {
        assert_eq!(group.start_rekey(batch.to_vec(), Vec::new()), Reply::Done);
        group.switch();
    }
    attest_all_but(&mut group, 1..=3, 3);
    assert!(!is_due(&group), "one node has not attested");
    assert_eq!(group.attest(3, 2), Reply::Done);
    assert!(is_due(&group));
    assert_eq!(
        group.attest(1, 2),
        Reply::Done,
        "any node can repeat its attestation"
    );
    assert!(!is_due(&group));
    assert!((0..count).all(|subject| is_destroyed(&group, subject)));
}

#[test]
fn repeated_rotation_requests_rotate_the_root_once() {
    let mut group = Group::with_subjects(0);
    let is_due = |group: &Group| control::rotation_is_due(&group.rows).expect("reads");
    let now = group.epoch().epoch;
    assert!(!is_due(&group));
    assert_eq!(
        group.propose(&Command::RotateRoot(now + 1)),
        Reply::Rejected(Rejection::WrongEpoch)
    );
    for _ in 0..2 {
        assert_eq!(group.propose(&Command::RotateRoot(now)), Reply::Done);
    }
    assert!(is_due(&group));
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    group.switch();
    assert!(!is_due(&group), "the new root satisfies the rotation request");
    // A retry after a lost reply does not request another rotation.
    assert_eq!(group.propose(&Command::RotateRoot(now)), Reply::Done);
    assert!(!is_due(&group));
    assert_eq!(group.propose(&Command::Seal(true)), Reply::Done);
    let sealed = group.propose(&Command::RotateRoot(now + 1));
    assert_eq!(sealed, Reply::Rejected(Rejection::Sealed));
    let leaves = events(&group);
    let leaves = leaves
        .iter()
        .filter(|event| event.contains("eunoe/root-rotation-requested@v1"));
    assert_eq!(leaves.count(), 1);
}
