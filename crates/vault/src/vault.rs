//! The contract of a vault.

use eunoe_crypto::SecretBytes;
use eunoe_types::TimeMs;

use crate::{VaultDescriptor, VaultError};

/// The maximum number of secrets in a vault. Enough for the current and next epoch and the leftovers of
/// aborted attempts, with a margin.
pub const SLOTS: usize = 16;
/// The maximum size of a secret in bytes: enough for a share with all its deferred shares. The minimum is one
/// byte.
pub const SECRET_BYTES_MAX: usize = 3072;

/// The address of one secret: one attempt at one epoch. A slot is never reused for different content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    /// The epoch.
    pub epoch: u64,
    /// The attempt number.
    pub attempt: u32,
}

impl From<(u64, u32)> for Slot {
    fn from((epoch, attempt): (u64, u32)) -> Self {
        Self { epoch, attempt }
    }
}

impl From<Slot> for (u64, u32) {
    fn from(slot: Slot) -> Self {
        (slot.epoch, slot.attempt)
    }
}

/// Rejects an empty or oversized secret before any request or write.
pub(crate) fn check_secret(secret: &SecretBytes) -> Result<(), VaultError> {
    if secret.is_empty() {
        return Err(VaultError::Empty);
    }
    if secret.len() > SECRET_BYTES_MAX {
        return Err(VaultError::TooLarge);
    }
    Ok(())
}

/// The outcome of destroying a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Destroyed {
    /// Nothing of the secret remains in the vault, or it was never there.
    Now,
    /// The provider deletes it later. Until then the secret counts as recoverable.
    Pending {
        /// When it will be gone.
        until: TimeMs,
    },
}

/// A store for a few secrets that can destroy each of them permanently.
///
/// The methods block on a disk, a token or a network. Call them on a blocking thread, never from an async
/// task. The trait is blocking because token libraries are, because it then needs no runtime in the
/// simulator, and because blocking costs nothing at one call per epoch.
///
/// ### To ensure correctness
///
/// - `put` returns only after the secret is durable and was read back. It never changes a slot that holds a
///   different secret, and repeating it with the same secret succeeds.
/// - After `destroy` returns [`Destroyed::Now`], the secret cannot be recovered from any later copy of the
///   vault's whole medium. `destroy` is idempotent. A crash during it leaves the slot either readable or
///   unrecoverable, and listed until it is fully destroyed.
/// - `list` returns every slot that may still hold something. A node's attestation is based on it.
pub trait ErasableVault: Send + Sync {
    /// What kind of vault this is, for attestations and status.
    fn descriptor(&self) -> VaultDescriptor;

    /// Stores `secret`, of 1 to [`SECRET_BYTES_MAX`] bytes, in `slot`.
    fn put(&self, slot: Slot, secret: &SecretBytes) -> Result<(), VaultError>;

    /// The secret in `slot`.
    fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError>;

    /// Destroys the secret in `slot`.
    fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError>;

    /// All slots that may hold something, in order.
    fn list(&self) -> Result<Vec<Slot>, VaultError>;

    /// The listed slots, in order, that are [`Destroyed::Pending`] with nothing left to delete. Destroying
    /// them again has no effect.
    fn pending(&self) -> Result<Vec<Slot>, VaultError> {
        Ok(Vec::new())
    }

    /// A copy of `slot` for a backup, which [`crate::LostVault`] opens. `None` if the slot holds nothing.
    ///
    /// Only a vault whose [`Self::destroy`] also ends every copy may return one. A copy of a `file` vault would undo
    /// erasures.
    fn copy(&self, _slot: Slot) -> Result<Option<Vec<u8>>, VaultError> {
        Ok(None)
    }

    /// Reports the time that a majority of the nodes' clocks have reached. After the first call, this node's
    /// clock alone cannot end a pending destruction.
    fn time_passed(&self, _time: TimeMs) {}
}
