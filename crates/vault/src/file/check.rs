//! A read-only check of every significant byte of a vault's file.

use std::path::Path;

use super::disk::{Block, Disk};
use super::layout::{BLOCK_BYTES, HEADER_OFFSETS, Header, Record, record_offset};
use super::{FileVault, decrypt_slot};
use crate::{SLOTS, VaultCheck, VaultError, VaultFlaw};

impl FileVault {
    /// Checks the vault at `path`, which no process may have open: both copies of its header, every record,
    /// and whether each secret can be decrypted. It does not recover changes that a crash interrupted.
    ///
    /// # Errors
    ///
    /// If the file is missing, in use or accessible to other users, or if both copies of the header are
    /// damaged.
    pub fn check(path: &Path) -> Result<VaultCheck, VaultError> {
        let disk = Disk::open(path)?;
        let header = Header::read(&disk)?;
        let mut found = VaultCheck::default();
        for offset in HEADER_OFFSETS {
            if Header::decode(&read(&disk, offset)?).is_none() {
                found.flaws.push(VaultFlaw {
                    offset,
                    what: "one copy of the header is damaged; the other is used instead".to_owned(),
                    is_repairable: true,
                });
            }
        }
        for index in 0..SLOTS {
            let offset = record_offset(index);
            let record = Record::decode(&read(&disk, offset)?);
            let flaw = match &record {
                Ok(Record::Free) => None,
                Ok(record) => decrypt_slot(&disk, &header, index, record).err(),
                Err(_) => Some(VaultError::Damaged("a slot's record")),
            };
            // If a crash interrupted a change of this slot, the next start recovers it.
            let is_repairable = header.busy == Some(index);
            match flaw {
                Some(flaw) => found.flaws.push(VaultFlaw {
                    offset,
                    what: flaw.to_string(),
                    is_repairable,
                }),
                None => found.held += usize::from(record.is_ok_and(|record| record != Record::Free)),
            }
        }
        Ok(found)
    }
}

fn read(disk: &Disk, offset: u64) -> Result<Block, VaultError> {
    let mut block = Block::zeroed(BLOCK_BYTES);
    disk.read(offset, &mut block)?;
    Ok(block)
}
