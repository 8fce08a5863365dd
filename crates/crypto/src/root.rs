//! The epoch root, which directly or indirectly wraps every other key. The whole root exists only in memory,
//! never in a log, vault, snapshot or backup. See [`crate::Sharing`] for how it is generated and stored.

use eunoe_types::{DecodeError, Decoder};

use crate::commitment::root_commitment;
use crate::tree::PageKeys;
use crate::{Commitment, KeyArena, KeyError, LockedKey, SecretBytes, SecretKey};

pub(crate) const VERSION: u8 = 1;
/// Encoding tag of the whole root, as sent from one process's memory to another's.
const FORM_WHOLE: u8 = 0;
/// Encoding tag of a share, as stored in vaults.
pub(crate) const FORM_SHARE: u8 = 1;
/// Encoding tag of a share that is followed by the deferred shares of absent holders.
pub(crate) const FORM_SHARE_WITH_DEFERRED: u8 = 2;

/// The root of one epoch.
#[derive(Debug)]
pub struct RootKey(LockedKey);

impl RootKey {
    /// Stores a root that was generated elsewhere in this crate.
    pub(crate) fn store(arena: &KeyArena, key: &SecretKey) -> Result<Self, KeyError> {
        Ok(Self(arena.store(key)?))
    }

    /// The public commitment to it.
    pub fn commitment(&self) -> Commitment {
        root_commitment(&self.0)
    }

    /// The keys that the `meta` page and both trees' top pages are sealed under.
    pub fn page_keys(&self) -> PageKeys {
        PageKeys::derive(&self.0)
    }

    /// Copies the root into `arena`, where it counts among that handle's keys.
    pub fn copy_into(&self, arena: &KeyArena) -> Result<Self, KeyError> {
        Self::store(arena, &self.0)
    }

    /// Encodes the root for sending to another process's memory. No vault ever stores this encoding.
    pub fn encode(&self) -> SecretBytes {
        encode_whole(&self.0)
    }

    /// Decodes the output of `encode`. The caller must compare [`commitment`](Self::commitment) with the
    /// epoch's.
    pub fn decode(arena: &KeyArena, bytes: &SecretBytes) -> Result<Self, KeyError> {
        let key = decode_whole(bytes.expose())?;
        Ok(Self(arena.store(&key)?))
    }
}

fn encode_whole(key: &SecretKey) -> SecretBytes {
    let mut bytes = Vec::with_capacity(2 + SecretKey::BYTES);
    bytes.extend_from_slice(&[VERSION, FORM_WHOLE]);
    bytes.extend_from_slice(key.expose());
    SecretBytes::new(bytes)
}

fn decode_whole(bytes: &[u8]) -> Result<SecretKey, DecodeError> {
    let mut d = Decoder::new(bytes);
    for expected in [VERSION, FORM_WHOLE] {
        let found = d.u8()?;
        if found != expected {
            return Err(DecodeError::UnknownTag(found));
        }
    }
    let key: &[u8; SecretKey::BYTES] = d
        .fixed(SecretKey::BYTES)?
        .try_into()
        .map_err(|_| DecodeError::Truncated)?;
    d.finish()?;
    Ok(SecretKey::from_bytes(key))
}

/// Decodes a root and encodes it again.
#[cfg(feature = "fuzzing")]
pub(crate) fn recode(
    bytes: &eunoe_types::fuzzing::Bytes,
) -> Result<eunoe_types::fuzzing::Bytes, DecodeError> {
    Ok(encode_whole(&decode_whole(bytes)?).expose().to_vec().into())
}
