//! The key that content is sealed under. It is derived from all keys that own the content, so erasing any one
//! of them destroys it.

use eunoe_types::Encoder;
use zeroize::Zeroize;

use crate::hash::derive;
use crate::{KeyArena, KeyError, KeyRef, KeyRefs, LockedKey, SecretKey};

const CONTENT_CONTEXT: &str = "eunoe v1 content key";
const NONCE_CONTEXT: &str = "eunoe v1 nonce";
/// Bytes per key in the derivation input: length, kind, kid, generation and secret.
const PART_BYTES: usize = 1 + PART_CONTENT_BYTES;
const PART_CONTENT_BYTES: usize = 1 + 16 + 4 + SecretKey::BYTES;

/// A content key with the values that sealing needs precomputed, to keep the cost per message low.
///
/// It is stored in the arena and wiped on drop. A cache must drop it when a fence names one of its
/// [`refs`](Self::refs).
#[derive(Debug)]
pub struct ContentKey {
    refs: KeyRefs,
    refs_encoded: Box<[u8]>,
    key: LockedKey,
    nonce_key: LockedKey,
}

impl ContentKey {
    /// Derives the content key from these record keys. Their order does not matter.
    ///
    /// The derivation includes kind, kid and generation as well as the secret, so no two lists yield the same
    /// key.
    pub fn derive(arena: &KeyArena, record_keys: &[(KeyRef, &SecretKey)]) -> Result<Self, KeyError> {
        let refs = KeyRefs::new(
            record_keys
                .iter()
                .map(|(key_ref, _)| *key_ref)
                .collect::<Vec<_>>(),
        )?;
        let mut ordered = record_keys.to_vec();
        ordered.sort_unstable_by_key(|(key_ref, _)| *key_ref);
        let mut material = [0; KeyRefs::MAX * PART_BYTES];
        let (parts, _) = material.as_chunks_mut::<PART_BYTES>();
        for (part, (key_ref, secret)) in parts.iter_mut().zip(&ordered) {
            write_part(part, key_ref, secret);
        }
        let key = derive(CONTENT_CONTEXT, &[&material[..ordered.len() * PART_BYTES]]);
        material.zeroize();
        let nonce_key = derive(NONCE_CONTEXT, &[key.expose()]);
        let mut encoded = Encoder::new();
        refs.encode(&mut encoded);
        Ok(Self {
            refs_encoded: encoded.finish().into_boxed_slice(),
            refs,
            key: arena.store(&key)?,
            nonce_key: arena.store(&nonce_key)?,
        })
    }

    /// The keys that it was derived from.
    pub fn refs(&self) -> &KeyRefs {
        &self.refs
    }

    pub(crate) fn refs_encoded(&self) -> &[u8] {
        &self.refs_encoded
    }

    pub(crate) fn key(&self) -> &SecretKey {
        &self.key
    }

    pub(crate) fn nonce_key(&self) -> &SecretKey {
        &self.nonce_key
    }
}

fn write_part(part: &mut [u8], key_ref: &KeyRef, secret: &SecretKey) {
    part[0] = PART_CONTENT_BYTES as u8;
    part[1] = key_ref.kind.tag();
    part[2..18].copy_from_slice(key_ref.kid.as_bytes());
    part[18..22].copy_from_slice(&key_ref.generation.to_le_bytes());
    part[22..].copy_from_slice(secret.expose());
}
