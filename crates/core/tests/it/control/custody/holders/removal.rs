//! Holders that leave the cluster or are lost.

use super::*;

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
    let time = TimeMs(3);
    let node = crate::control::group::node(3);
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
