//! Keys that exist only in the memory of one process, and hash what is searched for.

use crate::hash::derive;
use crate::{ArenaError, Entropy, KeyArena, KeyError, LockedKey, SecretKey};

/// A random key for hashes that never leave the process.
#[derive(Debug)]
pub struct SearchKey(LockedKey);

impl SearchKey {
    /// Generates one.
    pub fn generate(arena: &KeyArena, entropy: &mut dyn Entropy) -> Result<Self, KeyError> {
        Ok(Self(arena.store(&SecretKey::generate(entropy)?)?))
    }

    /// Derives a successor, from which this key cannot be computed.
    pub fn next(&self, arena: &KeyArena) -> Result<Self, ArenaError> {
        let key = derive("eunoe v1 next search key", &[self.0.expose()]);
        Ok(Self(arena.store(&key)?))
    }

    /// Returns the keyed hash of some bytes.
    pub fn hash(&self, bytes: &[u8]) -> [u8; 32] {
        blake3::keyed_hash(self.0.expose(), bytes).into()
    }
}
