//! Which nodes count as holders of a root, and the effect of their attestations.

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
fn retired_holder_blocks_nothing_and_is_granted_no_root() {
    let mut group = Group::with_subjects(2);
    group.grant_all();
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(group.start_rekey(vec![kid(0)], Vec::new()), Reply::Done);
    group.switch();
    attest_all_but(&mut group, 1..=3, 3);
    assert_eq!(group.missing(erasure_id(0)), [NodeId(3)]);
    assert_eq!(
        group.attest(9, HOLDS_NONE),
        Reply::Rejected(Rejection::NoSuchNode)
    );
    assert_eq!(group.attest(3, HOLDS_NONE), Reply::Done);
    assert!(is_destroyed(&group, 0));

    let refused = Reply::Rejected(Rejection::NoSuchNode);
    assert_eq!(group.grant(3), refused);
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), refused);
    assert_eq!(
        group.attest(3, 1),
        Reply::Done,
        "a late attestation for one epoch revokes nothing"
    );
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    group.propose(&request(erasure_id(1), kid(1), 1, false));
    assert_eq!(
        group.start_rekey_for(1..=2, vec![kid(1)], Vec::new()),
        Reply::Done
    );
    group.switch();
    attest_all_but(&mut group, 1..=2, 0);
    assert!(
        is_destroyed(&group, 1),
        "a gracefully removed node must not block destruction"
    );
    let leaves = events(&group).into_iter();
    let retired = leaves
        .filter(|event| event.contains(r#""node":3,"#) && event.contains(r#""t":"eunoe/holder-retired@v1""#));
    assert_eq!(retired.count(), 1, "the transparency log records it once");
}

#[test]
fn node_removed_without_attesting_is_missing_until_decommissioned() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    assert_eq!(
        group.decommission(3),
        Reply::Rejected(Rejection::NodeAdmitted),
        "a cluster member must attest for itself"
    );
    assert_eq!(group.decommission(9), Reply::Rejected(Rejection::NoSuchNode));
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    group.propose(&request(erasure_id(0), kid(0), 1, false));
    assert_eq!(
        group.start_rekey_for(1..=2, vec![kid(0)], Vec::new()),
        Reply::Done
    );
    group.switch();
    attest_all_but(&mut group, 1..=2, 0);
    assert_eq!(
        group.missing(erasure_id(0)),
        [NodeId(3)],
        "node 3 has the root in memory"
    );
    assert!(!is_destroyed(&group, 0));
    assert_eq!(group.expire_lease(3), Reply::Done);
    assert!(is_destroyed(&group, 0) && !is_full(&group, 0));
    assert_eq!(
        group.missing(erasure_id(0)),
        [NodeId(3)],
        "node 3 has a share in its vault"
    );
    for _ in 0..2 {
        assert_eq!(group.decommission(3), Reply::Done);
    }
    assert!(is_full(&group, 0) && group.missing(erasure_id(0)).is_empty());
    assert_ne!(
        grade(&group, 0),
        Some(Grade::Full),
        "evidence is not the node's own attestation"
    );
    let leaves = events(&group).into_iter();
    assert_eq!(
        leaves
            .filter(|event| event.contains("eunoe/decommissioned@v1"))
            .count(),
        1,
        "the transparency log records it once"
    );
}

/// The prefix-closed rule: replaced holders of an older root can still reconstruct that root, which can also
/// unwrap the key.
#[test]
fn e29_replaced_holders_block_until_they_attest_or_are_decommissioned() {
    for by_attestation in [true, false] {
        let mut group = Group::with_subjects(1);
        for node in 4..=5 {
            group.admit(node);
        }
        // The first root is shared among nodes 1, 2 and 3. Nodes 2 and 3 become unresponsive and are
        // replaced.
        assert_eq!(
            group.start_rekey_for([1, 4, 5], Vec::new(), Vec::new()),
            Reply::Done
        );
        group.switch();
        group.propose(&request(erasure_id(0), kid(0), 1, false));
        assert_eq!(
            group.start_rekey_for([1, 4, 5], vec![kid(0)], Vec::new()),
            Reply::Done
        );
        group.switch();
        // All holders of the last root that could unwrap the key attest, and no node has an old root in
        // memory.
        for node in [1, 4, 5] {
            assert_eq!(group.attest(node, 2), Reply::Done);
        }
        assert_eq!(group.missing(erasure_id(0)), [NodeId(2), NodeId(3)]);
        assert!(!is_destroyed(&group, 0));
        for node in [2, 3] {
            assert_eq!(group.propose(&Command::RemoveNode(NodeId(node))), Reply::Done);
        }
        assert!(!is_destroyed(&group, 0), "removal is not an attestation");
        let answer = if by_attestation {
            group.attest(2, 2)
        } else {
            group.decommission(2)
        };
        assert_eq!(answer, Reply::Done);
        assert!(
            is_destroyed(&group, 0),
            "one holder of three cannot reconstruct the root"
        );
        assert_eq!(group.missing(erasure_id(0)), [NodeId(3)]);
        assert_eq!(group.decommission(3), Reply::Done);
        assert!(is_full(&group, 0));
    }
}

/// The key dates from a root of which a node held a share, and is erased long after that node was lost.
#[test]
fn log_records_for_which_keys_evidence_replaces_an_attestation() {
    for (lost, had_root, evidence) in [(&[3][..], false, 0), (&[3], true, 1), (&[2, 3], false, 1)] {
        let mut group = Group::with_subjects(1);
        (4..=5).for_each(|node| group.admit(node));
        if had_root {
            assert_eq!(group.grant(3), Reply::Done);
        }
        assert_eq!(
            group.start_rekey_for([1, 4, 5], Vec::new(), Vec::new()),
            Reply::Done
        );
        group.switch();
        for node in lost {
            assert_eq!(group.propose(&Command::RemoveNode(NodeId(*node))), Reply::Done);
            assert_eq!(group.decommission(*node), Reply::Done);
        }
        group.propose(&request(erasure_id(0), kid(0), 1, false));
        assert_eq!(
            group.start_rekey_for([1, 4, 5], vec![kid(0)], Vec::new()),
            Reply::Done
        );
        group.switch();
        for node in (1..=5).filter(|node| !lost.contains(node)) {
            assert_eq!(group.attest(node, 2), Reply::Done);
        }
        let expected_fields =
            format!(r#""full_before":2,"on_evidence_before":{evidence},"silent_before":1,"#);
        let last = events(&group).pop().expect("the log has a leaf");
        assert!(last.contains(&expected_fields), "{last}");
        // The key is from epoch 0. Receipts derive the same grade from the same entry.
        let expected = match evidence {
            0 => Grade::Threshold,
            _ => Grade::Evidence,
        };
        assert_eq!(grade(&group, 0), Some(expected));
    }
}

/// Page keys persist across epochs, so older roots can also unwrap a key that is stored on the page later.
#[test]
fn lost_node_lowers_the_grade_of_new_keys_until_a_full_rekey() {
    const REMAINING: [u64; 4] = [1, 2, 4, 5];
    let mut group = Group::with_subjects(0);
    group.propose(&Command::RaiseVersion(2));
    (4..=5).for_each(|node| group.admit(node));
    assert_eq!(
        group.start_rekey_for([1, 4, 5], Vec::new(), Vec::new()),
        Reply::Done
    );
    group.switch();
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(group.decommission(3), Reply::Done);
    let erase_new = |group: &mut Group, number: u32| {
        let key = kid(number);
        assert_eq!(group.create(key, Some(TENANT), Vec::new()), KeyOutcome::Created);
        group.propose(&request(erasure_id(number), key, 1, false));
        assert_eq!(
            group.start_rekey_for([1, 4, 5], vec![key], Vec::new()),
            Reply::Done
        );
        group.switch();
        let now = group.epoch().epoch;
        for node in REMAINING {
            assert_eq!(group.attest(node, now), Reply::Done);
        }
        grade(group, number)
    };
    assert_eq!(erase_new(&mut group, 1), Some(Grade::Threshold));

    let now = group.epoch().epoch;
    assert_eq!(group.propose(&Command::RotateRoot(now)), Reply::Done);
    // Two trees of two levels.
    let pages_left = |group: &Group| control::pages_to_replace(&group.rows).expect("decodes");
    assert_eq!(pages_left(&group), 2 * 32 * 32);
    while pages_left(&group) > 0 {
        let pages = control::next_to_replace(&group.rows).expect("decodes");
        let before = pages_left(&group);
        assert_eq!(group.start_rekey_for([1, 4, 5], Vec::new(), pages), Reply::Done);
        group.switch();
        assert!(pages_left(&group) < before);
    }
    let last = events(&group).pop().expect("the log has a leaf");
    let epoch = group.epoch().epoch;
    let expected = format!(r#"{{"epoch":{epoch},"since":{now},"t":"eunoe/pages-replaced@v1"}}"#);
    assert_eq!(last, expected);
    assert!(!control::rotation_is_due(&group.rows).expect("decodes"));
    assert_eq!(erase_new(&mut group, 2), Some(Grade::Full));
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
fn leaving_node_gets_the_root_but_no_new_share_unless_readmitted() {
    let mut group = Group::with_subjects(1);
    group.grant_all();
    // Node 3 has a share of the pending attempt's root. Once the node is leaving, that share does not count.
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    assert_eq!(group.share(&[2, 3]), Reply::Done);
    for node in [2, 3] {
        assert_eq!(group.verify(node), Reply::Done);
    }
    let leave = Command::MarkLeaving(NodeId(3));
    for _ in 0..2 {
        assert_eq!(group.propose(&leave), Reply::Done);
    }
    let digest = group.digest();
    assert_eq!(group.switch_to(digest), Reply::Rejected(Rejection::TooFewHolders));

    let refused = Reply::Rejected(Rejection::NoSuchNode);
    assert_eq!(group.start_rekey_for(1..=3, Vec::new(), Vec::new()), refused);
    assert_eq!(group.start_rekey_for(1..=2, Vec::new(), Vec::new()), Reply::Done);
    assert_eq!(
        group.grant(3),
        Reply::Done,
        "a leaving node serves until it is removed"
    );
    group.admit(3);
    assert_eq!(group.start_rekey_for(1..=3, Vec::new(), Vec::new()), Reply::Done);

    assert_eq!(group.propose(&leave), Reply::Done);
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(group.propose(&leave), Reply::Done, "the node is already removed");
    assert_eq!(group.grant(3), refused);
    let (time, node) = (TimeMs(3), crate::control::group::node(3));
    assert_eq!(
        group.propose(&Command::AdmitNode { time, node }),
        Reply::Rejected(Rejection::NodeIdUsed)
    );
    let leaves = events(&group).into_iter();
    let leaving = leaves.filter(|event| event.contains("node-leaving")).count();
    assert_eq!(leaving, 2, "the transparency log records it each time");
    assert_eq!(
        group.propose(&Command::MarkLeaving(NodeId(9))),
        Reply::Rejected(Rejection::NoSuchNode)
    );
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

#[test]
fn only_one_node_can_be_leaving_at_a_time() {
    let mut group = Group::with_subjects(0);
    for _ in 0..2 {
        assert_eq!(group.propose(&Command::MarkLeaving(NodeId(1))), Reply::Done);
    }
    let second = Command::MarkLeaving(NodeId(2));
    assert_eq!(group.propose(&second), Reply::Rejected(Rejection::AnotherLeaving));
    // A lost node is removed without being marked as leaving.
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(3))), Reply::Done);
    assert_eq!(group.propose(&Command::RemoveNode(NodeId(1))), Reply::Done);
    assert_eq!(group.propose(&second), Reply::Done);
}
