//! Destroys obsolete shares in this node's vault.

use std::path::PathBuf;
use std::{fs, io};

use eunoe_types::Fault;
use eunoe_vault::{Destroyed, ErasableVault, Slot, VaultError};

use super::vaults::{FILES, file_of, open};
use crate::config::Config;
use crate::error::NodeError;

/// What a vault lists after it was told to destroy what is not needed.
pub(super) struct Tidied {
    /// Slots that something was in and nothing is any more.
    pub(crate) destroyed: Vec<Slot>,
    /// Those that are needed.
    pub(crate) needed: Vec<Slot>,
    /// Those that are not, in order.
    pub(crate) old: Vec<Slot>,
    /// The one of these that was kept.
    pub(crate) kept: Option<Slot>,
}

/// Destroys what is not needed, but for the oldest share from the epoch `keeps_from` on.
pub(super) fn tidy(
    vault: &dyn ErasableVault,
    keeps_from: Option<u64>,
    is_needed: impl Fn(Slot) -> bool,
) -> Result<Tidied, VaultError> {
    let mut listed = vault.list()?;
    let is_old = |slot: &Slot| !is_needed(*slot);
    // Of what is left in copies alone nothing can be destroyed here, and nothing restored.
    let pending = match listed.iter().any(is_old) {
        true => vault.pending()?,
        false => Vec::new(),
    };
    let is_there = |slot: &Slot| pending.binary_search(slot).is_err();
    // What was destroyed so far was so after an export: the oldest that is left is of the last one that there is.
    let is_kept = |slot: &Slot| keeps_from.is_some_and(|from| slot.epoch >= from) && is_there(slot);
    let kept = listed.iter().copied().find(is_kept).filter(is_old);
    let is_due = |slot: &Slot| is_old(slot) && is_there(slot) && kept != Some(*slot);
    let mut destroyed = Vec::new();
    if listed.iter().any(is_due) {
        for slot in listed.into_iter().filter(is_due) {
            match vault.destroy(slot) {
                Ok(Destroyed::Now) => destroyed.push(slot),
                Ok(Destroyed::Pending { .. }) => {}
                Err(VaultError::Full) => tracing::error!(
                    epoch = slot.epoch,
                    attempt = slot.attempt,
                    "an old share is not destroyed yet: too many wait for the end of their copies"
                ),
                Err(error) => return Err(error),
            }
        }
        // Its own list is what a vault is believed: what is destroyed later is in it still.
        listed = vault.list()?;
    }
    let (old, needed) = listed.into_iter().partition(is_old);
    Ok(Tidied {
        destroyed,
        needed,
        old,
        kept,
    })
}

/// Destroys what the vault of a node that never ran holds, and removes the vault. One that deletes later stays until it has: its
/// file is named.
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

    /// A vault that has one slot only in copies, and no room to note the same of another one.
    struct Crowded {
        listed: Mutex<Vec<Slot>>,
        pending: Slot,
        refused: Slot,
    }

    impl ErasableVault for Crowded {
        fn descriptor(&self) -> VaultDescriptor {
            panic!("nobody asks")
        }

        fn put(&self, _: Slot, _: &SecretBytes) -> Result<(), VaultError> {
            Err(VaultError::Full)
        }

        fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
            Err(VaultError::Dead(slot))
        }

        fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError> {
            assert_ne!(slot, self.pending, "asked in vain");
            if slot == self.refused {
                return Err(VaultError::Full);
            }
            self.listed.lock().expect("no panic").retain(|held| *held != slot);
            Ok(Destroyed::Now)
        }

        fn list(&self) -> Result<Vec<Slot>, VaultError> {
            Ok(self.listed.lock().expect("no panic").clone())
        }

        fn pending(&self) -> Result<Vec<Slot>, VaultError> {
            Ok(vec![self.pending])
        }
    }

    #[test]
    fn what_a_vault_cannot_destroy_yet_is_left_and_the_rest_goes() {
        let slot = |epoch| Slot { epoch, attempt: 1 };
        let needed = slot(5);
        // What only copies have is not what a restore can take.
        for (keeps_from, kept, destroyed) in [
            (None, None, vec![slot(2), slot(4)]),
            (Some(1), Some(slot(2)), vec![slot(4)]),
        ] {
            let vault = Crowded {
                listed: Mutex::new((1..=5).map(slot).collect()),
                pending: slot(1),
                refused: slot(3),
            };
            let tidied = tidy(&vault, keeps_from, |slot| slot == needed).expect("goes on");
            assert_eq!((tidied.destroyed, tidied.kept), (destroyed, kept));
            assert_eq!(tidied.needed, [needed]);
            let old = [Some(slot(1)), kept, Some(slot(3))];
            assert_eq!(tidied.old, old.into_iter().flatten().collect::<Vec<_>>());
        }
    }
}
