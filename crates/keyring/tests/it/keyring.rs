//! The keyring against a real control machine: it finds the keys it created and decrypts what it encrypted,
//! and no other root can.

use std::assert_matches;

use crate::support::people::bucket;
use crate::support::{Cluster, NOW, REALM, Seeded, arena, keyring, other_root, tenant_id};
use eunoe_core::control::{self, Command, Expire, KeyOutcome, Reply};
use eunoe_crypto::{KeyKind, KeyRef, KeyRefs, MessageAad, RootKey, open, seal};
use eunoe_keyring::{KeyringError, Unsealed};
use eunoe_types::{ConversationId, Day, Kid, MessageId, NodeId, limits};

/// Tenant, visitor, bucket and conversation, created on first use.
struct Names {
    visitor: Kid,
    bucket: Kid,
    conversation: ConversationId,
}

fn create_all(cluster: &mut Cluster, keys: &Unsealed, entropy: &mut Seeded) -> Names {
    let tenant = keys
        .new_tenant(&cluster.rows, &tenant_id(), NOW, entropy)
        .expect("prepares")
        .expect("the name is free");
    assert_eq!(cluster.create(&tenant), KeyOutcome::Created);
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds")
        .expect("was created");

    let visitor = keys
        .new_subject(&cluster.rows, &tenant, "visitor/7", NOW, entropy)
        .expect("prepares")
        .expect("the name is free");
    assert_eq!(cluster.create(&visitor), KeyOutcome::Created);
    let bucket = keys
        .new_bucket(&cluster.rows, &tenant, bucket(20_000), NOW, entropy)
        .expect("prepares")
        .expect("the name is free");
    assert_eq!(cluster.create(&bucket), KeyOutcome::Created);
    let conversation = keys
        .new_conversation(
            &cluster.rows,
            &tenant,
            Some(visitor.kid),
            Some(b"ticket-1"),
            NOW,
            entropy,
        )
        .expect("prepares")
        .expect("the name is free");
    assert_eq!(cluster.create(&conversation), KeyOutcome::Created);
    Names {
        visitor: visitor.kid,
        bucket: bucket.kid,
        conversation: ConversationId::from(&conversation),
    }
}

fn refs_of(cluster: &Cluster, keys: &Unsealed, names: &Names) -> KeyRefs {
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds")
        .expect("it exists");
    let newest = |kid| {
        keys.key(&cluster.rows, kid)
            .expect("the lookup succeeds")
            .expect("it exists")
            .newest()
    };
    let refs = vec![
        newest(names.visitor),
        newest(names.conversation.kid()),
        newest(names.bucket),
        tenant.key().newest(),
    ];
    KeyRefs::new(refs).expect("a list in order")
}

fn message_aad(names: &Names) -> MessageAad {
    MessageAad {
        realm: REALM,
        conversation: names.conversation,
        message: MessageId([9; 16]),
        envelope: 0,
        day: Day(20_000),
    }
}

#[test]
fn expired_day_accepts_no_data_although_its_key_exists() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let ring = keyring(&cluster, &root);
    let keys = ring.unsealed().expect("unsealed");
    let names = create_all(&mut cluster, &keys, &mut Seeded(2));
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds");
    let tenant = tenant.expect("it exists");
    let find = |cluster: &Cluster| keys.bucket(&cluster.rows, &tenant, bucket(20_000));
    assert_eq!(find(&cluster).expect("the lookup succeeds"), Some(names.bucket));
    assert_eq!(keys.held_bucket(&tenant, bucket(20_000)), Some(names.bucket));
    // Advance the time on a majority of clocks, without expiring a key.
    let end = Day(20_000).end().after_days(limits::RETENTION_DAYS_DEFAULT);
    let expire = Command::Expire(Expire {
        clocks: (1..=2).map(|node| (NodeId(node), end)).collect(),
        keys: Vec::new(),
    });
    assert_eq!(cluster.propose(&expire.encode()), Reply::Done);
    ring.reconcile(&cluster.rows).expect("follows");
    assert_eq!(keys.held_bucket(&tenant, bucket(20_000)), None);
    assert_matches!(find(&cluster), Err(KeyringError::DayOver));
    let new = keys.new_bucket(&cluster.rows, &tenant, bucket(20_000), NOW, &mut Seeded(3));
    assert!(matches!(new, Err(KeyringError::DayOver)));
    // Data already in the bucket stays readable until its key is erased.
    assert!(
        keys.key(&cluster.rows, names.bucket)
            .expect("the lookup succeeds")
            .is_some()
    );
}

#[test]
fn created_keys_are_found_by_name_after_a_restart() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let first = keyring(&cluster, &root);
    let names = create_all(&mut cluster, &first.unsealed().expect("unsealed"), &mut Seeded(2));

    // Another process with the same root and an empty cache.
    let second = keyring(
        &cluster,
        &RootKey::decode(&arena(), &root.encode()).expect("its own encoding"),
    );
    let keys = second.unsealed().expect("unsealed");
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds")
        .expect("it exists");
    let found = keys
        .subject(&cluster.rows, &tenant, "visitor/7")
        .expect("the lookup succeeds");
    assert_eq!(found, Some(names.visitor));
    let found = keys
        .bucket(&cluster.rows, &tenant, bucket(20_000))
        .expect("the lookup succeeds");
    assert_eq!(found, Some(names.bucket));
    let found = keys
        .conversation_id(&cluster.rows, &tenant, b"ticket-1")
        .expect("the lookup succeeds");
    assert_eq!(found, Some(names.conversation));
    assert_eq!(
        names.conversation.shard(),
        names.visitor.shard(),
        "a conversation is on its principal's shard"
    );
    assert_eq!(
        refs_of(&cluster, &keys, &names).as_slice()[0].kind,
        KeyKind::Subject
    );
}

#[test]
fn an_unknown_name_has_no_key() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let keyring = keyring(&cluster, &root);
    let keys = keyring.unsealed().expect("unsealed");
    assert!(
        keys.tenant(&cluster.rows, &tenant_id())
            .expect("the lookup succeeds")
            .is_none()
    );
    create_all(&mut cluster, &keys, &mut Seeded(2));
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds")
        .expect("it exists");
    assert_eq!(
        keys.subject(&cluster.rows, &tenant, "visitor/8")
            .expect("the lookup succeeds"),
        None
    );
    assert_eq!(
        keys.conversation_id(&cluster.rows, &tenant, b"visitor/7")
            .expect("the lookup succeeds"),
        None
    );
    assert!(
        keys.key(&cluster.rows, Kid([1; 16]))
            .expect("the lookup succeeds")
            .is_none()
    );
    assert!(
        keys.conversation(&cluster.rows, &ConversationId([1; 16]))
            .expect("the lookup succeeds")
            .is_none()
    );
}

#[test]
fn two_creations_under_one_name_give_one_key() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let keyring = keyring(&cluster, &root);
    let keys = keyring.unsealed().expect("unsealed");
    let names = create_all(&mut cluster, &keys, &mut Seeded(2));
    let tenant = keys
        .tenant(&cluster.rows, &tenant_id())
        .expect("the lookup succeeds")
        .expect("it exists");
    let taken = keys
        .new_subject(&cluster.rows, &tenant, "visitor/7", NOW, &mut Seeded(3))
        .expect("prepares");
    assert_eq!(
        taken.err(),
        Some(names.visitor),
        "a name in use was assigned again"
    );
    // Two nodes prepare concurrently, before either key exists.
    let prepare = |seed| {
        keys.new_subject(&cluster.rows, &tenant, "visitor/8", NOW, &mut Seeded(seed))
            .expect("prepares")
            .expect("the name is free")
    };
    let first = prepare(4);
    let late = prepare(5);
    assert_ne!(late.kid, first.kid);
    assert_eq!(cluster.create(&first), KeyOutcome::Created);
    assert_eq!(cluster.create(&late), KeyOutcome::Exists);
    let found = |name| {
        keys.subject(&cluster.rows, &tenant, name)
            .expect("the lookup succeeds")
    };
    assert_eq!(
        (found("visitor/7"), found("visitor/8")),
        (Some(names.visitor), Some(first.kid))
    );
    assert!(
        keys.key(&cluster.rows, late.kid)
            .expect("the lookup succeeds")
            .is_none(),
        "the later key was never created"
    );
}

#[test]
fn keyring_decrypts_its_messages_after_a_restart() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let first = keyring(&cluster, &root);
    let keys = first.unsealed().expect("unsealed");
    let names = create_all(&mut cluster, &keys, &mut Seeded(2));
    let refs = refs_of(&cluster, &keys, &names);
    let key = keys
        .content_key(&cluster.rows, &refs)
        .expect("derives")
        .expect("all exist");
    let sealed = seal(&key, &message_aad(&names), b"Guten Tag", &mut Seeded(4)).expect("seals");
    assert!(!sealed.windows(9).any(|part| part == b"Guten Tag"));

    let second = keyring(&cluster, &root);
    let keys = second.unsealed().expect("unsealed");
    let key = keys
        .content_key(&cluster.rows, &refs)
        .expect("derives")
        .expect("all exist");
    assert_eq!(
        open(&key, &message_aad(&names), &sealed).expect("opens").expose(),
        b"Guten Tag"
    );
    let elsewhere = MessageAad {
        message: MessageId([8; 16]),
        ..message_aad(&names)
    };
    assert!(
        open(&key, &elsewhere, &sealed).is_err(),
        "an envelope was moved to another message"
    );
}

#[test]
fn key_unknown_to_the_state_is_not_treated_as_erased() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let keyring = keyring(&cluster, &root);
    let keys = keyring.unsealed().expect("unsealed");
    let names = create_all(&mut cluster, &keys, &mut Seeded(2));
    let refs = refs_of(&cluster, &keys, &names);
    let changed = |change: fn(&mut KeyRef)| {
        let mut refs = refs.as_slice().to_vec();
        change(&mut refs[0]);
        let refs = KeyRefs::new(refs).expect("a list in order");
        keys.content_key(&cluster.rows, &refs)
    };
    // The reference came from a data group that is further ahead.
    let unknown = changed(|key_ref| key_ref.kid = Kid([1; 16]));
    assert_matches!(unknown, Err(KeyringError::Behind));
    let no_generation = changed(|key_ref| key_ref.generation += 1);
    assert!(no_generation.expect("the lookup succeeds").is_none());
}

#[test]
fn sealed_keyring_returns_no_keys_and_can_be_unsealed() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let keyring = keyring(&cluster, &root);
    create_all(
        &mut cluster,
        &keyring.unsealed().expect("unsealed"),
        &mut Seeded(2),
    );
    keyring.seal();
    assert!(matches!(keyring.unsealed(), Err(KeyringError::Sealed)));
    keyring.unseal(&cluster.rows, &root).expect("the same root");
    let keys = keyring.unsealed().expect("unsealed");
    assert!(
        keys.tenant(&cluster.rows, &tenant_id())
            .expect("the lookup succeeds")
            .is_some()
    );
}

#[test]
fn another_root_is_refused_by_its_commitment() {
    let (cluster, root) = Cluster::bootstrap(1);
    let keyring = keyring(&cluster, &root);
    keyring.seal();
    let other = other_root(99);
    assert!(matches!(
        keyring.unseal(&cluster.rows, &other),
        Err(KeyringError::WrongRoot)
    ));
    assert!(
        matches!(keyring.unsealed(), Err(KeyringError::Sealed)),
        "a refused root left keys behind"
    );
}

#[test]
fn another_root_opens_nothing_even_under_a_forged_commitment() {
    let (mut cluster, root) = Cluster::bootstrap(1);
    let names = {
        let keyring = keyring(&cluster, &root);
        create_all(
            &mut cluster,
            &keyring.unsealed().expect("unsealed"),
            &mut Seeded(2),
        )
    };
    let other = other_root(99);
    cluster.forge_commitment(&root, &other);
    assert_eq!(
        control::epoch(&cluster.rows)
            .expect("decodes")
            .expect("it exists")
            .root_commit,
        other.commitment()
    );
    let sealed = crate::support::sealed_keyring();
    assert_matches!(sealed.unseal(&cluster.rows, &other), Err(KeyringError::Fault(_)));
    assert!(sealed.unsealed().is_err());
    // A row of the real tree does not exist in another realm's tree.
    let (foreign, foreign_root) = Cluster::bootstrap(5);
    let keyring = keyring(&foreign, &foreign_root);
    let keys = keyring.unsealed().expect("unsealed");
    assert!(
        keys.key(&foreign.rows, names.visitor)
            .expect("the lookup succeeds")
            .is_none()
    );
}

#[test]
fn no_root_is_accepted_before_genesis() {
    let keyring = crate::support::sealed_keyring();
    let root = other_root(1);
    let empty = crate::support::Rows::default();
    assert_matches!(keyring.unseal(&empty, &root), Err(KeyringError::WrongRoot));
}
