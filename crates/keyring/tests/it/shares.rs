//! Any sufficient set of shares reconstructs a root, and a false share identifies its holder.

use std::assert_matches;

use crate::support::{Seeded, arena};
use eunoe_core::control::{RootCommitments, RootRow, Sharing};
use eunoe_crypto::{DealtRoot, SecretBytes, ShareError};
use eunoe_keyring::{
    KeyringError, RefusedShare, ShareCombiner, root_commitments, share_among, sharing_params,
};
use eunoe_types::NodeId;

/// A root shared among nodes 2, 5 and 7, and its row.
fn shared(seed: u64) -> (DealtRoot, RootRow) {
    let sharing = share_among([7, 2, 5].map(NodeId), 3);
    let dealt = sharing_params(&sharing)
        .expect("valid sharing parameters")
        .deal(&arena(), &mut Seeded(seed));
    let dealt = dealt.expect("deals");
    let row = RootRow {
        unwraps_epoch: 0,
        commitments: Some(root_commitments(&dealt, vec![NodeId(7), NodeId(2)])),
        sharing,
        verified: Vec::new(),
    };
    (dealt, row)
}

fn combiner(row: &RootRow) -> ShareCombiner {
    ShareCombiner::new(row)
        .expect("valid sharing parameters")
        .expect("the root was generated")
}

fn share(dealt: &DealtRoot, position: usize) -> SecretBytes {
    dealt.share(position).expect("is a holder").encode()
}

#[test]
fn holders_are_sorted_and_threshold_is_a_majority() {
    let nodes = |ids: &[u64]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
    for (voters, threshold) in [(1, 2), (2, 2), (3, 2), (4, 3), (5, 3), (7, 4)] {
        let sharing = share_among(nodes(&[3, 1, 2, 3]), voters);
        assert_eq!(
            sharing,
            Sharing {
                holders: nodes(&[1, 2, 3]),
                threshold
            }
        );
    }
    let (dealt, row) = shared(1);
    assert_eq!(
        row.commitments,
        Some(RootCommitments {
            root_commit: dealt.root().commitment(),
            sub_keys: dealt.commitments(),
            stored_by: nodes(&[2, 7]),
        })
    );
    for unsound in [share_among(nodes(&[]), 0), share_among(nodes(&[1, 2]), 9)] {
        assert!(sharing_params(&unsound).is_err());
    }
}

#[test]
fn any_two_of_three_shares_reconstruct_the_root_and_one_cannot() {
    let (dealt, row) = shared(1);
    let holders = row.sharing.holders.clone();
    for from in [
        &[0][..],
        &[1],
        &[2],
        &[0, 1],
        &[1, 2],
        &[2, 0],
        &[0, 1, 2],
        &[1, 1],
    ] {
        let mut combiner = combiner(&row);
        for position in from {
            let taken = combiner.add(holders[*position], &share(&dealt, *position));
            assert_eq!(taken, Ok(()));
        }
        let root = combiner.root(&arena()).expect("memory");
        let expected = (from.len() > 1 && from[0] != from[1]).then(|| dealt.root().commitment());
        assert_eq!(root.map(|root| root.commitment()), expected, "{from:?}");
    }
}

#[test]
fn false_share_is_rejected_and_does_not_affect_reconstruction() {
    let (dealt, row) = shared(1);
    let (other, _) = shared(2);
    let mut combiner = combiner(&row);
    let refused = |why: ShareError| Err(RefusedShare::Share(why));
    assert_eq!(
        combiner.add(NodeId(2), &share(&other, 0)),
        refused(ShareError::False)
    );
    assert_eq!(
        combiner.add(NodeId(2), &share(&dealt, 1)),
        refused(ShareError::Foreign),
        "the share of the next holder"
    );
    assert_eq!(
        combiner.add(NodeId(3), &share(&dealt, 0)),
        refused(ShareError::Foreign),
        "the node is not a holder"
    );
    let cut = share(&dealt, 0).expose()[1..].to_vec();
    assert_eq!(
        combiner.add(NodeId(2), &SecretBytes::new(cut)),
        Err(RefusedShare::Malformed)
    );
    assert!(combiner.root(&arena()).expect("memory").is_none());
    for (holder, position) in [(5, 1), (7, 2)] {
        assert_eq!(combiner.add(NodeId(holder), &share(&dealt, position)), Ok(()));
    }
    assert_eq!(
        combiner.add(NodeId(2), &share(&other, 0)),
        refused(ShareError::False)
    );
    let root = combiner.root(&arena()).expect("memory").expect("two of three");
    assert_eq!(root.commitment(), dealt.root().commitment());
}

#[test]
fn commitments_that_contradict_each_other_give_no_root() {
    let (dealt, mut row) = shared(1);
    row.commitments
        .as_mut()
        .expect("the root was generated")
        .root_commit[0] ^= 1;
    let mut combiner = combiner(&row);
    for (holder, position) in [(2, 0), (5, 1)] {
        assert_eq!(combiner.add(NodeId(holder), &share(&dealt, position)), Ok(()));
    }
    assert_matches!(combiner.root(&arena()), Err(KeyringError::WrongRoot));
}

#[test]
fn root_without_commitments_cannot_be_reconstructed() {
    let (_, mut row) = shared(1);
    row.commitments
        .as_mut()
        .expect("the root was generated")
        .sub_keys
        .pop();
    assert!(ShareCombiner::new(&row).is_err(), "a sub-key has no commitment");
    row.commitments = None;
    assert!(ShareCombiner::new(&row).expect("reads").is_none());
}
