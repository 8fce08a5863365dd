//! An in-memory vault that outlives its node's processes.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_crypto::SecretBytes;
use eunoe_vault::{Destroyed, ErasableVault, Slot, VaultClass, VaultDescriptor, VaultError};

#[derive(Default)]
struct State {
    secrets: BTreeMap<Slot, SecretBytes>,
    counter: u64,
    fails: bool,
}

/// A vault that destroys shares on request, and fails when the simulation injects a fault.
#[derive(Default)]
pub(super) struct MemVault(Mutex<State>);

impl MemVault {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets whether every call fails.
    pub(super) fn fail(&self, fails: bool) {
        self.lock().fails = fails;
    }

    /// Whether a slot is occupied, even while the vault is failing.
    pub(super) fn has(&self, slot: Slot) -> bool {
        self.lock().secrets.contains_key(&slot)
    }

    /// The occupied slots, even while the vault is failing.
    pub(super) fn slots(&self) -> Vec<Slot> {
        self.lock().secrets.keys().copied().collect()
    }

    /// The contents of a slot, even while the vault is failing.
    pub(super) fn peek(&self, slot: Slot) -> Option<SecretBytes> {
        let state = self.lock();
        state
            .secrets
            .get(&slot)
            .map(|stored| SecretBytes::from(stored.expose()))
    }

    /// The contents of all slots, even while the vault is failing.
    pub(super) fn secrets(&self) -> Vec<SecretBytes> {
        self.slots()
            .into_iter()
            .filter_map(|slot| self.peek(slot))
            .collect()
    }

    /// Returns a separate vault with the same contents.
    pub(super) fn copy(&self) -> Self {
        let secrets = self.slots().into_iter().zip(self.secrets()).collect();
        Self(Mutex::new(State {
            secrets,
            counter: self.lock().counter,
            fails: false,
        }))
    }

    /// Loses the contents of a slot.
    pub(super) fn lose(&self, slot: Slot) {
        self.lock().secrets.remove(&slot);
    }

    fn lock_if_healthy(&self) -> Result<MutexGuard<'_, State>, VaultError> {
        let state = self.lock();
        if state.fails {
            let source = io::Error::other("the vault is not responding");
            return Err(VaultError::Io {
                what: "call the vault",
                source,
            });
        }
        Ok(state)
    }
}

impl ErasableVault for MemVault {
    fn descriptor(&self) -> VaultDescriptor {
        VaultDescriptor {
            kind: "memory",
            class: VaultClass::Test,
            id: [0; 16],
            counter: self.lock().counter,
            medium: "memory".into(),
            unsafe_medium: None,
        }
    }

    fn put(&self, slot: Slot, secret: &SecretBytes) -> Result<(), VaultError> {
        let mut state = self.lock_if_healthy()?;
        match state.secrets.get(&slot) {
            Some(stored) if stored.expose() != secret.expose() => return Err(VaultError::Taken(slot)),
            Some(_) => return Ok(()),
            None => {}
        }
        state.counter += 1;
        state.secrets.insert(slot, SecretBytes::from(secret.expose()));
        Ok(())
    }

    fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
        let state = self.lock_if_healthy()?;
        let stored = state.secrets.get(&slot).ok_or(VaultError::NotFound(slot))?;
        Ok(SecretBytes::from(stored.expose()))
    }

    fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError> {
        let mut state = self.lock_if_healthy()?;
        state.counter += 1;
        state.secrets.remove(&slot);
        Ok(Destroyed::Now)
    }

    fn list(&self) -> Result<Vec<Slot>, VaultError> {
        Ok(self.lock_if_healthy()?.secrets.keys().copied().collect())
    }
}
