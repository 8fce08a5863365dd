//! The keyring returns keys only under a lease, and only under the current root.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::support::epoch::{copy, epoch, keep_next, prepared};
use crate::support::small_realm::SmallRealm;
use crate::support::{
    Clock, Cluster, NOW, Seeded, keyring, keyring_under, other_root, sealed_keyring, tenant_id,
};
use eunoe_core::control::{self, Command, Reply};
use eunoe_crypto::RootKey;
use eunoe_keyring::{Keyring, KeyringError, Reconciled};
use eunoe_types::{ConversationId, TenantId};

/// Stores a root of the first epoch, or of an attempt at the next one, in a keyring that has a lease.
fn keep_root(keyring: &Keyring, root: RootKey) {
    let held = keyring.expect_root(0).expect("the root is accepted");
    keyring.keep_next(root, held).expect("has a lease");
}

#[test]
fn lease_starts_expired_and_keys_require_a_lease() {
    let (cluster, root) = Cluster::bootstrap(1);
    let clock = Arc::new(Clock::default());
    clock.0.store(1_000, Ordering::Relaxed);
    let keyring = keyring_under(clock.clone());
    assert!(matches!(keyring.unsealed(), Err(KeyringError::Sealed)));
    keyring.unseal(&cluster.rows, &root).expect("its root");
    assert!(matches!(keyring.unsealed(), Err(KeyringError::LeaseOver)));
    assert!(keyring.holds_root());
    keyring.lease().renew(900, 50);
    assert!(
        matches!(keyring.unsealed(), Err(KeyringError::LeaseOver)),
        "a lease runs from the time it was requested"
    );
    keyring.lease().renew(900, 200);
    assert!(keyring.unsealed().is_ok());
    assert_eq!(keyring.lease().left_ms(), 100);
    clock.0.store(1_099, Ordering::Relaxed);
    assert!(keyring.unsealed().is_ok());
    clock.0.store(1_100, Ordering::Relaxed);
    assert!(matches!(keyring.unsealed(), Err(KeyringError::LeaseOver)));
    keyring.lease().renew(1_100, 1);
    assert!(keyring.unsealed().is_ok(), "the lease was renewed");
}

#[test]
fn out_of_order_renewals_never_shorten_a_lease() {
    let keyring = keyring_under(Arc::default());
    for (requested, ttl, left) in [
        (10, 100, 110),
        (5, 100, 110),
        (20, 0, 110),
        (11, 100, 111),
        (1, u64::MAX, u64::MAX),
    ] {
        keyring.lease().renew(requested, ttl);
        assert_eq!(keyring.lease().left_ms(), left);
    }
}

#[test]
fn next_root_needs_a_lease_and_counts_as_a_held_key() {
    let clock = Arc::new(Clock::default());
    let keyring = keyring_under(clock.clone());
    keyring.lease().renew(0, 100);
    let in_flight = keyring.expect_root(0).expect("the root is accepted");
    clock.0.store(100, Ordering::Relaxed);
    let late = keyring.keep_next(other_root(1), in_flight);
    assert_matches!(late, Err(KeyringError::LeaseOver));
    assert!(keyring.is_empty());
    keyring.lease().renew(100, 100);
    keep_root(&keyring, other_root(1));
    clock.0.store(200, Ordering::Relaxed);
    // The next root must be wiped even though there is no current root.
    assert!(!keyring.holds_root() && !keyring.is_wiped());
    keyring.seal();
    assert!(keyring.is_empty());
}

#[test]
fn epoch_mismatch_is_never_reported_as_a_missing_key() {
    let mut world = SmallRealm::new();
    let message = world.message(1);
    // This keyring misses the re-key, and its caches are empty.
    let late = keyring(&world.cluster, &world.root);
    let keys = late.unsealed().expect("unsealed");
    let before = world.cluster.rows.clone();
    world.cluster.erase(world.tenant, world.people[0]);
    let erased = world.cluster.fenced();
    let root = epoch(&mut world.cluster, &world.keyring, erased, &mut world.entropy);

    let rows = &world.cluster.rows;
    let stale = |error| matches!(error, Some(KeyringError::StaleRoot));
    assert!(stale(keys.tenant(rows, &tenant_id()).err()));
    assert!(stale(keys.key(rows, world.people[1]).err()));
    assert!(stale(keys.content_key(rows, &message.refs).err()));
    assert!(stale(
        keys.conversation(rows, &ConversationId(world.chats[1].0)).err()
    ));
    assert!(stale(
        keys.new_tenant(
            rows,
            &TenantId::new("globex").expect("a name"),
            NOW,
            &mut Seeded(5)
        )
        .err()
    ));
    // The reverse case: the new root with outdated state.
    let ahead = world.keys();
    assert!(stale(ahead.key(&before, world.people[1]).err()));

    keep_root(&late, copy(&root));
    assert_eq!(late.reconcile(rows).expect("reads"), Reconciled::Switched);
    let keys = late.unsealed().expect("unsealed");
    assert!(message.decrypts(&world.cluster, &keys));
    assert_eq!(keys.epoch(), 1);
}

#[test]
fn keyring_without_the_current_root_seals_itself() {
    let mut world = SmallRealm::new();
    let [without, wrong] = [(); 2].map(|()| keyring(&world.cluster, &world.root));
    let other = other_root(77);
    keep_root(&wrong, other);
    let root = epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    for keyring in [without, wrong] {
        assert_eq!(
            keyring.reconcile(&world.cluster.rows).expect("reads"),
            Reconciled::Sealed
        );
        assert!(matches!(keyring.unsealed(), Err(KeyringError::Sealed)));
        assert!(!keyring.holds_root());
        // Without keys, the keyring does not read new fences.
        assert_eq!(
            keyring.reconcile(&world.cluster.rows).expect("reads"),
            Reconciled::NoKeys
        );
        assert_matches!(
            keyring.unseal(&world.cluster.rows, &world.root),
            Err(KeyringError::WrongRoot)
        );
        keyring
            .unseal(&world.cluster.rows, &root)
            .expect("the current root");
        assert!(keyring.unsealed().is_ok());
    }
}

#[test]
fn operator_seal_also_drops_the_next_root() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let keyrings = [keyring(&cluster, &root), sealed_keyring()];
    for (keyring, reconciled) in keyrings.iter().zip([Reconciled::Unchanged, Reconciled::NoKeys]) {
        keep_root(keyring, other_root(77));
        assert!(keyring.holds_any_root() && !keyring.is_wiped());
        assert_eq!(keyring.reconcile(&cluster.rows).expect("reads"), reconciled);
        assert!(keyring.holds_any_root());
    }
    assert_eq!(cluster.propose(&Command::Seal(true).encode()), Reply::Done);
    for keyring in &keyrings {
        for reconciled in [Reconciled::Sealed, Reconciled::NoKeys] {
            assert_eq!(keyring.reconcile(&cluster.rows).expect("reads"), reconciled);
            assert!(keyring.is_empty() && !keyring.holds_any_root());
        }
    }
}

#[test]
fn root_of_an_aborted_attempt_is_rejected() {
    let mut world = SmallRealm::new();
    let (_, aborted) = prepared(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    keep_root(&world.keyring, copy(aborted.dealt.root()));
    assert_eq!(
        world.keyring.reconcile(&world.cluster.rows).expect("reads"),
        Reconciled::Unchanged
    );
    epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    let keyring = sealed_keyring();
    assert_matches!(
        keyring.unseal(&world.cluster.rows, aborted.dealt.root()),
        Err(KeyringError::WrongRoot)
    );
}

#[test]
fn keys_of_a_former_root_count_as_held_until_the_last_user_is_done() {
    let mut world = SmallRealm::new();
    let at = |world: &SmallRealm| {
        control::epoch(&world.cluster.rows)
            .expect("reads")
            .expect("genesis is applied")
    };
    assert!(world.keyring.former_is_gone(&at(&world)));
    let held_keys = world.keys();
    epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    let first = at(&world);
    assert!(
        !world.keyring.former_is_gone(&first),
        "work in progress holds the previous keys"
    );
    drop(held_keys);
    assert!(world.keyring.former_is_gone(&first));
    epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    // A caller that keeps waiting on the first epoch would wait indefinitely. It must read the state again.
    assert!(!world.keyring.former_is_gone(&first));
    assert!(world.keyring.former_is_gone(&at(&world)));
}

#[test]
fn old_root_in_flight_blocks_attestation_and_no_more_are_accepted() {
    let mut world = SmallRealm::new();
    let requested = world.keyring.expect_root(0).expect("the root is accepted");
    epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    let present = control::epoch(&world.cluster.rows)
        .expect("decodes")
        .expect("genesis is applied");
    world.keyring.refuse_before(&present);
    assert!(
        !world.keyring.former_is_gone(&present),
        "an earlier root may be in flight"
    );
    assert_matches!(
        world.keyring.expect_root(0),
        Err(KeyringError::StaleRoot),
        "an earlier root is accepted after the node started to attest"
    );
    let current = world
        .keyring
        .expect_root(1)
        .expect("the current root is accepted");
    drop(requested);
    assert!(world.keyring.former_is_gone(&present));
    drop(current);
}

#[test]
fn sealed_keyring_drops_the_root_of_a_superseded_attempt() {
    let mut world = SmallRealm::new();
    let late = keyring(&world.cluster, &world.root);
    late.seal();
    let (_, aborted) = prepared(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    keep_next(&world.cluster, &late, aborted.dealt.root());
    epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    let present = control::epoch(&world.cluster.rows)
        .expect("decodes")
        .expect("genesis is applied");
    late.reconcile(&world.cluster.rows).expect("reads");
    assert!(!late.former_is_gone(&present), "the root is still in memory");
    late.refuse_before(&present);
    assert!(late.former_is_gone(&present));
}

#[test]
fn retired_keyring_rejects_roots_and_empties_when_work_ends() {
    let world = SmallRealm::new();
    let held_keys = world.keys();
    let in_flight = world.keyring.expect_root(0).expect("the root is accepted");
    world.keyring.retire();
    assert_matches!(world.keyring.expect_root(7), Err(KeyringError::StaleRoot));
    assert!(!world.keyring.is_empty(), "work in progress holds keys");
    drop(held_keys);
    assert!(!world.keyring.is_empty(), "a root is in flight");
    drop(in_flight);
    assert!(world.keyring.is_empty());
}
