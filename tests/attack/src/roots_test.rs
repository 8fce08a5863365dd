use super::*;

const SLOT: Slot = Slot { epoch: 3, attempt: 4 };

/// Builds a holder's share. Each sub-key repeats the byte that `sub_key` returns.
fn share(holders: u8, threshold: u8, position: u8, sub_key: impl Fn(u16) -> u8) -> SecretBytes {
    let mut bytes = vec![VERSION, SHARE, holders, threshold, position];
    let sets = sets(holders, threshold).expect("a sharing");
    for set in sets.into_iter().filter(|set| set & 1 << position == 0) {
        bytes.extend_from_slice(&[sub_key(set); 32]);
    }
    SecretBytes::new(bytes)
}

fn found(shares: &[SecretBytes]) -> Vec<u8> {
    let mut roots = Roots::default();
    shares.iter().for_each(|share| roots.add_secret(SLOT, share));
    assert_eq!(roots.unrecognised, 0);
    roots.found().iter().map(|root| root.key.expose()[31]).collect()
}

#[test]
fn threshold_shares_reconstruct_the_root_and_one_fewer_do_not() {
    for (holders, threshold) in [(1, 1), (3, 2), (5, 3), (7, 4)] {
        let all = sets(holders, threshold).expect("a sharing");
        let value = |set: u16| (set as u8).wrapping_mul(31).wrapping_add(7);
        let root = all.iter().fold(0, |sum, set| sum ^ value(*set));
        let shares = |from: u8, count: u8| -> Vec<SecretBytes> {
            let positions = from..from + count;
            positions
                .map(|position| share(holders, threshold, position, value))
                .collect()
        };
        for from in 0..=holders - threshold {
            assert_eq!(found(&shares(from, threshold)), [root]);
            assert_eq!(found(&shares(from, threshold - 1)), [0; 0]);
        }
    }
}

#[test]
fn a_holder_that_contradicts_the_others_hides_nothing() {
    let honest = |set: u16| set as u8;
    let shares = [
        share(3, 2, 0, honest),
        share(3, 2, 1, |set| honest(set) ^ 0x40),
        share(3, 2, 2, honest),
    ];
    let root = sets(3, 2)
        .expect("a sharing")
        .into_iter()
        .fold(0, |sum, set| sum ^ honest(set));
    assert!(found(&shares).contains(&root));
}

#[test]
fn whole_root_is_accepted_and_unknown_encodings_are_counted() {
    let mut roots = Roots::default();
    roots.add_secret(
        SLOT,
        &SecretBytes::new([&[VERSION, WHOLE][..], &[9; 32]].concat()),
    );
    for unrecognised in [&[][..], &[1, 0, 9], &[1, 1, 3, 2, 0], &[1, 7], &[2, 0]] {
        roots.add_secret(SLOT, &SecretBytes::from(unrecognised));
    }
    assert_eq!((roots.found().len(), roots.unrecognised), (1, 5));
}

#[test]
fn share_with_a_position_beyond_the_holders_is_counted_as_unknown() {
    let mut roots = Roots::default();
    for position in [3, 16, 255] {
        let share = [&[VERSION, SHARE, 3, 2, position][..], &[9; 64]].concat();
        roots.add_secret(SLOT, &SecretBytes::new(share));
    }
    assert_eq!((roots.shared().count(), roots.unrecognised), (0, 3));
}

/// A holder's share of an epoch's root, which is shared two of three. The root's bytes are `16 * epoch + 7`.
fn share_of(epoch: u8, position: u8) -> RootShare {
    RootShare::decode(&share(3, 2, position, |set| 16 * epoch + set as u8)).expect("a share")
}

fn slot_of(epoch: u8) -> Slot {
    Slot {
        epoch: epoch.into(),
        attempt: 9,
    }
}

/// The first holder's share of an epoch, with the share of `absent` deferred to its share of `earlier`.
fn with_deferred(epoch: u8, absent: u8, earlier: u8) -> (u8, RootShare) {
    let key = share_of(earlier, absent).public_key().expect("a key");
    let deferred = share_of(epoch, absent).defer(&key, &name_of(slot_of(epoch)));
    let deferred = vec![deferred.expect("encrypts")];
    (epoch, share_of(epoch, 0).with_deferred(deferred))
}

/// The epochs whose roots are found.
fn found_epochs<'a>(shares: impl Iterator<Item = &'a (u8, RootShare)>) -> Vec<u8> {
    let mut roots = Roots::default();
    shares.for_each(|(epoch, share)| roots.add_secret(slot_of(*epoch), &share.encode()));
    assert_eq!(roots.unrecognised, 0);
    let bytes: Vec<u8> = roots.found().iter().map(|root| root.key.expose()[31]).collect();
    assert!(bytes.iter().all(|byte| byte % 16 == 7), "{bytes:?}");
    bytes.iter().map(|byte| byte / 16).collect()
}

#[test]
fn deferred_share_counts_only_with_the_share_that_defines_its_key() {
    for (position, expected) in [(2, vec![2, 3]), (1, Vec::new())] {
        let old = (1, share_of(1, position));
        let shares = [old, with_deferred(2, 2, 1), with_deferred(3, 2, 1)];
        assert_eq!(found_epochs(shares.iter()), expected);
        assert_eq!(found_epochs(shares.iter().rev()), expected);
    }
}

/// No vault of the second holder is found. Its keys follow from the roots, each of which leads to the next.
#[test]
fn shares_of_reconstructed_roots_decrypt_further_deferred_shares() {
    let shares = [
        (1, share_of(1, 2)),
        with_deferred(2, 2, 1),
        with_deferred(3, 1, 2),
        with_deferred(4, 1, 3),
    ];
    assert_eq!(found_epochs(shares.iter()), [2, 3, 4]);
    assert_eq!(found_epochs(shares.iter().rev()), [2, 3, 4]);
    assert_eq!(found_epochs(shares[1..].iter()), [0; 0]);
}
