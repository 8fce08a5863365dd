//! The writer thread. It takes all queued calls as one batch, writes it with one `pwrite`, makes it durable
//! with one `fdatasync`, and completes its calls in order. The next batch accumulates during the sync.
//!
//! Performance-critical path.

use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender};
use std::thread::JoinHandle;

use super::compaction::{self, RelocatedRecord};
use super::file::PreparedSegment;
use super::frame::{self, BatchEncoder, Kind, Location};
use super::housekeeper::Job;
use super::shared::{Batch, Call, Change, OpenSegment, SharedLog, State};
use crate::disk::DirLock;

/// The encoding buffer is shrunk to this size after each batch.
const BUFFER_BYTES_KEPT: usize = 8 << 20;

pub(crate) struct Writer {
    pub(crate) dir: PathBuf,
    pub(crate) shared: Arc<SharedLog>,
    pub(crate) jobs: SyncSender<Job>,
    pub(crate) prepared: Receiver<io::Result<PreparedSegment>>,
    /// The active segment. The next two fields are its number and the offset of its next batch.
    pub(crate) open: OpenSegment,
    pub(crate) segment: u64,
    pub(crate) offset: u64,
    /// The sequence number of the next batch.
    pub(crate) sequence: u64,
    pub(crate) buffer: Vec<u8>,
    /// The housekeeper was asked to remove the segments before this one.
    pub(crate) removed_before: u64,
    /// The next batch starts a new segment, even if the current one has space.
    pub(crate) rotation_due: bool,
    pub(crate) housekeeper: JoinHandle<()>,
    /// Held until no thread uses the directory.
    pub(crate) lock: DirLock,
}

impl Writer {
    /// Writes batches until the log closes. After the first failure, every call fails.
    pub(crate) fn run(mut self) {
        while let Some(batch) = self.shared.next_batch() {
            let failed = self.shared.lock().failed.clone();
            let written = match failed {
                Some(error) => Err(io::Error::new(
                    error.kind(),
                    format!("the log stopped after an earlier error: {error}"),
                )),
                None => self.write(&batch),
            };
            match written {
                Ok(locations) => self.complete(batch, &locations),
                Err(error) => self.fail(batch, &error),
            }
            self.buffer.clear();
            self.buffer.shrink_to(BUFFER_BYTES_KEPT);
        }
        let Self {
            jobs,
            prepared,
            housekeeper,
            lock,
            ..
        } = self;
        drop((jobs, prepared));
        if housekeeper.join().is_err() {
            tracing::error!("the log's housekeeper panicked");
        }
        drop(lock);
    }

    /// Makes a batch durable and returns the locations of its entries.
    fn write(&mut self, batch: &Batch) -> io::Result<Vec<Location>> {
        if let Some(reason) = batch.calls.iter().find_map(Call::refusal) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        }
        if batch.bytes > u32::MAX as usize / 2 {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "one call is too large for the log",
            ));
        }
        // All earlier purges are applied by now, so no purged record is relocated.
        if std::mem::take(&mut self.rotation_due) || self.offset + batch.bytes as u64 > self.open.bytes {
            return self.write_into_next_segment(batch);
        }
        let locations = self.encode(batch, self.segment, self.offset);
        if !self.buffer.is_empty() {
            self.open.file.write_all_at(&self.buffer, self.offset)?;
            self.open.file.sync_data()?;
            self.count_sync();
        }
        Ok(locations)
    }

    /// Starts the next segment with a checkpoint followed by the batch, and makes both durable together.
    fn write_into_next_segment(&mut self, batch: &Batch) -> io::Result<Vec<Location>> {
        let mut next = self.take_prepared().or_else(|error| {
            // Preparation failed when the current segment was started, possibly hours ago. A disk that was
            // full may have space now.
            tracing::warn!(%error, "failed to prepare a segment; retrying once");
            self.prepare_next()?;
            self.take_prepared()
        })?;
        let relocated = compaction::choose(&self.shared, next.bytes)?;
        first_bytes(next.segment, self.sequence, &self.shared.lock(), &mut self.buffer);
        self.sequence += 1;
        let new_locations = self.encode_relocated(&relocated, next.segment);
        let locations = self.encode(batch, next.segment, self.buffer.len() as u64);
        next.activate(&self.dir, &self.buffer)?;
        self.count_sync();
        self.open = OpenSegment {
            file: Arc::new(next.file),
            bytes: next.bytes,
        };
        self.segment = next.segment;
        self.offset = 0;
        let mut state = self.shared.lock();
        state.segments.insert(self.segment, self.open.clone());
        compaction::publish(&mut state, &relocated, &new_locations).map_err(io::Error::other)?;
        drop(state);
        self.prepare_next()?;
        Ok(locations)
    }

    /// Asks the housekeeper to prepare the next segment file.
    fn prepare_next(&self) -> io::Result<()> {
        self.shared.need_segment(false);
        self.jobs
            .send(Job::Prepare(self.segment + 1))
            .map_err(|_| io::Error::other("the housekeeper thread exited"))
    }

    /// Waits for the prepared file, or for the error from preparing it.
    fn take_prepared(&self) -> io::Result<PreparedSegment> {
        self.shared.need_segment(true);
        self.prepared
            .recv()
            .map_err(|_| io::Error::other("the housekeeper thread exited"))?
    }

    fn encode_relocated(&mut self, relocated: &[RelocatedRecord], segment: u64) -> Vec<Location> {
        let mut out = BatchEncoder::new(segment, self.buffer.len() as u64, &mut self.buffer);
        let push = |it: &RelocatedRecord| out.push(Kind::Relocated, it.group, it.index, &it.data);
        let locations = relocated.iter().map(push).collect();
        out.finish(self.sequence);
        self.sequence += u64::from(!relocated.is_empty());
        locations
    }

    fn encode(&mut self, batch: &Batch, segment: u64, offset: u64) -> Vec<Location> {
        let mut out = BatchEncoder::new(segment, offset, &mut self.buffer);
        let mut locations = Vec::new();
        for Call { group, change, .. } in &batch.calls {
            match change {
                Change::Append(records) => locations.extend(
                    records
                        .iter()
                        .map(|record| out.push(Kind::Entry, *group, record.index, &record.data)),
                ),
                Change::Truncate(Some(keep)) => _ = out.push(Kind::Truncate, *group, *keep, &[1]),
                Change::Truncate(None) => _ = out.push(Kind::Truncate, *group, 0, &[0]),
                Change::Purge(index, log_id) => _ = out.push(Kind::Purge, *group, *index, log_id),
                Change::Clear(tombstone) => _ = out.push(Kind::Clear, *group, 0, tombstone),
                Change::Vote(vote) => _ = out.push(Kind::Vote, *group, 0, vote),
                Change::Nothing | Change::Rotate | Change::Refused(_) => {}
            }
        }
        for (group, committed) in &batch.committed {
            out.push(Kind::Committed, *group, 0, committed);
        }
        let holds_frames = !out.is_empty();
        out.finish(self.sequence);
        self.sequence += u64::from(holds_frames);
        locations
    }

    fn count_sync(&self) {
        let mut state = self.shared.lock();
        state.stats.syncs += 1;
        state.stats.batches += 1;
        state.stats.bytes += self.buffer.len() as u64;
    }

    /// Publishes the durable state, completes the calls, and requests removal of segments that no group
    /// needs.
    fn complete(&mut self, batch: Batch, locations: &[Location]) {
        self.offset += self.buffer.len() as u64;
        if self.offset > self.open.bytes / 4 {
            self.shared.need_segment(true);
        }
        let mut state = self.shared.lock();
        if let Err(damage) = publish(&mut state, &batch, locations) {
            drop(state);
            return self.fail(batch, &io::Error::other(damage));
        }
        state.evict(&batch, self.shared.bounds.cache_bytes);
        state.count_calls(&batch);
        let needed = state.oldest_needed().map_or(self.segment, |(segment, _)| segment);
        let oldest = state.segments.keys().next().copied().unwrap_or(needed);
        drop(state);
        let is_rotation = |call: &Call| matches!(call.change, Change::Rotate);
        self.rotation_due |= batch.calls.iter().any(is_rotation);
        for call in batch.calls {
            (call.done)(Ok(()));
        }
        if oldest < needed && self.removed_before < needed {
            // If the queue is full the housekeeper is busy. The next batch retries.
            let sent = self.jobs.try_send(Job::RemoveBefore(needed));
            self.removed_before = if sent.is_ok() { needed } else { 0 };
        }
    }

    fn fail(&self, batch: Batch, error: &io::Error) {
        let copy_error = || io::Error::new(error.kind(), error.to_string());
        let mut state = self.shared.lock();
        if state.failed.is_none() {
            tracing::error!(%error, "stopping the Raft log: a write failed");
            state.failed = Some(Arc::new(copy_error()));
        }
        state.count_calls(&batch);
        drop(state);
        for call in batch.calls {
            (call.done)(Err(copy_error()));
        }
    }
}

/// Encodes the header and checkpoint at the start of a segment.
pub(crate) fn first_bytes(segment: u64, sequence: u64, state: &State, out: &mut Vec<u8>) {
    out.extend_from_slice(&frame::header(segment));
    let mut checkpoint = BatchEncoder::new(segment, out.len() as u64, out);
    // A batch must not be empty, so always write an empty span for group 0.
    checkpoint.push(Kind::Held, eunoe_types::GroupId(0), 0, &1u64.to_le_bytes());
    for (id, group) in &state.groups {
        group.durable.write_checkpoint(*id, &mut checkpoint);
    }
    checkpoint.finish(sequence);
}

/// Applies a batch to the groups' durable view.
fn publish(state: &mut State, batch: &Batch, locations: &[Location]) -> Result<(), frame::Damage> {
    let mut locations = locations.iter();
    for Call { group, change, .. } in &batch.calls {
        let durable = &mut state.groups.entry(*group).or_default().durable;
        match change {
            Change::Append(records) => {
                for (record, at) in records.iter().zip(locations.by_ref()) {
                    durable.append(record.index, *at)?;
                }
                state.stats.records += records.len() as u64;
            }
            Change::Truncate(keep) => durable.truncate_after(*keep),
            Change::Purge(index, log_id) => durable.purge(*index, log_id.clone()),
            Change::Clear(tombstone) => durable.clear(tombstone.clone()),
            Change::Vote(vote) => durable.vote = Some(vote.clone()),
            Change::Nothing | Change::Rotate | Change::Refused(_) => {}
        }
    }
    for (group, committed) in &batch.committed {
        state.groups.entry(*group).or_default().durable.committed = Some(committed.clone());
    }
    state.written_call = batch.last_call;
    Ok(())
}

impl State {
    /// Evicts written records from memory. Every group gets an equal share of the cache.
    fn evict(&mut self, batch: &Batch, cache_bytes: usize) {
        let share = cache_bytes / self.groups.len().max(1);
        for call in &batch.calls {
            if let Some(group) = self.groups.get_mut(&call.group) {
                group.pending.evict(self.written_call, share);
            }
        }
    }

    fn count_calls(&mut self, batch: &Batch) {
        self.stats.calls += batch.calls.len() as u64;
        let waits = batch
            .calls
            .iter()
            .map(|call| call.since.elapsed().as_micros() as u64);
        self.stats.wait_us += waits.sum::<u64>();
        self.oldest_since = self.queue.front().map(|call| call.since);
    }
}
