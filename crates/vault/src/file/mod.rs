//! The `file` provider: a fixed, preallocated file whose slots are destroyed by overwriting in place.
//!
//! A slot's secret is encrypted under a hash of 64 KiB of random bytes, its *blob*. Losing any part of the
//! blob loses the secret, so even an interrupted destruction is effective. The file never grows, shrinks or
//! moves, because each of those leaves old blocks behind.

mod check;
mod disk;
mod extents;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod layout;
mod medium;

use std::fs::File;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_crypto::{Entropy, SealingKey, SecretBytes, SecretKey};

use self::disk::{Block, Disk};
use self::layout::{BLOB_BYTES, Header, Record, blob_offset, record_offset};
use crate::vault::check_secret;
use crate::{Destroyed, ErasableVault, SLOTS, Slot, VaultClass, VaultDescriptor, VaultError};

/// Options for opening a vault's file.
#[derive(Clone, Copy, Debug, Default)]
pub struct FileVaultOptions {
    /// Development only: accept a file system that may retain copies of overwritten data. The descriptor
    /// records this, and so does every receipt.
    pub allow_unsafe_medium: bool,
}

/// A vault in one file, locked while open.
pub struct FileVault {
    medium: String,
    unsafe_medium: Option<String>,
    state: Mutex<State>,
}

struct State {
    disk: Disk,
    header: Header,
    entropy: Box<dyn Entropy>,
}

impl FileVault {
    /// Creates a vault at `path`, which must not exist, and opens it.
    ///
    /// Only a new node calls this. An existing node whose vault is missing has lost it, and must not silently
    /// get an empty one.
    pub fn create(
        path: &Path,
        options: FileVaultOptions,
        mut entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let mut id = [0; 16];
        entropy.fill(&mut id).map_err(eunoe_crypto::SealError::from)?;
        let header = Header {
            id,
            counter: 0,
            busy: None,
        };
        Disk::create(path, &header.encode(), |file| accept(file, options).map(drop))?;
        Self::open(path, options, entropy)
    }

    /// Opens the vault at `path` and recovers any change that a crash interrupted.
    pub fn open(
        path: &Path,
        options: FileVaultOptions,
        entropy: Box<dyn Entropy>,
    ) -> Result<Self, VaultError> {
        let disk = Disk::open(path)?;
        let unsafe_medium = match accept(disk.file(), options)? {
            Some(why) => Some(why),
            None => accept_extents(disk.file(), options)?,
        };
        let header = Header::read(&disk)?;
        let mut state = State {
            disk,
            header,
            entropy,
        };
        state.recover()?;
        let medium = medium::describe(state.disk.file(), state.disk.is_direct())?;
        Ok(Self {
            medium,
            unsafe_medium,
            state: Mutex::new(state),
        })
    }

    /// Refuses to modify blocks that have since become shared with a copy, which would retain the old bytes.
    fn check_extents(&self, state: &State) -> Result<(), VaultError> {
        if self.unsafe_medium.is_some() {
            return Ok(());
        }
        accept_extents(state.disk.file(), FileVaultOptions::default()).map(drop)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // Each call first recovers any change that the previous one left unfinished, so a panic under the
        // lock is harmless.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ErasableVault for FileVault {
    fn descriptor(&self) -> VaultDescriptor {
        let header = self.lock().header;
        VaultDescriptor {
            kind: "file",
            class: if self.unsafe_medium.is_some() {
                VaultClass::Test
            } else {
                VaultClass::File
            },
            id: header.id,
            counter: header.counter,
            medium: self.medium.clone(),
            unsafe_medium: self.unsafe_medium.clone(),
        }
    }

    fn put(&self, slot: Slot, secret: &SecretBytes) -> Result<(), VaultError> {
        check_secret(secret)?;
        let mut state = self.lock();
        state.recover()?;
        let records = state.records()?;
        if let Some(index) = position(&records, slot) {
            let held = state.decrypt_slot(index, &records[index])?;
            return if held.matches(secret) {
                Ok(())
            } else {
                Err(VaultError::Taken(slot))
            };
        }
        let free = records
            .iter()
            .position(|record| *record == Record::Free)
            .ok_or(VaultError::Full)?;
        self.check_extents(&state)?;
        state.start_change(free)?;
        state.fill(free, slot, secret)?;
        state.finish_change()
    }

    fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
        let state = self.lock();
        let records = state.records()?;
        let index = position(&records, slot).ok_or(VaultError::NotFound(slot))?;
        state.decrypt_slot(index, &records[index])
    }

    fn destroy(&self, slot: Slot) -> Result<Destroyed, VaultError> {
        let mut state = self.lock();
        state.recover()?;
        // Only one record holds the slot unless the file is damaged, in which case all of them are wiped.
        while let Some(index) = position(&state.records()?, slot) {
            self.check_extents(&state)?;
            state.start_change(index)?;
            state.wipe(index)?;
            state.finish_change()?;
        }
        Ok(Destroyed::Now)
    }

    fn list(&self) -> Result<Vec<Slot>, VaultError> {
        let mut slots: Vec<Slot> = self.lock().records()?.iter().filter_map(Record::slot).collect();
        slots.sort_unstable();
        Ok(slots)
    }
}

/// Rejects an unsafe medium or, if the options allow it, returns the reason why it is unsafe.
fn accept(file: &File, options: FileVaultOptions) -> Result<Option<String>, VaultError> {
    match medium::check(file) {
        Ok(()) => Ok(None),
        Err(VaultError::Medium(why)) if options.allow_unsafe_medium => Ok(Some(why)),
        Err(error) => Err(error),
    }
}

/// Like [`accept`], but for the file's extents.
fn accept_extents(file: &File, options: FileVaultOptions) -> Result<Option<String>, VaultError> {
    match extents::problem(file)? {
        Some(why) if !options.allow_unsafe_medium => Err(VaultError::Medium(why)),
        problem => Ok(problem),
    }
}

fn position(records: &[Record], slot: Slot) -> Option<usize> {
    records.iter().position(|record| record.slot() == Some(slot))
}

impl State {
    fn records(&self) -> Result<Vec<Record>, VaultError> {
        self.disk.check_path()?;
        (0..SLOTS).map(|index| self.record(index)).collect()
    }

    fn record(&self, index: usize) -> Result<Record, VaultError> {
        let mut block = Block::zeroed(layout::BLOCK_BYTES);
        self.disk.read(record_offset(index), &mut block)?;
        Record::decode(&block)
    }

    /// Records on disk that slot `index` is about to change, so that recovery after a crash knows which slot
    /// to check.
    fn start_change(&mut self, index: usize) -> Result<(), VaultError> {
        let counter = self.header.counter.checked_add(1);
        self.write_header(Header {
            counter: counter.ok_or(VaultError::Damaged("its counter"))?,
            busy: Some(index),
            ..self.header
        })
    }

    fn finish_change(&mut self) -> Result<(), VaultError> {
        self.write_header(Header {
            busy: None,
            ..self.header
        })
    }

    fn write_header(&mut self, header: Header) -> Result<(), VaultError> {
        // Update memory first. If the write fails half-way, the next call must treat the slot as unfinished.
        self.header = header;
        let block = header.encode();
        layout::HEADER_OFFSETS
            .iter()
            .try_for_each(|offset| self.disk.write(*offset, &block))
    }

    /// Recovers an unfinished change. The slot is kept if its secret decrypts, and wiped otherwise.
    fn recover(&mut self) -> Result<(), VaultError> {
        let Some(index) = self.header.busy else {
            return Ok(());
        };
        let whole = self
            .record(index)
            .is_ok_and(|record| self.decrypt_slot(index, &record).is_ok());
        if !whole {
            self.wipe(index)?;
        }
        self.finish_change()
    }

    fn fill(&mut self, index: usize, slot: Slot, secret: &SecretBytes) -> Result<(), VaultError> {
        let mut blob = Block::zeroed(BLOB_BYTES);
        self.entropy
            .fill(blob.as_mut())
            .map_err(eunoe_crypto::SealError::from)?;
        let sealed =
            sealing_key(&blob).seal(&aad(&self.header, slot), secret.expose(), self.entropy.as_mut())?;
        self.disk.write(blob_offset(index), &blob)?;
        let record = Record::Held { slot, sealed };
        self.disk.write(record_offset(index), &record.encode())?;
        let read_back = self.decrypt_slot(index, &self.record(index)?)?;
        if read_back.matches(secret) {
            Ok(())
        } else {
            Err(VaultError::ReadBack)
        }
    }

    fn decrypt_slot(&self, index: usize, record: &Record) -> Result<SecretBytes, VaultError> {
        decrypt_slot(&self.disk, &self.header, index, record)
    }

    /// Overwrites the blob and the record with random bytes and then with zeros, reading back each write.
    fn wipe(&mut self, index: usize) -> Result<(), VaultError> {
        for (offset, bytes) in [
            (blob_offset(index), BLOB_BYTES),
            (record_offset(index), layout::BLOCK_BYTES),
        ] {
            let mut block = Block::zeroed(bytes);
            self.entropy
                .fill(block.as_mut())
                .map_err(eunoe_crypto::SealError::from)?;
            self.disk.write(offset, &block)?;
            self.disk.write(offset, &Block::zeroed(bytes))?;
        }
        Ok(())
    }
}

/// Decrypts the secret of a slot, given its record.
fn decrypt_slot(
    disk: &Disk,
    header: &Header,
    index: usize,
    record: &Record,
) -> Result<SecretBytes, VaultError> {
    let Record::Held { slot, sealed } = record else {
        return Err(VaultError::Damaged("an empty slot"));
    };
    let mut blob = Block::zeroed(BLOB_BYTES);
    disk.read(blob_offset(index), &mut blob)?;
    sealing_key(&blob)
        .open(&aad(header, *slot), sealed)
        .map_err(|_| VaultError::Dead(*slot))
}

fn aad(header: &Header, slot: Slot) -> Vec<u8> {
    [
        &b"eunoe/vault/v1"[..],
        &header.id,
        &slot.epoch.to_le_bytes(),
        &slot.attempt.to_le_bytes(),
    ]
    .concat()
}

fn sealing_key(blob: &Block) -> SealingKey {
    SealingKey::new(SecretKey::derive("eunoe v1 vault blob", blob.as_ref()))
}

#[cfg(test)]
mod golden_test;
#[cfg(test)]
mod tests;
