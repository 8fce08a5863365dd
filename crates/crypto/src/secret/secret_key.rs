//! A short-lived 32-byte key. Long-lived keys are stored in the [`KeyArena`](crate::KeyArena).

use std::fmt;

use subtle::ConstantTimeEq;
use zeroize::Zeroize;

use crate::{Entropy, EntropyError};

/// 32 secret bytes, wiped when dropped.
///
/// It implements neither `Clone` nor `==`, so that copies are explicit and comparisons run in constant time.
#[repr(transparent)]
pub struct SecretKey([u8; SecretKey::BYTES]);

impl SecretKey {
    /// The length of a key in bytes.
    pub const BYTES: usize = 32;

    /// Generates a random key.
    pub fn generate(entropy: &mut dyn Entropy) -> Result<Self, EntropyError> {
        let mut key = Self([0; Self::BYTES]);
        entropy.fill(&mut key.0)?;
        Ok(key)
    }

    /// Copies `bytes`. The caller must wipe the original.
    pub const fn from_bytes(bytes: &[u8; Self::BYTES]) -> Self {
        Self(*bytes)
    }

    /// The bytes.
    pub fn expose(&self) -> &[u8; Self::BYTES] {
        &self.0
    }

    /// The bytes, for writing.
    pub(crate) fn expose_mut(&mut self) -> &mut [u8; Self::BYTES] {
        &mut self.0
    }

    /// Compares for equality in constant time.
    pub fn matches(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }

    /// Returns an explicit copy.
    pub fn duplicate(&self) -> Self {
        Self(self.0)
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretKey(…)")
    }
}

impl Drop for SecretKey {
    fn drop(&mut self) {
        #[cfg(feature = "key-observer")]
        super::observer::show(&self.0);
        self.0.zeroize();
    }
}
