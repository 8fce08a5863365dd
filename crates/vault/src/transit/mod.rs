//! The `transit` provider: one key per slot on an OpenBao or Vault server, deleted together with the slot.
//!
//! The server only wraps a slot's key, and sees neither the secret nor its ciphertext. How thoroughly it
//! erases deleted keys from its disks, Raft log, snapshots and backups is its operator's responsibility.

mod address;
mod client;
mod engine;
mod keys;

use std::path::{Path, PathBuf};
use std::time::Duration;

use eunoe_crypto::{Entropy, SecretBytes};
use eunoe_types::TimeMs;

pub use self::address::{TransitAddress, TransitAddressError};
use self::client::Client;
use self::keys::ServerKeys;
use crate::wrapped::{LostVault, Retention, WrappedVault};
use crate::{Destroyed, ErasableVault, Slot, VaultClass, VaultDescriptor, VaultError};

const KIND: &str = "transit";
/// The only type of storage that keeps no copy of a deleted key.
const VOLATILE_STORAGE: &str = "inmem";
const SECONDS_PER_DAY: u64 = 86_400;

/// Selects the server that stores the keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransitOptions {
    /// The server's address.
    pub address: TransitAddress,
    /// The CA of the server's certificate. Required for `https`.
    pub ca_file: Option<PathBuf>,
    /// A file that contains a token on one line. It is read on every call.
    pub token_file: PathBuf,
    /// The id of the node that owns the keys. It is part of their names.
    pub node: u64,
    /// The number of days for which the server's operator retains copies of a deleted key. Until then the
    /// slot does not count as destroyed. With `None`, it counts as destroyed only if the server keeps its
    /// keys in memory alone.
    pub retention_days: Option<u32>,
}

/// A vault whose keys are in a transit engine.
pub struct TransitVault {
    vault: WrappedVault<ServerKeys>,
    retention_days: Option<u32>,
}

impl TransitVault {
    /// Creates a vault with its catalog at `path`, which must not exist. The server need not be reachable.
    /// `now` returns the wall-clock time.
    pub fn create(
        path: &Path,
        options: &TransitOptions,
        now: Box<dyn Fn() -> TimeMs + Send + Sync>,
        entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let keys = connect(options)?;
        let vault = WrappedVault::create(path, KIND, keys, retention(options, now), entropy)?;
        Ok(Self {
            vault,
            retention_days: options.retention_days,
        })
    }

    /// Opens the vault with its catalog at `path`. The server need not be reachable, because a node may start
    /// before it.
    pub fn open(
        path: &Path,
        options: &TransitOptions,
        now: Box<dyn Fn() -> TimeMs + Send + Sync>,
        entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let keys = connect(options)?;
        let vault = WrappedVault::open(path, KIND, keys, retention(options, now), entropy)?;
        Ok(Self {
            vault,
            retention_days: options.retention_days,
        })
    }

    /// Opens the copy of a lost node's vault. Returns `None` if it is of another kind.
    pub fn open_copy(
        copy: &[u8],
        options: &TransitOptions,
        now: Box<dyn Fn() -> TimeMs + Send + Sync>,
    ) -> Result<Option<LostVault>, VaultError> {
        LostVault::open(copy, KIND, || connect(options), retention(options, now))
    }
}

impl TransitOptions {
    /// Checks the settings against the server, if that responds.
    pub fn check(&self) -> Result<(), VaultError> {
        match self.retention_days {
            Some(0) => connect(self).map(drop),
            Some(_) | None => Ok(()),
        }
    }
}

fn connect(options: &TransitOptions) -> Result<ServerKeys, VaultError> {
    let client = Client::new(
        options.address.clone(),
        options.ca_file.as_deref(),
        options.token_file.clone(),
    )?;
    if options.retention_days == Some(0) && client.storage_type().is_some_and(|it| it != VOLATILE_STORAGE) {
        return Err(VaultError::KeepsDeletedKeys);
    }
    Ok(ServerKeys::new(client, options.node))
}

fn retention(options: &TransitOptions, now: Box<dyn Fn() -> TimeMs + Send + Sync>) -> Retention {
    Retention {
        // A period of 0 is true only of volatile storage, which the server must confirm at each deletion.
        period: options
            .retention_days
            .filter(|days| *days > 0)
            .map(|days| Duration::from_secs(u64::from(days) * SECONDS_PER_DAY)),
        now,
    }
}

impl ErasableVault for TransitVault {
    fn descriptor(&self) -> VaultDescriptor {
        let (id, counter) = self.vault.identity();
        VaultDescriptor {
            kind: KIND,
            class: VaultClass::Delegated,
            id,
            counter,
            medium: match self.retention_days {
                Some(days @ 1..) => format!("transit engine, copies of deleted keys kept for {days} days"),
                Some(0) | None => {
                    "transit engine, copies of deleted keys kept for an unknown time".to_owned()
                }
            },
            unsafe_medium: None,
        }
    }

    fn put(&self, slot: Slot, secret: &SecretBytes) -> Result<(), VaultError> {
        self.vault.put(slot, secret)
    }

    fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
        self.vault.get(slot)
    }

    fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError> {
        self.vault.destroy(slot)
    }

    fn copy(&self, slot: Slot) -> Result<Option<Vec<u8>>, VaultError> {
        self.vault.copy(slot)
    }

    fn list(&self) -> Result<Vec<Slot>, VaultError> {
        self.vault.list()
    }

    fn pending(&self) -> Result<Vec<Slot>, VaultError> {
        self.vault.pending()
    }

    fn time_passed(&self, time: TimeMs) {
        self.vault.time_passed(time);
    }
}
