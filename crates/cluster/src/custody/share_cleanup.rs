//! Destroys obsolete shares in this node's vault.

use std::path::PathBuf;
use std::{fs, io};

use eunoe_types::Fault;
use eunoe_vault::{Destroyed, ErasableVault, Slot, VaultError};

use crate::config::Config;
use crate::node_error::NodeError;
use crate::vaults::{FILES, file_of, open};

/// The slots that a vault lists after its obsolete shares were destroyed.
pub(super) struct RemainingSlots {
    /// Slots that were occupied and are now empty.
    pub(crate) destroyed: Vec<Slot>,
    /// Slots that are still needed.
    pub(crate) needed: Vec<Slot>,
    /// Obsolete slots that remain, in order.
    pub(crate) old: Vec<Slot>,
    /// Those of `old` that were deliberately retained.
    pub(crate) retained: Vec<Slot>,
}

/// The shares of former roots that are retained.
pub(super) struct Retention {
    /// Those that the current root or the last exported one needs.
    pub(super) slots: Vec<Slot>,
    /// Also the oldest share of this epoch or later, whose export may be written but not recorded.
    pub(super) first_from: Option<u64>,
}

/// Destroys obsolete shares that are not retained.
pub(super) fn destroy_obsolete_shares(
    vault: &dyn ErasableVault,
    retention: &Retention,
    is_needed: impl Fn(Slot) -> bool,
) -> Result<RemainingSlots, VaultError> {
    let mut listed = vault.list()?;
    let is_old = |slot: &Slot| !is_needed(*slot);
    // A share that survives only in copies of the vault can be neither destroyed here nor restored.
    let pending = match listed.iter().any(is_old) {
        true => vault.pending()?,
        false => Vec::new(),
    };
    let is_present = |slot: &Slot| pending.binary_search(slot).is_err();
    let is_retainable =
        |slot: &Slot| retention.first_from.is_some_and(|from| slot.epoch >= from) && is_present(slot);
    let first = listed.iter().copied().find(is_retainable);
    let is_retained = |slot: &Slot| {
        is_old(slot) && is_present(slot) && (first == Some(*slot) || retention.slots.contains(slot))
    };
    let retained: Vec<Slot> = listed.iter().copied().filter(is_retained).collect();
    let is_due = |slot: &Slot| is_old(slot) && is_present(slot) && !is_retained(slot);
    let mut destroyed = Vec::new();
    if listed.iter().any(is_due) {
        for slot in listed.into_iter().filter(is_due) {
            match vault.destroy(slot) {
                Ok(Destroyed::Now) => destroyed.push(slot),
                Ok(Destroyed::Pending { .. }) => {}
                Err(VaultError::Full) => tracing::error!(
                    epoch = slot.epoch,
                    attempt = slot.attempt,
                    "an old share is not destroyed yet: too many shares are waiting for their copies to \
                     expire"
                ),
                Err(error) => return Err(error),
            }
        }
        // The vault's own listing is authoritative: it still includes shares whose destruction is deferred.
        listed = vault.list()?;
    }
    let (old, needed) = listed.into_iter().partition(is_old);
    Ok(RemainingSlots {
        destroyed,
        needed,
        old,
        retained,
    })
}

/// Destroys the shares of all epochs before this one.
pub fn destroy_before(vault: &dyn ErasableVault, epoch: u64) -> Result<(), VaultError> {
    let retention = Retention {
        slots: Vec::new(),
        first_from: None,
    };
    destroy_obsolete_shares(vault, &retention, |slot| slot.epoch >= epoch).map(drop)
}

/// Destroys the shares in the vault of a node that has never run, and removes the vault. A vault with
/// deferred deletion is left in place until that completes, and the path of its file is returned.
pub fn discard(config: &Config) -> Result<Option<PathBuf>, NodeError> {
    if !FILES.iter().any(|file| config.data_dir.join(file).exists()) {
        return Ok(None);
    }
    let vault = open(config, false)?;
    for slot in vault.list()? {
        vault.destroy(slot)?;
    }
    let is_empty = vault.list()?.is_empty();
    drop(vault);
    let path = config.data_dir.join(file_of(&config.vault));
    if !is_empty {
        return Ok(Some(path));
    }
    match fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Fault::io("remove an empty vault", error).into())
        }
        _ => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use eunoe_crypto::SecretBytes;
    use eunoe_vault::VaultDescriptor;

    use super::*;

    /// A vault with one slot that survives only in copies, and no capacity to record a second such slot.
    struct VaultFull {
        listed: Mutex<Vec<Slot>>,
        pending: Slot,
        refused: Slot,
    }

    impl ErasableVault for VaultFull {
        fn descriptor(&self) -> VaultDescriptor {
            panic!("never called")
        }

        fn put(&self, _: Slot, _: &SecretBytes) -> Result<(), VaultError> {
            Err(VaultError::Full)
        }

        fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
            Err(VaultError::Dead(slot))
        }

        fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError> {
            assert_ne!(
                slot, self.pending,
                "tried to destroy a slot that is already pending"
            );
            if slot == self.refused {
                return Err(VaultError::Full);
            }
            self.listed
                .lock()
                .expect("not poisoned")
                .retain(|held| *held != slot);
            Ok(Destroyed::Now)
        }

        fn list(&self) -> Result<Vec<Slot>, VaultError> {
            Ok(self.listed.lock().expect("not poisoned").clone())
        }

        fn pending(&self) -> Result<Vec<Slot>, VaultError> {
            Ok(vec![self.pending])
        }
    }

    #[test]
    fn undestroyable_shares_remain_and_the_others_are_destroyed() {
        let slot = |epoch| Slot { epoch, attempt: 1 };
        let needed = slot(5);
        // A restore cannot use a share that survives only in copies.
        for (first_from, slots, retained, destroyed) in [
            (None, vec![], vec![], vec![slot(2), slot(4)]),
            (Some(1), vec![], vec![slot(2)], vec![slot(4)]),
            (None, vec![slot(4)], vec![slot(4)], vec![slot(2)]),
            (Some(4), vec![slot(2)], vec![slot(2), slot(4)], vec![]),
        ] {
            let vault = VaultFull {
                listed: Mutex::new((1..=5).map(slot).collect()),
                pending: slot(1),
                refused: slot(3),
            };
            let remaining =
                destroy_obsolete_shares(&vault, &Retention { slots, first_from }, |slot| slot == needed)
                    .expect("a full vault is not an error");
            let mut old = [&[slot(1), slot(3)], &retained[..]].concat();
            old.sort();
            assert_eq!((remaining.destroyed, remaining.retained), (destroyed, retained));
            assert_eq!((remaining.needed, remaining.old), (vec![needed], old));
        }
    }
}
