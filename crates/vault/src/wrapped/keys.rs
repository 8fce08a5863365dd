//! The interface that a wrapped vault requires of its key backend.

use eunoe_crypto::SecretBytes;

use crate::{Slot, VaultError};

/// The name of one key. Names are unique, because vault ids and key serials are random.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyName {
    /// The vault that the key belongs to.
    pub(crate) vault: [u8; 16],
    /// The slot whose secret it protects.
    pub(crate) slot: Slot,
    /// Identifies the key within that vault.
    pub(crate) serial: u64,
}

impl KeyName {
    /// The associated data of a ciphertext under this key.
    pub(crate) fn context(&self, domain: &[u8]) -> Vec<u8> {
        [
            domain,
            &self.vault,
            &self.slot.epoch.to_le_bytes(),
            &self.slot.attempt.to_le_bytes(),
            &self.serial.to_le_bytes(),
        ]
        .concat()
    }
}

/// An external store of non-exportable keys. Each key wraps one 32-byte secret, once, and is later deleted.
///
/// ### To ensure correctness
///
/// - Every call returns in bounded time.
/// - `wrap` returns only after the key is durable in the backend.
/// - `delete` succeeds only after a further query confirms that the backend has no such key.
/// - `list` returns every existing key of the vault. A backend that cannot determine this must fail.
pub(crate) trait KeyBackend: Send + Sync {
    /// Creates the key `name`, which must be new, and wraps `secret` under it.
    fn wrap(&self, name: &KeyName, secret: &SecretBytes) -> Result<Vec<u8>, VaultError>;

    /// Unwraps a secret. Returns `None` if the key is gone or did not wrap this ciphertext.
    fn unwrap(&self, name: &KeyName, wrapped: &[u8]) -> Result<Option<SecretBytes>, VaultError>;

    /// Deletes the key. Succeeds if it does not exist.
    fn delete(&self, name: &KeyName) -> Result<(), VaultError>;

    /// The keys of `vault` that exist.
    fn list(&self, vault: &[u8; 16]) -> Result<Vec<KeyName>, VaultError>;

    /// Like [`Self::list`] for the vault of `name`, and not older than the creation of that key.
    fn list_since(&self, name: &KeyName) -> Result<Vec<KeyName>, VaultError> {
        self.list(&name.vault)
    }

    /// Whether the backend reports that it keeps keys only in memory, so that a deleted key has no copies.
    fn is_volatile(&self) -> bool {
        false
    }
}
