//! Vaults with an external key backend. Each secret is encrypted under its own key, which is wrapped by a key
//! that never leaves the backend. Both ciphertexts are stored in a catalog file. Destroying a secret deletes
//! the backend's key.
//!
//! The backend never sees the secret, and copies of the file are useless without the backend.

mod catalog;
mod claim;
mod keys;
mod lost;

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_crypto::{Entropy, SealError, SealingKey, SecretBytes, SecretKey};
use eunoe_types::TimeMs;

use self::catalog::State;
pub(crate) use self::catalog::{Catalog, CatalogFile, PENDING_MAX};
pub use self::claim::Claimant;
use self::claim::unclaimed;
pub(crate) use self::keys::{KeyBackend, KeyName};
pub use self::lost::{ClaimedVault, Emptied, LostVault};
use crate::vault::check_secret;
use crate::{Destroyed, SLOTS, Slot, VaultError};

const SEAL_DOMAIN: &[u8] = b"eunoe/vault/wrapped/v1";
/// Added to the time of a deletion whose retention period is unknown, in place of that period. No clock
/// reaches the sum.
const UNKNOWN_PERIOD_MS: u64 = 1 << 62;

/// How long copies of a deleted key are retained, and the clock that measures it.
pub(crate) struct Retention {
    /// `None` if it is unknown. Copies then do not expire until the vault is opened with a period.
    pub(crate) period: Option<Duration>,
    pub(crate) now: Box<dyn Fn() -> TimeMs + Send + Sync>,
}

impl Retention {
    /// No retention: a deleted key is gone immediately.
    pub(crate) fn none() -> Self {
        Self {
            period: Some(Duration::ZERO),
            now: Box::new(TimeMs::default),
        }
    }

    /// When the copies of a key that is deleted now will expire. `passed` is the time that a majority of
    /// clocks have reached.
    fn expiry(&self, passed: Option<TimeMs>) -> TimeMs {
        let now = (self.now)().max(passed.unwrap_or_default());
        TimeMs(now.0.saturating_add(self.period_ms()))
    }

    /// Applies the period to the slots that were destroyed while it was unknown.
    fn resolve(&self, catalog: &mut Catalog) {
        for (_, state) in &mut catalog.slots {
            if let State::Pending { until } = state
                && let Some(deleted_at) = until.0.checked_sub(UNKNOWN_PERIOD_MS)
            {
                *until = TimeMs(deleted_at.saturating_add(self.period_ms()));
            }
        }
    }

    fn period_ms(&self) -> u64 {
        let known = self
            .period
            .and_then(|period| u64::try_from(period.as_millis()).ok());
        known.unwrap_or(UNKNOWN_PERIOD_MS)
    }
}

/// A vault whose keys are in an external backend.
pub(crate) struct WrappedVault<K> {
    keys: K,
    retention: Retention,
    // Outside the lock, because async tasks read these while a call waits for the backend.
    id: [u8; 16],
    counter: AtomicU64,
    // Held for the whole of each call, so that the data it read cannot change before it writes.
    state: Mutex<Inner>,
}

struct Inner {
    file: CatalogFile,
    entropy: Box<dyn Entropy>,
    /// The time that a majority of the nodes' clocks have reached, once it has been reported.
    passed: Option<TimeMs>,
}

impl<K: KeyBackend> WrappedVault<K> {
    /// Creates a vault at `path`, which must not exist.
    pub(crate) fn create(
        path: &Path,
        kind: &str,
        keys: K,
        retention: Retention,
        mut entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let mut id = [0; 16];
        entropy.fill(&mut id).map_err(SealError::from)?;
        let catalog = Catalog {
            kind: kind.to_owned(),
            id,
            counter: 0,
            slots: Vec::new(),
        };
        let file = CatalogFile::create(path, &catalog)?;
        Ok(Self::from_parts(file, &catalog, keys, retention, entropy))
    }

    /// Opens the vault at `path`.
    pub(crate) fn open(
        path: &Path,
        kind: &str,
        keys: K,
        retention: Retention,
        entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let file = CatalogFile::lock(path)?;
        let catalog = file.read()?;
        if catalog.kind != kind {
            return Err(VaultError::Damaged(
                "its catalog belongs to another kind of vault",
            ));
        }
        Ok(Self::from_parts(file, &catalog, keys, retention, entropy))
    }

    fn from_parts(
        file: CatalogFile,
        catalog: &Catalog,
        keys: K,
        retention: Retention,
        entropy: Box<dyn Entropy>,
    ) -> Self {
        Self {
            keys,
            retention,
            id: catalog.id,
            counter: AtomicU64::new(catalog.counter),
            state: Mutex::new(Inner {
                file,
                entropy,
                passed: None,
            }),
        }
    }

    /// The vault's id and change counter.
    pub(crate) fn identity(&self) -> ([u8; 16], u64) {
        (self.id, self.counter.load(Ordering::Relaxed))
    }

    /// See [`crate::ErasableVault::put`].
    pub(crate) fn put(&self, slot: Slot, secret: &SecretBytes) -> Result<(), VaultError> {
        check_secret(secret)?;
        let mut inner = self.lock();
        let mut catalog = self.read(&inner)?;
        match catalog.get(slot) {
            Some(State::Held { .. }) => {
                let held = decrypt_slot(&self.keys, &catalog, slot)?;
                return if held.matches(secret) {
                    inner.file.sync()
                } else {
                    Err(VaultError::Taken(slot))
                };
            }
            // The secret may still be recoverable from copies, so the slot must not be reused.
            Some(State::Pending { .. }) => return Err(VaultError::Dead(slot)),
            None => {}
        }
        if catalog.counts().0 >= SLOTS {
            return Err(VaultError::Full);
        }
        // An earlier call may have stopped after creating its key but before writing the catalog.
        self.delete_all(&catalog, slot)?;
        let name = KeyName {
            vault: catalog.id,
            slot,
            serial: serial(inner.entropy.as_mut())?,
        };
        let state = self.encrypt_slot(&name, secret, inner.entropy.as_mut())?;
        // A restore deletes the keys that it lists after its claim, which need not include this one.
        unclaimed(self.keys.list_since(&name)?)?;
        catalog.set(slot, Some(state));
        match decrypt_slot(&self.keys, &catalog, slot) {
            Ok(stored) if stored.matches(secret) => {}
            Ok(_) => return Err(VaultError::ReadBack),
            // A replicated backend may not have the new key everywhere yet.
            Err(VaultError::Dead(_)) => {
                return Err(VaultError::Lagging {
                    what: "reading a new secret back",
                });
            }
            Err(error) => return Err(error),
        }
        self.write(&inner, &mut catalog)
    }

    /// See [`crate::ErasableVault::get`].
    pub(crate) fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
        let inner = self.lock();
        decrypt_slot(&self.keys, &self.read(&inner)?, slot)
    }

    /// See [`crate::ErasableVault::destroy`].
    pub(crate) fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError> {
        let inner = self.lock();
        let mut catalog = self.read(&inner)?;
        let has_copies = match self.retention.period {
            Some(period) => !period.is_zero(),
            None => !self.keys.is_volatile(),
        };
        let is_full = catalog.counts().1 >= PENDING_MAX && has_copies;
        // Only its key shows that such a slot exists. Deleting the key without a catalog entry would make the
        // slot appear fully destroyed.
        if is_full && catalog.get(slot).is_none() {
            return Err(VaultError::Full);
        }
        let deleted = self.delete_all(&catalog, slot)?;
        let pending = match catalog.get(slot) {
            // A key that reappeared must have been copied, so its copies expire later than recorded.
            Some(State::Pending { until }) if !deleted => Some(*until),
            _ if deleted && has_copies => Some(self.retention.expiry(inner.passed)),
            _ => None,
        };
        let state = pending.map(|until| State::Pending { until });
        if catalog.get(slot) != state.as_ref() {
            catalog.set(slot, state);
            if catalog.counts().1 > PENDING_MAX {
                return Err(VaultError::Full);
            }
            self.write(&inner, &mut catalog)?;
        }
        Ok(pending.map_or(Destroyed::Now, |until| Destroyed::Pending { until }))
    }

    /// See [`crate::ErasableVault::list`].
    pub(crate) fn list(&self) -> Result<Vec<Slot>, VaultError> {
        let inner = self.lock();
        let catalog = self.read(&inner)?;
        let mut slots: Vec<Slot> = catalog.slots.iter().map(|(slot, _)| *slot).collect();
        slots.extend(
            unclaimed(self.keys.list(&catalog.id)?)?
                .iter()
                .map(|name| name.slot),
        );
        slots.sort_unstable();
        slots.dedup();
        Ok(slots)
    }

    /// See [`crate::ErasableVault::pending`].
    pub(crate) fn pending(&self) -> Result<Vec<Slot>, VaultError> {
        let inner = self.lock();
        let catalog = self.read(&inner)?;
        let keys = unclaimed(self.keys.list(&catalog.id)?)?;
        // A key that reappeared must be deleted again.
        let is_pending = |(slot, state): &&(Slot, State)| {
            matches!(state, State::Pending { .. }) && !keys.iter().any(|name| name.slot == *slot)
        };
        let pending = catalog.slots.iter().filter(is_pending);
        Ok(pending.map(|(slot, _)| *slot).collect())
    }

    /// See [`crate::ErasableVault::copy`].
    pub(crate) fn copy(&self, slot: Slot) -> Result<Option<Vec<u8>>, VaultError> {
        let mut catalog = self.read(&self.lock())?;
        catalog
            .slots
            .retain(|(held, state)| *held == slot && matches!(state, State::Held { .. }));
        Ok((!catalog.slots.is_empty()).then(|| catalog.encode()))
    }

    /// See [`crate::ErasableVault::time_passed`].
    pub(crate) fn time_passed(&self, time: TimeMs) {
        self.lock().passed = Some(time);
    }

    /// Reads the current catalog, without pending slots that have expired.
    fn read(&self, inner: &Inner) -> Result<Catalog, VaultError> {
        let mut catalog = inner.file.read()?;
        self.retention.resolve(&mut catalog);
        let now = (self.retention.now)();
        catalog.remove_expired(inner.passed.map_or(now, |passed| passed.min(now)));
        Ok(catalog)
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        // Each call reads the catalog again, so a panic in one call does not affect the next.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn encrypt_slot(
        &self,
        name: &KeyName,
        secret: &SecretBytes,
        entropy: &mut dyn Entropy,
    ) -> Result<State, VaultError> {
        let key = SecretKey::generate(entropy).map_err(SealError::from)?;
        let copy = SecretBytes::from(&key.expose()[..]);
        let sealed = SealingKey::new(key).seal(&name.context(SEAL_DOMAIN), secret.expose(), entropy)?;
        Ok(State::Held {
            serial: name.serial,
            wrapped: self.keys.wrap(name, &copy)?,
            sealed,
        })
    }

    /// Deletes every key of `slot` and verifies the deletion. Returns whether the slot had a key, or should
    /// have had one.
    fn delete_all(&self, catalog: &Catalog, slot: Slot) -> Result<bool, VaultError> {
        let of_slot = || -> Result<Vec<KeyName>, VaultError> {
            let mut names = unclaimed(self.keys.list(&catalog.id)?)?;
            names.retain(|name| name.slot == slot);
            Ok(names)
        };
        let mut names = of_slot()?;
        if let Some(State::Held { serial, .. }) = catalog.get(slot) {
            // Delete it even if it is not listed, because only the backend can confirm that it is gone.
            let held = KeyName {
                vault: catalog.id,
                slot,
                serial: *serial,
            };
            names.retain(|name| *name != held);
            names.push(held);
        }
        for name in &names {
            self.keys.delete(name)?;
        }
        if !names.is_empty() && !of_slot()?.is_empty() {
            return Err(VaultError::Undeleted(slot));
        }
        Ok(!names.is_empty())
    }

    /// Increments the counter and writes the catalog.
    fn write(&self, inner: &Inner, catalog: &mut Catalog) -> Result<(), VaultError> {
        catalog.counter = next(catalog.counter)?;
        inner.file.write(catalog)?;
        self.counter.store(catalog.counter, Ordering::Relaxed);
        Ok(())
    }
}

fn decrypt_slot(keys: &dyn KeyBackend, catalog: &Catalog, slot: Slot) -> Result<SecretBytes, VaultError> {
    let (serial, wrapped, sealed) = match catalog.get(slot) {
        Some(State::Held {
            serial,
            wrapped,
            sealed,
        }) => (*serial, wrapped, sealed),
        Some(State::Pending { .. }) => return Err(VaultError::Dead(slot)),
        None => return Err(VaultError::NotFound(slot)),
    };
    let name = KeyName {
        vault: catalog.id,
        slot,
        serial,
    };
    let unwrapped = keys.unwrap(&name, wrapped)?;
    unwrapped
        .and_then(|key| sealing_key(&key))
        .and_then(|key| key.open(&name.context(SEAL_DOMAIN), sealed).ok())
        .ok_or(VaultError::Dead(slot))
}

fn next(counter: u64) -> Result<u64, VaultError> {
    counter.checked_add(1).ok_or(VaultError::Damaged("its counter"))
}

/// A random serial, so that a catalog rolled back to a copy never reuses a key name.
fn serial(entropy: &mut dyn Entropy) -> Result<u64, VaultError> {
    let mut serial = [0; 8];
    entropy.fill(&mut serial).map_err(SealError::from)?;
    Ok(u64::from_le_bytes(serial))
}

fn sealing_key(bytes: &SecretBytes) -> Option<SealingKey> {
    let bytes: &[u8; SecretKey::BYTES] = bytes.expose().try_into().ok()?;
    Some(SealingKey::new(SecretKey::from_bytes(bytes)))
}

#[cfg(test)]
mod golden_test;
#[cfg(test)]
mod tests;
