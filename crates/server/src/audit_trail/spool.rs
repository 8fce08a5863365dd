//! A node's events that are not anchored yet, in memory and in a file. The file is a sequence of entries, each with its
//! length and checksum before it. It is appended to, and rewritten when entries have become obsolete.

use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use eunoe_core::control::AUDIT_BATCH_BYTES_MAX;
use eunoe_proto::record::audit_spool_entry::Change;
use eunoe_proto::record::{AuditEvent, AuditSpoolEntry, RecordedTrust};
use prost::Message as _;
use sha2::{Digest as _, Sha256};

use crate::data_files::write_durably;

/// The most events that wait for a batch.
const WAITING_MAX: usize = 16_384;
/// The most events of a batch.
const BATCH_MAX: usize = 256;
/// The most bytes of a batch's events, with room for their lengths and the batch's own fields. The largest event lists
/// the 1,024 tenants of a grant, and has less than 32 KiB.
const BATCH_BYTES_MAX: usize = AUDIT_BATCH_BYTES_MAX - (4 << 10);
/// The bytes of entries after which the file is rewritten, even if no batch was anchored.
const APPENDED_MAX: usize = 4 << 20;

fn checksum(entry: &[u8]) -> [u8; 4] {
    let digest = Sha256::digest(entry);
    std::array::from_fn(|at| digest[at])
}

fn encode(into: &mut Vec<u8>, call: u64, change: Change) {
    let entry = AuditSpoolEntry {
        call,
        change: Some(change),
    }
    .encode_to_vec();
    into.extend(u32::try_from(entry.len()).unwrap_or(u32::MAX).to_be_bytes());
    into.extend(checksum(&entry));
    into.extend(entry);
}

fn decode(bytes: &mut &[u8]) -> Option<(u64, Change)> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (expected, rest) = rest.split_first_chunk()?;
    let (entry, rest) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)?;
    *bytes = (checksum(entry) == *expected).then_some(rest)?;
    let entry = AuditSpoolEntry::decode(entry).ok()?;
    Some((entry.call, entry.change?))
}

#[derive(Default)]
struct State {
    running: BTreeMap<u64, AuditEvent>,
    waiting: VecDeque<AuditEvent>,
    /// The salt and the size of the batch that is being anchored. A retry must repeat both.
    batch: Option<(Bytes, usize)>,
    trust: Option<RecordedTrust>,
    is_stopped: bool,
    /// The entries that the file lacks.
    unwritten: Vec<u8>,
    /// The bytes of all entries since the file was rewritten.
    appended: usize,
    has_anchored: bool,
}

impl State {
    fn apply(&mut self, call: u64, change: Change) {
        self.is_stopped &= matches!(change, Change::Salt(_));
        match change {
            Change::Started(event) => drop(self.running.insert(call, event)),
            Change::Counted(_) => drop(self.running.remove(&call)),
            Change::Ended(event) => {
                self.running.remove(&call);
                self.waiting.push_back(event);
            }
            Change::Salt(salt) => {
                self.batch = Some((salt, usize::try_from(call).unwrap_or(0).min(self.waiting.len())));
            }
            Change::Stopped(_) => self.is_stopped = true,
            Change::Trust(recorded) => self.trust = Some(recorded),
        }
    }

    /// Returns how many of the waiting events fit into a batch.
    fn fitting(&self) -> usize {
        let mut bytes = 0;
        let fits = |event: &&AuditEvent| {
            bytes += event.encoded_len();
            bytes <= BATCH_BYTES_MAX
        };
        self.waiting.iter().take(BATCH_MAX).take_while(fits).count()
    }

    fn record(&mut self, call: u64, change: Change) {
        encode(&mut self.unwritten, call, change.clone());
        self.apply(call, change);
    }

    fn encode(&self) -> Vec<u8> {
        let waiting = self.waiting.iter().map(|event| (0, Change::Ended(event.clone())));
        let running = self
            .running
            .iter()
            .map(|(call, event)| (*call, Change::Started(event.clone())));
        let batch = self
            .batch
            .clone()
            .map(|(salt, size)| (size as u64, Change::Salt(salt)));
        let trust = self.trust.clone().map(|recorded| (0, Change::Trust(recorded)));
        let stopped = self.is_stopped.then_some((0, Change::Stopped(true)));
        let mut bytes = Vec::new();
        for (call, change) in waiting.chain(running).chain(batch).chain(trust).chain(stopped) {
            encode(&mut bytes, call, change);
        }
        bytes
    }
}

/// The events. Only [`sync`](Self::sync) waits for the disk.
pub(super) struct Spool {
    path: PathBuf,
    state: Mutex<State>,
    /// `None` if the file must be rewritten.
    file: Mutex<Option<File>>,
}

impl Spool {
    /// Reads the file. A call that had not ended gets an event without an outcome. Also returns whether the last
    /// process may have lost events.
    pub(super) fn open(path: PathBuf) -> (Self, bool) {
        let read = fs::read(&path);
        let mut state = State::default();
        let is_new = read
            .as_ref()
            .is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
        let mut rest = read.as_deref().unwrap_or_default();
        while let Some((call, change)) = decode(&mut rest) {
            state.apply(call, change);
        }
        let is_whole = is_new || (std::mem::take(&mut state.is_stopped) && rest.is_empty());
        state
            .waiting
            .extend(std::mem::take(&mut state.running).into_values());
        let state = Mutex::new(state);
        let file = Mutex::new(None);
        (Self { path, state, file }, !is_whole)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn record(&self, call: u64, change: Change) {
        self.state().record(call, change);
    }

    pub(super) fn is_full(&self) -> bool {
        self.state().waiting.len() >= WAITING_MAX
    }

    pub(super) fn recorded_trust(&self) -> Option<RecordedTrust> {
        self.state().trust.clone()
    }

    pub(super) fn has_waiting(&self) -> bool {
        !self.state().waiting.is_empty()
    }

    /// Returns the salt and the events of the unfinished batch, or else of a new one with `salt`. Sync it before it is proposed.
    pub(super) fn batch(&self, salt: [u8; 16]) -> (Bytes, Vec<AuditEvent>) {
        let mut state = self.state();
        if state.batch.is_none() {
            let size = state.fitting();
            state.record(size as u64, Change::Salt(salt.to_vec().into()));
        }
        let (salt, size) = state.batch.clone().unwrap_or_default();
        (salt, state.waiting.iter().take(size).cloned().collect())
    }

    /// Forgets the batch, which is anchored. Returns whether it was full, and more events wait.
    pub(super) fn finish_batch(&self) -> bool {
        let mut state = self.state();
        let (_, size) = state.batch.take().unwrap_or_default();
        let was_full = size == state.fitting();
        state.waiting.drain(..size);
        state.has_anchored = true;
        was_full && !state.waiting.is_empty()
    }

    /// Makes everything so far durable. Concurrent callers share a write.
    pub(super) fn sync(&self) -> io::Result<()> {
        let mut slot = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let mut state = self.state();
        let entries = std::mem::take(&mut state.unwritten);
        state.appended += entries.len();
        let is_obsolete = std::mem::take(&mut state.has_anchored) || state.appended > APPENDED_MAX;
        // After a failure the slot stays empty.
        *slot = Some(match slot.take().filter(|_| !is_obsolete) {
            Some(file) if entries.is_empty() => file,
            Some(mut file) => {
                drop(state);
                file.write_all(&entries)?;
                file.sync_data()?;
                file
            }
            None => {
                let whole = state.encode();
                state.appended = 0;
                drop(state);
                write_durably(&self.path, &whole)?;
                File::options().append(true).open(&self.path)?
            }
        });
        Ok(())
    }
}

#[cfg(test)]
#[path = "spool_test.rs"]
mod tests;
