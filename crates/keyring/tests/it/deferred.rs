//! A holder that was away while a root was generated still counts towards reconstructing it.

use eunoe_core::control::{RootRow, ShareKey, ShareKeys};
use eunoe_crypto::{DealtRoot, DeferredShare, RootShare, SecretBytes};
use eunoe_keyring::{
    ShareCombiner, defer_shares, derive_share_keys, open_deferred, root_commitments, share_among,
    share_with_absent, sharing_params,
};
use eunoe_types::{NodeId, limits};

use crate::support::{Seeded, arena};

fn nodes(ids: impl IntoIterator<Item = u64>) -> Vec<NodeId> {
    ids.into_iter().map(NodeId).collect()
}

/// The root of an epoch, shared among the nodes from 1 on.
struct Root {
    dealt: DealtRoot,
    row: RootRow,
    keys: ShareKeys,
}

impl Root {
    fn new(epoch: u64, holders: u64, absent: &[ShareKey]) -> Self {
        let sharing = share_among(nodes(1..=holders), 1);
        let dealt = sharing_params(&sharing).expect("valid");
        let dealt = dealt.deal(&arena(), &mut Seeded(epoch + 1)).expect("valid");
        let keys = derive_share_keys(&dealt, (epoch, 1), &sharing.holders, absent).expect("valid");
        let row = RootRow {
            unwraps_epoch: epoch,
            commitments: Some(root_commitments(&dealt, Vec::new())),
            sharing,
            verified: Vec::new(),
        };
        Self { dealt, row, keys }
    }

    /// The next root, for which the nodes at these positions are away.
    fn next(&self, absent: &[usize]) -> Self {
        let absent: Vec<ShareKey> = absent.iter().map(|at| self.keys.keys[*at]).collect();
        Self::new(self.keys.root.0 + 1, self.keys.keys.len() as u64, &absent)
    }

    /// The vault slot of the holder at a position.
    fn slot(&self, position: usize) -> SecretBytes {
        self.slot_with(position, defer_shares(&self.dealt, &self.keys).expect("valid"))
    }

    fn slot_with(&self, position: usize, deferred: Vec<DeferredShare>) -> SecretBytes {
        let share = self.dealt.share(position).expect("valid");
        share.with_deferred(deferred).encode()
    }

    fn combine(&self, slots: &[(u64, SecretBytes)]) -> ShareCombiner {
        let mut combiner = ShareCombiner::new(&self.row).expect("valid").expect("valid");
        for (node, slot) in slots {
            combiner.add(NodeId(*node), slot).expect("valid");
        }
        combiner
    }
}

#[test]
fn one_stored_share_and_the_absent_holders_reconstruct_the_root_after_missed_epochs() {
    for (holders, absent) in [(3, &[2][..]), (5, &[1, 4]), (7, &[1, 2, 6])] {
        let first = Root::new(0, holders, &[]);
        let root = first.next(absent).next(absent).next(absent);
        let mut combiner = root.combine(&[(1, root.slot(0))]);
        for position in absent {
            assert!(!combiner.is_complete());
            let node = NodeId(*position as u64 + 1);
            let deferred = combiner.deferred_for(node).unwrap();
            let share = open_deferred(&first.slot(*position), deferred, root.keys.root).unwrap();
            combiner.add(node, &share).unwrap();
        }
        let rebuilt = combiner.root(&arena()).unwrap().unwrap();
        assert_eq!(rebuilt.commitment(), root.dealt.root().commitment());
        assert!(combiner.matches(&root.keys, &arena()).unwrap());
    }
}

#[test]
fn a_deferred_share_opens_only_for_its_holder_and_its_root() {
    let first = Root::new(0, 3, &[]);
    let root = first.next(&[2]);
    let deferred = defer_shares(&root.dealt, &root.keys).unwrap().remove(0);
    let opens = |slot: SecretBytes, deferred: &DeferredShare, root| open_deferred(&slot, deferred, root).is_some();
    assert!(opens(first.slot(2), &deferred, (1, 1)));
    assert!(!opens(first.slot(2), &deferred, (1, 2)) && !opens(first.slot(2), &deferred, (2, 1)));
    assert!(!opens(first.slot(0), &deferred, (1, 1)) && !opens(root.slot(0), &deferred, (1, 1)));
    let bytes = deferred.as_bytes();
    for at in 0..bytes.len() {
        let mut flipped = bytes.to_vec();
        flipped[at] ^= 0x80;
        for damaged in [&flipped[..], &bytes[..at]] {
            assert!(!opens(first.slot(2), &DeferredShare::from_bytes(damaged), (1, 1)), "byte {at}");
        }
    }
    let plain = root.dealt.share(2).unwrap().encode();
    for sub_key in plain.expose()[5..].chunks(32) {
        assert!(!bytes.windows(32).any(|window| window == sub_key));
    }
}

#[test]
fn verification_finds_a_wrong_key_and_a_missing_or_wrong_deferred_share() {
    let first = Root::new(0, 3, &[]);
    let root = first.next(&[2]);
    let matches = |second: SecretBytes, keys: &ShareKeys| {
        let combiner = root.combine(&[(1, root.slot(0)), (2, second)]);
        combiner.matches(keys, &arena()).unwrap()
    };
    assert!(matches(root.slot(1), &root.keys));
    assert!(!matches(root.slot_with(1, Vec::new()), &root.keys));
    let other = root.next(&[2]);
    let wrong = defer_shares(&other.dealt, &other.keys).unwrap();
    assert!(!matches(root.slot_with(1, wrong), &root.keys));
    for position in 0..3 {
        let mut keys = root.keys.clone();
        keys.keys[position].public = first.keys.keys[0].public;
        assert!(!matches(root.slot(1), &keys), "key {position}");
    }
}

#[test]
fn the_keys_of_a_root_follow_from_any_threshold_of_its_shares() {
    let root = Root::new(0, 3, &[]);
    let keys = |slots: &[_]| root.combine(slots).share_keys((0, 1), &arena()).unwrap();
    assert_eq!(keys(&[(1, root.slot(0))]), None);
    assert_eq!(keys(&[(1, root.slot(0)), (2, root.slot(1))]), Some(root.keys.clone()));
}

#[test]
fn absent_holders_are_added_until_as_many_vaults_can_be_lost_as_with_all_present() {
    // The present and the absent nodes, the voters, and the expected holders and threshold.
    for (present, absent, voters, holders, threshold) in [
        (2, 1, 3, 3, 2),
        (3, 2, 5, 5, 3),
        (4, 1, 5, 5, 3),
        (3, 1, 4, 4, 3),
        // A recovery holder takes the place of the absent voter.
        (3, 1, 3, 3, 2),
        (3, 2, 3, 5, 3),
        // The present nodes could not reconstruct a root that all five share.
        (2, 3, 3, 3, 2),
    ] {
        let sharing = share_with_absent(&nodes(1..=present), &nodes(present + 1..=present + absent), voters);
        assert_eq!((sharing.holders, sharing.threshold), (nodes(1..=holders), threshold));
    }
}

#[test]
fn no_slot_is_larger_than_the_documented_maximum() {
    let mut largest = 0;
    for all in 1..=limits::ROOT_HOLDERS_MAX as u64 {
        for (present, voters) in (1..=all).flat_map(|present| (1..=limits::VOTERS_MAX).map(move |v| (present, v))) {
            let sharing = share_with_absent(&nodes(1..=present), &nodes(present + 1..=all), voters);
            let holders = sharing.holders.len();
            if u64::from(sharing.threshold) <= present && usize::from(sharing.threshold) == holders / 2 + 1 {
                let absent: Vec<usize> = (present as usize..holders).collect();
                largest = largest.max(Root::new(0, holders as u64, &[]).next(&absent).slot(0).len());
            }
        }
    }
    assert_eq!(largest, 2_806);
}

/// Vaults keep this form, and the absent holder must derive the same key in a later release.
#[test]
fn a_slot_with_a_deferred_share_matches_golden_bytes() {
    let first = Root::new(0, 3, &[]);
    let slot = first.next(&[2]).slot(0);
    assert_eq!(hex::encode(first.slot(2).expose()), "GOLD1");
    assert_eq!(hex::encode(first.keys.keys[2].public), "GOLD2");
    assert_eq!(hex::encode(slot.expose()), "GOLD3");
    assert!(RootShare::decode(&slot).unwrap().encode().matches(&slot));
    for cut in 0..slot.len() {
        assert!(RootShare::decode(&SecretBytes::from(&slot.expose()[..cut])).is_err());
    }
}
