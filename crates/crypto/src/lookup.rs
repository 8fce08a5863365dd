//! Keyed hashes that recognise a retried request without storing the request, and a requester without storing
//! the name.

use eunoe_types::{ErasureId, MessageId, RequesterMac};

use crate::hash::{derive, keyed};
use crate::{ArenaError, KeyArena, LockedKey, SecretKey};

/// The lookup key of a conversation or a tenant. It never rotates and is erased with its owner
/// (docs/design/erasure.md, rule R10).
#[derive(Debug)]
pub struct LookupKey(LockedKey);

impl LookupKey {
    /// Derives it from the *first* generation of the record key.
    pub fn derive(arena: &KeyArena, first_key: &SecretKey) -> Result<Self, ArenaError> {
        let key = derive("eunoe v1 lookup key", &[first_key.expose()]);
        Ok(Self(arena.store(&key)?))
    }

    /// Holds the key that its owner had before a move.
    pub fn inherited(arena: &KeyArena, key: &SecretKey) -> Result<Self, ArenaError> {
        arena.store(key).map(Self)
    }

    /// Returns a copy for the cluster to which its owner moves.
    pub fn for_move(&self) -> SecretKey {
        SecretKey::from_bytes(self.0.expose())
    }

    /// The id of the message that `request_id` appends. The same request always yields the same id.
    pub fn message_id(&self, request_id: &[u8]) -> MessageId {
        MessageId(keyed(&self.0, &[request_id]))
    }
}

/// Identifies the requester of an erasure for as long as the target key exists.
#[derive(Debug)]
pub struct RequesterKey(SecretKey);

impl RequesterKey {
    /// Derives it from the blind of the target key's public commitment. The blind is erased with that key.
    pub fn derive(blind: &SecretKey) -> Self {
        Self(derive("eunoe v1 requester key", &[blind.expose()]))
    }

    /// The id of an erasure that its own subject requests. The same request always yields the same id.
    pub fn own_erasure(&self, request_id: &[u8]) -> ErasureId {
        ErasureId(keyed(&self.0, &[&[1], request_id]))
    }

    /// MAC of the requester's name. The same requester has a different MAC for each erasure.
    pub fn requester(&self, erasure: &ErasureId, name: &[u8]) -> RequesterMac {
        RequesterMac(keyed(&self.0, &[&[2], erasure.as_bytes(), name]))
    }
}
