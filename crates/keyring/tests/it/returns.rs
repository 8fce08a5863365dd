//! Keys are reinstated when their erasure is cancelled. A keyring derives this from the state, regardless of
//! which steps it observed.

use crate::support::epoch::epoch;
use crate::support::people::{Message, new_conversation, new_subject, tenant};
use crate::support::small_realm::SmallRealm;
use crate::support::{NOW, keyring, tenant_id};
use eunoe_core::control::KeyOutcome;
use eunoe_keyring::Reconciled;
use eunoe_types::{ConversationId, Kid};

impl SmallRealm {
    fn reconcile(&self) -> Reconciled {
        self.keyring.reconcile(&self.cluster.rows).expect("reads")
    }
}

#[test]
fn reinstated_keys_work_in_existing_and_new_keyrings() {
    let mut world = SmallRealm::new();
    let message = world.message(0);
    let keys = world.keys();
    assert!(message.decrypts(&world.cluster, &keys));
    let erasure = world.cluster.erase(world.tenant, world.people[0]);
    assert_eq!(world.reconcile(), Reconciled::Fenced);
    assert!(!message.decrypts(&world.cluster, &keys));
    world.cluster.cancel(erasure);
    assert_eq!(world.reconcile(), Reconciled::Reinstated);
    assert_eq!(world.reconcile(), Reconciled::Unchanged);
    assert!(message.decrypts(&world.cluster, &keys));
    assert!(!keys.is_fenced(&world.people[0]) && !keys.is_fenced(&world.chats[0]));
    let chat = ConversationId(world.chats[0].0);
    assert!(
        keys.conversation(&world.cluster.rows, &chat)
            .expect("the lookup succeeds")
            .is_some()
    );
    assert_eq!(world.subject("visitor/1"), Some(world.people[0]));
    let of = tenant(&world.cluster, &keys, &tenant_id());
    let taken = keys.new_subject(&world.cluster.rows, &of, "visitor/1", NOW, &mut world.entropy);
    let taken = taken.expect("the lookup succeeds").err();
    assert_eq!(taken, Some(world.people[0]), "the name has its key again");

    let later = keyring(&world.cluster, &world.root);
    assert!(message.decrypts(&world.cluster, &later.unsealed().expect("unsealed")));
    // The key survives the next re-key.
    epoch(&mut world.cluster, &world.keyring, Vec::new(), &mut world.entropy);
    assert!(message.decrypts(&world.cluster, &world.keys()));
    assert_eq!(world.subject("visitor/1"), Some(world.people[0]));
}

#[test]
fn keyring_that_missed_reinstatements_rereads_all_fences() {
    let mut world = SmallRealm::new();
    let messages = [world.message(0), world.message(1)];
    let keys = world.keys();
    let first = world.cluster.erase(world.tenant, world.people[0]);
    let second = world.cluster.erase(world.tenant, world.people[1]);
    assert_eq!(world.reconcile(), Reconciled::Fenced);
    // Both are reinstated, and another erasure fences one again, before the keyring reconciles.
    world.cluster.cancel(first);
    world.cluster.cancel(second);
    world.cluster.erase(world.tenant, world.chats[1]);
    assert_eq!(world.reconcile(), Reconciled::Fenced);
    assert!(messages[0].decrypts(&world.cluster, &keys));
    assert!(
        !messages[1].decrypts(&world.cluster, &keys),
        "its conversation is fenced"
    );
    assert!(!keys.is_fenced(&world.people[1]) && keys.is_fenced(&world.chats[1]));
    assert_eq!(world.reconcile(), Reconciled::Unchanged);
}

#[test]
fn key_reinstated_and_refenced_between_reconciles_stays_fenced() {
    let mut world = SmallRealm::new();
    let message = world.message(0);
    let erasure = world.cluster.erase(world.tenant, world.people[0]);
    world.reconcile();
    world.cluster.cancel(erasure);
    world.cluster.erase_again(world.tenant, world.people[0]);
    assert_eq!(world.reconcile(), Reconciled::Fenced);
    assert!(!message.decrypts(&world.cluster, &world.keys()));
    assert!(world.keys().is_fenced(&world.people[0]));
}

#[test]
fn large_tenant_is_reinstated_in_batches() {
    let mut world = SmallRealm::new();
    let keys = world.keys();
    let mut chats = Vec::new();
    for _ in 0..600 {
        let of = tenant_id();
        let person = Some(world.people[0]);
        chats.push(new_conversation(
            &mut world.cluster,
            &keys,
            &of,
            person,
            None,
            &mut world.entropy,
        ));
    }
    let messages = [world.message(0), world.message(1)];
    let erasure = world.cluster.erase(world.tenant, world.tenant);
    world.reconcile();
    world.cluster.cancel(erasure);
    world.reconcile();
    assert!(
        !keys.is_fenced(&world.tenant),
        "the parent key is reinstated first"
    );
    let fenced = |all: &[Kid]| all.iter().filter(|kid| keys.is_fenced(kid)).count();
    let left = fenced(&chats);
    assert!(0 < left && left < chats.len());
    world.cluster.expand(erasure);
    world.reconcile();
    assert_eq!(fenced(&chats), 0);
    for message in &messages {
        assert!(message.decrypts(&world.cluster, &world.keys()));
    }
}

#[test]
fn reused_name_resolves_to_the_reinstated_key_and_lists_both() {
    let mut world = SmallRealm::new();
    let old = world.people[0];
    let erasure = world.cluster.erase(world.tenant, old);
    world.reconcile();
    let keys = world.keys();
    let of = tenant_id();
    let new = new_subject(&mut world.cluster, &keys, &of, "visitor/1", &mut world.entropy);
    let held = tenant(&world.cluster, &keys, &of);
    assert_eq!(
        keys.held_subject(&held, "visitor/1"),
        None,
        "it was not looked up yet"
    );
    assert_eq!(world.subject("visitor/1"), Some(new));
    assert_eq!(keys.held_subject(&held, "visitor/1"), Some(new));
    let in_use = |world: &SmallRealm| {
        let found = keys.subjects_in_use(&world.cluster.rows, &held, "visitor/1");
        found.expect("the lookup succeeds")
    };
    assert_eq!(in_use(&world), [new]);
    world.cluster.cancel(erasure);
    world.reconcile();
    assert_ne!(
        keys.held_subject(&held, "visitor/1"),
        Some(new),
        "the cache would contradict the state"
    );
    assert_eq!(world.subject("visitor/1"), Some(old));
    assert_eq!(keys.held_subject(&held, "visitor/1"), Some(old));
    assert_eq!(in_use(&world), [old, new]);
    let chat = new_conversation(
        &mut world.cluster,
        &keys,
        &of,
        Some(new),
        None,
        &mut world.entropy,
    );
    let message = Message::encrypted_for(&world.cluster, &keys, &[new, chat, world.tenant]);
    assert!(message.decrypts(&world.cluster, &keys) && world.message(0).decrypts(&world.cluster, &keys));
}

#[test]
fn key_prepared_before_a_reinstatement_cannot_duplicate_its_name() {
    let mut world = SmallRealm::new();
    let erasure = world.cluster.erase(world.tenant, world.people[0]);
    world.reconcile();
    let keys = world.keys();
    let of = tenant(&world.cluster, &keys, &tenant_id());
    let prepare = |world: &mut SmallRealm| {
        let key = keys.new_subject(&world.cluster.rows, &of, "visitor/1", NOW, &mut world.entropy);
        key.expect("prepares").expect("a slot is free")
    };
    let early = prepare(&mut world);
    world.cluster.cancel(erasure);
    // The state has changed, and this keyring has not reconciled yet.
    let late = prepare(&mut world);
    for key in [early, late] {
        assert_eq!(world.cluster.create(&key), KeyOutcome::Stale);
    }
    world.reconcile();
    assert_eq!(world.subject("visitor/1"), Some(world.people[0]));
}
