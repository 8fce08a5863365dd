//! Root sharing: which parameters are rejected, what must be recorded before a root takes effect, and what
//! invalidates those records.

use eunoe_core::control::{self, Command, Rejection, Reply, RootCommitments, Sharing};
use eunoe_types::NodeId;

use crate::control::group::{Group, ROOT, among, root_commitments};

fn bad() -> Reply {
    Reply::Rejected(Rejection::BadSharing)
}

/// A group with a pending re-key attempt whose root is shared among nodes 1, 2 and 3.
fn with_pending_attempt() -> Group {
    let mut group = Group::with_subjects(0);
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    group
}

#[test]
fn holders_are_distinct_and_sorted_with_a_majority_threshold() {
    let mut group = Group::with_subjects(0);
    for node in 4..=9 {
        group.admit(node);
    }
    let invalid: &[(&[u64], u8)] = &[
        (&[], 0),
        (&[], 1),
        (&[1], 0),
        (&[1], 2),
        (&[1, 1], 2),
        (&[2, 1], 2),
        (&[1, 2], 1),
        (&[1, 2, 3], 1),
        (&[1, 2, 3], 4),
        (&[1, 2, 2, 3], 3),
        (&[1, 2, 3, 4], 2),
    ];
    for (holders, threshold) in invalid {
        let sharing = Sharing {
            holders: holders.iter().map(|node| NodeId(*node)).collect(),
            threshold: *threshold,
        };
        let rows = group.rows.clone();
        let answer = group.start_rekey_with(sharing, Vec::new(), Vec::new());
        assert_eq!(
            (answer, &group.rows),
            (bad(), &rows),
            "{threshold} of {holders:?}"
        );
    }
    for (holders, threshold) in [(1, 1), (2, 2), (3, 3), (4, 3), (5, 3), (8, 5)] {
        let sharing = Sharing {
            threshold,
            ..among(1..=holders)
        };
        let answer = group.start_rekey_with(sharing, Vec::new(), Vec::new());
        assert_eq!(answer, Reply::Done, "{threshold} of {holders}");
        group.switch();
    }
}

#[test]
fn root_is_shared_only_among_its_announced_recipients() {
    let mut group = Group::with_subjects(0);
    let answer = group.propose(&Command::StartEpoch(control::StartEpoch {
        epoch: 1,
        attempt: 1,
        keys: Vec::new(),
        pages: Vec::new(),
        recipients: vec![crate::control::group::process(
            NodeId(1),
            crate::control::group::BOOT,
        )],
        sharing: among(1..=2),
    }));
    assert_eq!(answer, bad());
}

#[test]
fn root_commitments_must_match_the_sharing() {
    let mut group = with_pending_attempt();
    let valid = root_commitments(&among(1..=3), ROOT);
    let rows = group.rows.clone();
    for count in [0, 1, 2, 4, 70] {
        let sub_keys = vec![[8; 32]; count];
        let answer = group.share_as(RootCommitments {
            sub_keys,
            ..valid.clone()
        });
        assert_eq!(answer, bad(), "{count} sub-keys");
    }
    for stored_by in [&[1, 1][..], &[2, 1], &[1, 2, 3, 4], &[1, 4]] {
        assert_eq!(group.share(stored_by), bad(), "{stored_by:?}");
    }
    for stored_by in [&[][..], &[1], &[3]] {
        let answer = group.share(stored_by);
        assert_eq!(answer, Reply::Rejected(Rejection::TooFewHolders), "{stored_by:?}");
    }
    assert_eq!(group.rows, rows, "the rejected commands changed nothing");
    for _ in 0..2 {
        assert_eq!(group.share_as(valid.clone()), Reply::Done);
    }
    for other in [
        RootCommitments {
            root_commit: [7; 32],
            ..valid.clone()
        },
        RootCommitments {
            stored_by: vec![NodeId(1), NodeId(2)],
            ..valid
        },
    ] {
        assert_eq!(
            group.share_as(other),
            bad(),
            "the commitments of a root cannot be replaced"
        );
    }
}

#[test]
fn genesis_root_is_shared_among_its_nodes_and_stored_by_all() {
    use eunoe_core::control::{ControlMachine, Genesis};
    use eunoe_core::placement::Policy;

    use crate::control::group::{GENESIS_TIME, genesis_of, node};
    use crate::support::{Rows, run};

    type Change = fn(&mut Genesis);

    let valid = genesis_of((1..=3).map(node).collect(), Policy::Eu27, GENESIS_TIME);
    let apply = |genesis: &Genesis| {
        let mut rows = Rows::default();
        let command = Command::Genesis(genesis.clone()).encode();
        let answer = run(&ControlMachine, &mut rows, &[command], 1).remove(0);
        (Reply::decode(&answer.reply).expect("a reply decodes"), rows)
    };
    let invalid = |change: Change| {
        let mut genesis = valid.clone();
        change(&mut genesis);
        apply(&genesis)
    };
    let cases: [(Change, Rejection); 7] = [
        (|genesis| genesis.sharing.threshold = 1, Rejection::BadSharing),
        (
            |genesis| genesis.commitments.sub_keys.truncate(2),
            Rejection::BadSharing,
        ),
        (
            |genesis| genesis.commitments.stored_by = vec![NodeId(1), NodeId(2)],
            Rejection::BadSharing,
        ),
        (
            |genesis| genesis.bootstrap_process.node = NodeId(4),
            Rejection::NoSuchNode,
        ),
        (
            |genesis| genesis.bootstrap_process.lease_ms = 0,
            Rejection::BadLease,
        ),
        (|genesis| genesis.nodes.truncate(2), Rejection::NoSuchNode),
        (|genesis| genesis.nodes.clear(), Rejection::NoSuchNode),
    ];
    for (number, (change, rejection)) in cases.into_iter().enumerate() {
        let (reply, rows) = invalid(change);
        assert_eq!(reply, Reply::Rejected(rejection), "case {number}");
        assert_eq!(rows, Rows::default());
    }
    let (reply, rows) = apply(&valid);
    assert_eq!(reply, Reply::Done);
    let held = control::holders(&rows).expect("reads");
    let held: Vec<_> = held
        .iter()
        .map(|(node, row)| (node.0, row.share, row.memory))
        .collect();
    let none = control::HOLDS_NONE;
    assert_eq!(held, [(1, 0, 0), (2, 0, none), (3, 0, none)]);
}

#[test]
fn verification_must_match_the_root_and_chunks_of_the_attempt() {
    let mut group = with_pending_attempt();
    let wrong = Reply::Rejected(Rejection::WrongDigest);
    assert_eq!(
        group.verify(1),
        wrong,
        "the root's commitments are not recorded yet"
    );
    assert_eq!(group.share(&[1, 2, 3]), Reply::Done);
    assert_eq!(group.verify_as(1, [1; 32], ROOT), wrong);
    assert_eq!(group.verify_as(1, [0; 32], [2; 32]), wrong);
    group.admit(4);
    for node in [4, 9] {
        assert_eq!(group.verify(node), Reply::Rejected(Rejection::NoSuchNode));
    }
    assert_eq!(group.verify(3), Reply::Done);
    assert_eq!(group.propose(&Command::AbortEpoch { attempt: 1 }), Reply::Done);
    assert_eq!(group.verify(3), Reply::Rejected(Rejection::WrongAttempt));
    let commitments = root_commitments(&among(1..=3), ROOT);
    assert_eq!(
        group.share_as(commitments),
        Reply::Rejected(Rejection::WrongAttempt)
    );
}

#[test]
fn a_chunk_that_comes_after_a_verification_voids_it() {
    let mut group = with_pending_attempt();
    assert_eq!(group.share(&[1, 2, 3]), Reply::Done);
    for node in [1, 2] {
        assert_eq!(group.verify(node), Reply::Done);
    }
    assert_eq!(group.chunk(Vec::new(), Vec::new()), Reply::Done);
    let digest = group.digest();
    let not_verified = Reply::Rejected(Rejection::NotVerified);
    assert_eq!(group.switch_to(digest), not_verified);
    assert_eq!(group.verify(1), Reply::Done);
    assert_eq!(
        group.switch_to(digest),
        not_verified,
        "the other holder's verification does not cover the new chunk"
    );
    assert_eq!(group.verify(3), Reply::Done);
    assert_eq!(group.switch_to(digest), Reply::Done);
}

#[test]
fn a_single_holder_verifies_alone() {
    let mut group = Group::with_subjects(0);
    assert_eq!(group.start_rekey_for([2], Vec::new(), Vec::new()), Reply::Done);
    assert_eq!(group.share(&[2]), Reply::Done);
    assert_eq!(group.switch_to([0; 32]), Reply::Rejected(Rejection::NotVerified));
    assert_eq!(group.verify(2), Reply::Done);
    assert_eq!(group.switch_to([0; 32]), Reply::Done);
}

#[test]
fn root_row_is_deleted_once_no_share_remains() {
    let mut group = Group::with_subjects(0);
    let roots = |group: &Group| group.rows.0.range(vec![0x36]..vec![0x37]).count();
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    assert_eq!(group.propose(&Command::AbortEpoch { attempt: 1 }), Reply::Done);
    assert_eq!(group.start_rekey(Vec::new(), Vec::new()), Reply::Done);
    group.switch();
    assert_eq!(roots(&group), 3);
    for node in 1..=2 {
        assert_eq!(group.attest(node, 1), Reply::Done);
        assert_eq!(roots(&group), 3, "a share remains");
    }
    assert_eq!(group.attest(3, 1), Reply::Done);
    assert_eq!(roots(&group), 1, "only the current root remains");
}
