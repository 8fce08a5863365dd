//! Helpers that create named keys of every kind, and messages encrypted under them.

use std::sync::Arc;

use eunoe_core::control::KeyOutcome;
use eunoe_crypto::{Entropy, KeyRefs, MessageAad, open, seal};
use eunoe_keyring::{PreparedKey, Tenant, Unsealed};
use eunoe_types::{Bucket, ConversationId, Day, Kid, MessageId, RetentionClass, TenantId};

use super::{Cluster, NOW, REALM, Seeded};

/// Creates a prepared key in the cluster.
pub fn created(cluster: &mut Cluster, key: Result<PreparedKey, Kid>) -> Kid {
    let key = key.expect("the name is free");
    assert_eq!(cluster.create(&key), KeyOutcome::Created);
    key.kid
}

pub fn tenant(cluster: &Cluster, keys: &Unsealed, name: &TenantId) -> Arc<Tenant> {
    keys.tenant(&cluster.rows, name)
        .expect("the lookup succeeds")
        .expect("the tenant exists")
}

pub fn new_tenant(cluster: &mut Cluster, keys: &Unsealed, name: &TenantId, entropy: &mut dyn Entropy) -> Kid {
    let key = keys
        .new_tenant(&cluster.rows, name, NOW, entropy)
        .expect("prepares");
    created(cluster, key)
}

pub fn new_subject(
    cluster: &mut Cluster,
    keys: &Unsealed,
    of: &TenantId,
    name: &str,
    entropy: &mut dyn Entropy,
) -> Kid {
    let tenant = tenant(cluster, keys, of);
    let key = keys
        .new_subject(&cluster.rows, &tenant, name, NOW, entropy)
        .expect("prepares");
    created(cluster, key)
}

/// A day's bucket in the default retention class.
pub fn bucket(day: u32) -> Bucket {
    Bucket {
        class: RetentionClass::default(),
        day: Day(day),
    }
}

pub fn new_bucket(
    cluster: &mut Cluster,
    keys: &Unsealed,
    of: &TenantId,
    day: u32,
    entropy: &mut dyn Entropy,
) -> Kid {
    let tenant = tenant(cluster, keys, of);
    let key = keys
        .new_bucket(&cluster.rows, &tenant, bucket(day), NOW, entropy)
        .expect("prepares");
    created(cluster, key)
}

/// Creates a support conversation if there is a principal, or else a peer conversation.
pub fn new_conversation(
    cluster: &mut Cluster,
    keys: &Unsealed,
    of: &TenantId,
    principal: Option<Kid>,
    name: Option<&str>,
    entropy: &mut dyn Entropy,
) -> Kid {
    let tenant = tenant(cluster, keys, of);
    let reference = name.map(str::as_bytes);
    let key = keys
        .new_conversation(&cluster.rows, &tenant, principal, reference, NOW, entropy)
        .expect("prepares");
    created(cluster, key)
}

/// References to keys that are all in use, in canonical list order.
pub fn refs(cluster: &Cluster, keys: &Unsealed, kids: &[Kid]) -> KeyRefs {
    let newest = |kid: &Kid| {
        let key = keys.key(&cluster.rows, *kid).expect("the lookup succeeds");
        key.expect("is in use").newest()
    };
    let mut list: Vec<_> = kids.iter().map(newest).collect();
    list.sort_by_key(|key_ref| (key_ref.kind.tag(), key_ref.kid));
    KeyRefs::new(list).expect("a list in order")
}

fn message_aad() -> MessageAad {
    MessageAad {
        realm: REALM,
        conversation: ConversationId([7; 16]),
        message: MessageId([9; 16]),
        envelope: 0,
        day: Day(20_000),
    }
}

/// A message that decrypts only with the keys it was encrypted under.
pub struct Message {
    pub refs: KeyRefs,
    sealed: Vec<u8>,
}

impl Message {
    pub fn encrypted_for(cluster: &Cluster, keys: &Unsealed, kids: &[Kid]) -> Self {
        let refs = refs(cluster, keys, kids);
        let key = keys.content_key(&cluster.rows, &refs).expect("derives");
        let key = key.expect("all are in use");
        Self {
            sealed: seal(&key, &message_aad(), b"Guten Tag", &mut Seeded(9)).expect("seals"),
            refs,
        }
    }

    /// Whether the message can be read. False if the keyring withholds one of its keys.
    pub fn decrypts(&self, cluster: &Cluster, keys: &Unsealed) -> bool {
        let key = keys
            .content_key(&cluster.rows, &self.refs)
            .expect("the lookup succeeds");
        key.is_some_and(|key| {
            let text = open(&key, &message_aad(), &self.sealed).expect("the same key as before");
            text.expose() == b"Guten Tag"
        })
    }
}
