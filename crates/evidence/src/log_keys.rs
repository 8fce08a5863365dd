//! The chain of keys that sign a log's checkpoints. The first entry contains the first key, and each key
//! signs the entry that names its successor.
//!
//! A verifier that trusts one of the keys therefore learns the current key from the log alone. A replaced key
//! is not valid for any tree that contains its replacement, so a party that kept it, such as a removed node,
//! cannot sign later checkpoints.

use crate::checkpoint::{Checkpoint, SignedCheckpoint};
use crate::encoding::{decode_origin, decode_realm};
use crate::key::{KeyName, SignatureType, VerifierKey};
use crate::leaf::{AttestationError, Leaf};

/// Maximum number of keys of one log.
pub const LOG_KEYS_MAX: usize = 100_000;

/// Why an entry's new log key is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogKeyError {
    /// The previous key did not sign the entry.
    #[error("the previous key did not sign the new key of the log: {0}")]
    Unsigned(#[from] AttestationError),
    /// More than [`LOG_KEYS_MAX`].
    #[error("the new key of the log exceeds the limit on the number of keys")]
    TooMany,
}

/// The keys of a log, according to the entries read so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogKeys {
    realm: [u8; 16],
    /// Each key with the size of the first tree that it signs.
    keys: Vec<(u64, [u8; 32])>,
}

impl LogKeys {
    /// Applies the entry at `index`. Entries must arrive in order; those that introduce no key have no
    /// effect.
    pub(crate) fn apply(&mut self, index: u64, leaf: &Leaf) -> Result<(), LogKeyError> {
        let key = if let Leaf::Genesis { realm, log_key, .. } = leaf
            && self.keys.is_empty()
        {
            self.realm = *realm;
            *log_key
        } else if let Leaf::LogKey(next) = leaf {
            let (_, before) = self.keys.last().ok_or(AttestationError::NoKey)?;
            next.signed.verify(&self.realm, Some(before))?;
            next.key
        } else {
            return Ok(());
        };
        if self.keys.len() == LOG_KEYS_MAX {
            return Err(LogKeyError::TooMany);
        }
        self.keys.push((index + 1, key));
        Ok(())
    }

    /// Returns the keys that sign trees of up to `size` entries. The last one signs the tree of that size.
    fn until(&self, size: u64) -> &[(u64, [u8; 32])] {
        &self.keys[..self.keys.partition_point(|(first, _)| *first <= size)]
    }

    /// Returns the key that must sign a checkpoint, if the entries specify one, as those of a Eunoe log do.
    pub fn of(&self, checkpoint: &Checkpoint) -> Option<VerifierKey> {
        let (_, key) = self.until(checkpoint.size()).last()?;
        self.verifier_key(checkpoint.origin(), key)
    }

    /// Whether any of the keys signed a checkpoint. If the checkpoint covers different entries, the holder of
    /// that key signed two logs. Cosignatures are not required.
    pub fn have_signed(&self, signed: &SignedCheckpoint) -> bool {
        let origin = signed.checkpoint().origin();
        let mut keys = self
            .keys
            .iter()
            .filter_map(|(_, key)| self.verifier_key(origin, key));
        keys.any(|key| signed.is_signed_by(&key))
    }

    /// Builds the verifier key for `origin`, if that origin belongs to this log's realm.
    fn verifier_key(&self, origin: &str, key: &[u8; 32]) -> Option<VerifierKey> {
        decode_realm(origin).filter(|realm| *realm == self.realm)?;
        VerifierKey::new(KeyName::new(origin).ok()?, SignatureType::Ed25519, key).ok()
    }

    /// Whether `key` is the checkpoint's signing key or one of its predecessors. It may belong to the log of
    /// an earlier incarnation, which is a prefix of this one.
    pub(crate) fn chains_from(&self, key: &VerifierKey, checkpoint: &Checkpoint) -> bool {
        let mut keys = self.until(checkpoint.size()).iter();
        let is_same_or_earlier = match (
            decode_origin(key.name().as_str()),
            decode_origin(checkpoint.origin()),
        ) {
            (Some((realm, incarnation)), Some((of, current))) => realm == of && incarnation <= current,
            (None, _) | (_, None) => false,
        };
        is_same_or_earlier && keys.any(|(_, known)| known == key.public_key())
    }
}
