//! The production Raft log: numbered, preallocated files that all groups share, written by one thread.
//!
//! - [`SegmentLog`] is the handle. Calls update the callers' view in memory (`pending_log`) and are queued
//!   for the writer.
//! - `writer` issues one `pwrite` and one `fdatasync` per batch. `housekeeper` creates and removes files in
//!   the background.
//! - `frame` defines the encoding and `durable_log` the effect of each frame. `recovery` reads the files back
//!   and distinguishes torn writes from damage.
//!
//! Each segment starts with a checkpoint of every group's vote, committed position, purge position and stored
//! index range. The oldest segments can therefore be removed as soon as no group has a live record in them,
//! regardless of their other frames. The records of a lagging group are relocated (`compaction`), so that
//! they do not pin all later segments.

mod compaction;
mod durable_log;
pub(crate) mod file;
mod frame;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod housekeeper;
mod pending_log;
mod reader;
pub(crate) mod recovery;
mod shared;
mod writer;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::{fs, io};

use bytes::Bytes;
use eunoe_types::{Fault, GroupId};

use crate::LogStats;
use crate::disk::{self, DirLock};
use crate::{Completion, Deferral, GroupLog, LogEngine, LogRecord};
use housekeeper::{Housekeeper, Job};
use pending_log::PendingLog;
use shared::{Bounds, Change, Group, OpenSegment, SharedLog, State};

use writer::Writer;

/// Capacity of the housekeeper's queue. A removal that does not fit is requested again later.
const JOBS_MAX: usize = 4;

/// Disk and memory limits of a [`SegmentLog`].
#[derive(Clone, Debug)]
pub struct SegmentLogOptions {
    /// Size of a segment file in bytes. A larger batch gets a file of its own size.
    pub segment_bytes: u64,
    /// Maximum size of a batch in bytes. A single call is never split.
    pub batch_bytes_max: usize,
    /// Maximum bytes of queued calls. Callers block while the queue is full.
    pub queue_bytes_max: usize,
    /// Maximum number of queued calls. Callers block while the queue is full.
    pub queue_calls_max: usize,
    /// Bytes of written records kept in memory, shared evenly by the groups.
    pub cache_bytes: usize,
}

impl Default for SegmentLogOptions {
    fn default() -> Self {
        Self {
            segment_bytes: 32 << 20,
            batch_bytes_max: 4 << 20,
            queue_bytes_max: 32 << 20,
            queue_calls_max: 16_384,
            cache_bytes: 10 << 20,
        }
    }
}

/// The Raft log of a node, in its own directory. Its files use a small multiple of the live data, however
/// unevenly the groups purge. Clones share the log. Dropping the last one writes and completes the queued
/// calls and stops the threads.
#[derive(Clone)]
pub struct SegmentLog {
    handle: Arc<Handle>,
}

struct Handle {
    shared: Arc<SharedLog>,
    writer: Mutex<Option<JoinHandle<()>>>,
}

impl SegmentLog {
    /// Opens the log in `dir`, creating both if necessary. Only one process at a time can have it open.
    pub fn open(dir: &Path, options: &SegmentLogOptions) -> Result<Self, Fault> {
        disk::create_dir(dir)?;
        let lock = DirLock::take(dir)?;
        file::remove_drafts(dir)?;
        if file::list(dir)?.is_empty() {
            create_first_segment(dir, options.segment_bytes)?;
        }
        let recovered = recovery::recover(dir)?;
        let (state, tail) = reopen(dir, recovered, options.segment_bytes)?;
        Self::start(dir.to_owned(), lock, state, tail, options)
    }

    fn start(
        dir: PathBuf,
        lock: DirLock,
        state: State,
        tail: Tail,
        options: &SegmentLogOptions,
    ) -> Result<Self, Fault> {
        let bounds = Bounds {
            batch_bytes: options.batch_bytes_max,
            queue_bytes: options.queue_bytes_max.max(1),
            queue_calls: options.queue_calls_max.max(1),
            cache_bytes: options.cache_bytes,
        };
        let shared = Arc::new(SharedLog::new(state, bounds));
        let (jobs, jobs_receiver) = sync_channel(JOBS_MAX);
        let (prepared_sender, prepared) = sync_channel(1);
        let housekeeper = Housekeeper {
            dir: dir.clone(),
            segment_bytes: options.segment_bytes,
            shared: shared.clone(),
            jobs: jobs_receiver,
            prepared: prepared_sender,
        };
        let housekeeper = spawn("log-files", move || housekeeper.run())?;
        let first_job = jobs.send(Job::Prepare(tail.segment + 1));
        first_job.map_err(|_| Fault::broken("the log's housekeeper thread exited at start-up"))?;
        let Tail {
            open,
            segment,
            offset,
            sequence,
        } = tail;
        let shared_by_writer = shared.clone();
        let writer = Writer {
            dir,
            shared: shared_by_writer,
            jobs,
            prepared,
            open,
            segment,
            offset,
            sequence,
            buffer: Vec::new(),
            removed_before: 0,
            rotation_due: false,
            housekeeper,
            lock,
        };
        let writer = Mutex::new(Some(spawn("log-writer", move || writer.run())?));
        Ok(Self {
            handle: Arc::new(Handle { shared, writer }),
        })
    }

    /// Returns the error that stopped the log, if any.
    pub fn failure(&self) -> Option<String> {
        self.handle.shared.lock().failed.as_ref().map(ToString::to_string)
    }

    /// Writes what is queued and the committed positions, and waits for that, even if clones remain. No call may follow.
    pub fn close(&self) {
        self.handle.close();
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.close();
    }
}

impl Handle {
    fn close(&self) {
        self.shared.close();
        let writer = self.writer.lock().unwrap_or_else(PoisonError::into_inner).take();
        // A completion may own the last clone, and the writer cannot join itself.
        let others = writer.filter(|writer| writer.thread().id() != thread::current().id());
        if others.is_some_and(|writer| writer.join().is_err()) {
            tracing::error!("the log's writer panicked");
        }
    }
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, Fault> {
    let builder = thread::Builder::new().name(name.to_owned());
    builder
        .spawn(run)
        .map_err(|error| Fault::io("start a thread of the log", error))
}

/// Whether `dir` contains a log. A log that was ever opened has a segment, even if nothing was written to it.
pub fn has_log(dir: &Path) -> Result<bool, Fault> {
    Ok(dir.exists() && !file::list(dir)?.is_empty())
}

fn create_first_segment(dir: &Path, segment_bytes: u64) -> Result<(), Fault> {
    let mut first_bytes = Vec::new();
    writer::first_bytes(1, 1, &State::default(), &mut first_bytes);
    let activated =
        file::prepare(dir, 1, segment_bytes, || false).and_then(|mut file| file.activate(dir, &first_bytes));
    activated.map_err(disk::fault("create the first segment in", dir))
}

/// The position at which the writer resumes.
struct Tail {
    open: OpenSegment,
    segment: u64,
    offset: u64,
    sequence: u64,
}

/// Opens the recovered segment files, zeroes a torn tail, and makes the recovered data durable.
///
/// The last batch may exist only in the page cache: the process exited before its sync, or the sync failed.
/// After a failed sync the kernel marks the unwritten pages clean, so no later sync would write them. The
/// batch is therefore rewritten before anything depends on it. A segment's directory entry may also not be
/// durable yet.
fn reopen(dir: &Path, recovered: recovery::RecoveredLog, segment_bytes: u64) -> Result<(State, Tail), Fault> {
    let mut segments = BTreeMap::new();
    for segment in &recovered.segments {
        segments.insert(*segment, open_segment(&file::path(dir, *segment))?);
    }
    let (Some((&segment, last)), Some(sequence)) = (segments.last_key_value(), recovered.next_sequence)
    else {
        return Err(Fault::broken(format!("{} contains no segment", dir.display())));
    };
    let mut open = last.clone();
    let rewritten = file::rewrite(&open.file, recovered.last, recovered.end);
    rewritten.map_err(disk::fault(
        "rewrite the last batch in",
        &file::path(dir, segment),
    ))?;
    if recovered.torn || open.bytes < segment_bytes {
        // A last file that is too short is also padded with zeros, which makes its syncs cheap again.
        open.bytes = open.bytes.max(segment_bytes);
        let cut = file::zero(&open.file, recovered.end, open.bytes);
        cut.map_err(disk::fault("zero the torn tail of", &file::path(dir, segment)))?;
        tracing::info!(
            segment,
            end = recovered.end,
            torn = recovered.torn,
            "zeroed the tail of the Raft log"
        );
    }
    open.file
        .sync_all()
        .map_err(disk::fault("sync", &file::path(dir, segment)))?;
    disk::sync_dir(dir)?;
    let tail = Tail {
        open: open.clone(),
        segment,
        offset: recovered.end,
        sequence,
    };
    segments.insert(segment, open);
    let group = |written| Group {
        pending: PendingLog::recovered(&written),
        durable: written,
    };
    let groups = recovered
        .groups
        .into_iter()
        .map(|(id, written)| (id, group(written)))
        .collect();
    Ok((
        State {
            groups,
            segments,
            ..State::default()
        },
        tail,
    ))
}

fn open_segment(path: &Path) -> Result<OpenSegment, Fault> {
    let opened = || -> io::Result<OpenSegment> {
        let file = fs::OpenOptions::new().read(true).write(true).open(path)?;
        let bytes = file.metadata()?.len();
        Ok(OpenSegment {
            file: Arc::new(file),
            bytes,
        })
    };
    opened().map_err(disk::fault("open", path))
}

impl LogEngine for SegmentLog {
    fn group(&self, group: GroupId) -> GroupLog {
        let state = self.handle.shared.lock();
        state
            .groups
            .get(&group)
            .map(|group| group.pending.summary())
            .unwrap_or_default()
    }

    fn append(&self, group: GroupId, records: Vec<LogRecord>, done: Completion) {
        self.handle.shared.call(group, done, |group, call| {
            match group.pending.append(call, &records) {
                Ok(()) => Change::Append(records),
                Err(reason) => Change::Refused(reason),
            }
        });
    }

    fn defer_syncs(&self) -> Deferral {
        self.handle.shared.defer()
    }

    fn truncate_after(&self, group: GroupId, index: Option<u64>, done: Completion) {
        self.handle.shared.call(
            group,
            done,
            |Group {
                 pending: called,
                 durable: written,
             },
             _| {
                called.truncate_after(index, written);
                Change::Truncate(index)
            },
        );
    }

    fn purge(&self, group: GroupId, index: u64, log_id: Bytes, done: Completion) {
        self.handle.shared.call(
            group,
            done,
            |Group {
                 pending: called,
                 durable: written,
             },
             _| {
                if called.purged.as_ref().is_some_and(|(purged, _)| *purged >= index) {
                    return Change::Nothing;
                }
                called.purge(index, log_id.clone(), written);
                Change::Purge(index, log_id)
            },
        );
    }

    fn clear(&self, group: GroupId, tombstone: Bytes, done: Completion) {
        // A batch writes the committed positions last.
        self.handle.shared.lock().committed.remove(&group);
        self.handle.shared.call(group, done, |group, _| {
            group.pending.clear(tombstone.clone());
            Change::Clear(tombstone)
        });
    }

    fn save_vote(&self, group: GroupId, vote: Bytes, done: Completion) {
        self.handle.shared.call(group, done, |group, _| {
            group.pending.vote = Some(vote.clone());
            Change::Vote(vote)
        });
    }

    fn save_committed(&self, group: GroupId, committed: Bytes) {
        let mut state = self.handle.shared.lock();
        state.groups.entry(group).or_default().pending.committed = Some(committed.clone());
        let last_call = state.last_call;
        state.committed.insert(group, (last_call, committed));
    }

    fn read(&self, group: GroupId, from: u64, to: u64, bytes_max: usize) -> Result<Vec<LogRecord>, Fault> {
        reader::read(&self.handle.shared, group, from, to, bytes_max)
    }

    fn live_bytes(&self, group: GroupId) -> u64 {
        self.handle
            .shared
            .lock()
            .groups
            .get(&group)
            .map_or(0, |group| group.pending.live_bytes)
    }

    fn disk_bytes(&self) -> u64 {
        self.handle
            .shared
            .lock()
            .segments
            .values()
            .map(|segment| segment.bytes)
            .sum()
    }

    fn stats(&self) -> LogStats {
        self.handle.shared.lock().stats()
    }

    fn rotate(&self, done: Completion) {
        // The group is irrelevant: rotation applies to the whole log.
        self.handle
            .shared
            .call(GroupId::CONTROL, done, |_, _| Change::Rotate);
    }

    fn files(&self) -> (u64, u64) {
        let state = self.handle.shared.lock();
        let mut numbers = state.segments.keys().copied();
        let oldest = numbers.next().unwrap_or_default();
        (oldest, numbers.next_back().unwrap_or(oldest))
    }

    fn pinning_group(&self) -> Option<GroupId> {
        let state = self.handle.shared.lock();
        let (segment, group) = state.oldest_needed()?;
        state
            .segments
            .last_key_value()
            .filter(|(last, _)| **last > segment)
            .map(|_| group)
    }
}

#[cfg(test)]
mod tests;
