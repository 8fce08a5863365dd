//! State shared by the callers, the writer and the housekeeper of one log, behind one briefly held lock.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use eunoe_types::GroupId;

use super::durable_log::DurableLog;
use super::frame::{BATCH_HEAD_BYTES, FRAME_HEAD_BYTES};
use super::pending_log::PendingLog;
use crate::LogStats;
use crate::{Completion, Deferral, LogRecord};

/// The effect of a call.
pub(crate) enum Change {
    Append(Vec<LogRecord>),
    Truncate(Option<u64>),
    Purge(u64, Bytes),
    Clear(Bytes),
    Vote(Bytes),
    /// The change is already in effect. The call only has to complete in order.
    Nothing,
    /// Later writes go into a new segment.
    Rotate,
    /// The call violates the contract. The log stops instead of guessing its intent.
    Refused(&'static str),
}

/// A call queued for the writer.
pub(crate) struct Call {
    pub(crate) group: GroupId,
    pub(crate) change: Change,
    pub(crate) done: Completion,
    pub(crate) since: Instant,
}

impl Call {
    /// Returns the size of the call in a batch.
    pub(crate) fn bytes(&self) -> usize {
        match &self.change {
            Change::Append(records) => records
                .iter()
                .map(|record| FRAME_HEAD_BYTES + record.data.len())
                .sum(),
            Change::Vote(data) | Change::Purge(_, data) | Change::Clear(data) => {
                FRAME_HEAD_BYTES + data.len()
            }
            Change::Truncate(_) => FRAME_HEAD_BYTES + 1,
            Change::Nothing | Change::Rotate | Change::Refused(_) => 0,
        }
    }

    /// Returns the reason why the call cannot be written, if any.
    pub(crate) fn refusal(&self) -> Option<&'static str> {
        if let Change::Refused(reason) = self.change {
            Some(reason)
        } else {
            None
        }
    }
}

/// Calls that are written and synced together.
#[derive(Default)]
pub(crate) struct Batch {
    pub(crate) calls: Vec<Call>,
    /// Committed positions written with the batch.
    pub(crate) committed: Vec<(GroupId, Bytes)>,
    /// Size of the batch in the file.
    pub(crate) bytes: usize,
    /// The number of its last call.
    pub(crate) last_call: u64,
}

/// The pending and durable views of a group.
#[derive(Default)]
pub(crate) struct Group {
    pub(crate) pending: PendingLog,
    pub(crate) durable: DurableLog,
}

/// A segment file that is part of the log.
#[derive(Clone)]
pub(crate) struct OpenSegment {
    pub(crate) file: Arc<File>,
    pub(crate) bytes: u64,
}

/// Limits on batches, the queue and the cache.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bounds {
    pub(crate) batch_bytes: usize,
    pub(crate) queue_bytes: usize,
    pub(crate) queue_calls: usize,
    pub(crate) cache_bytes: usize,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) groups: BTreeMap<GroupId, Group>,
    pub(crate) segments: BTreeMap<u64, OpenSegment>,
    pub(crate) queue: VecDeque<Call>,
    pub(crate) queue_bytes: usize,
    /// Number of the last call made. The next two fields are the last call passed to the writer and the last
    /// call written.
    pub(crate) last_call: u64,
    pub(crate) taken_call: u64,
    pub(crate) written_call: u64,
    /// Committed positions to be written, each with the number of the preceding call.
    pub(crate) committed: BTreeMap<GroupId, (u64, Bytes)>,
    pub(crate) stats: LogStats,
    pub(crate) oldest_since: Option<Instant>,
    /// The number of deferrals that exist.
    pub(crate) deferrals: usize,
    /// Whether the writer may take the queue.
    pub(crate) is_due: bool,
    /// Whether the writer will soon need the segment that is being prepared.
    pub(crate) needs_segment: bool,
    pub(crate) closing: bool,
    /// The error that stopped the log.
    pub(crate) failed: Option<Arc<io::Error>>,
}

pub(crate) struct SharedLog {
    state: Mutex<State>,
    work: Condvar,
    not_full: Condvar,
    hurry: Condvar,
    pub(crate) bounds: Bounds,
}

struct Deferred(Arc<SharedLog>);

impl Drop for Deferred {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.deferrals -= 1;
        // Even if others remain. Overlapping deferrals could otherwise delay a write indefinitely.
        self.0.start_batch(state);
    }
}

impl SharedLog {
    pub(crate) fn new(state: State, bounds: Bounds) -> Self {
        Self {
            state: Mutex::new(state),
            work: Condvar::new(),
            not_full: Condvar::new(),
            hurry: Condvar::new(),
            bounds,
        }
    }

    /// Locks the state, ignoring poisoning. A thread that panicked with the lock held either left the state
    /// consistent or was the writer, in which case no further call completes. Reading is safe in both cases.
    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_full(&self, state: &State) -> bool {
        state.queue_bytes >= self.bounds.queue_bytes || state.queue.len() >= self.bounds.queue_calls
    }

    /// Submits a call: waits for queue capacity, lets `change` update the callers' view, and queues its
    /// result.
    pub(crate) fn call(
        &self,
        group: GroupId,
        done: Completion,
        change: impl FnOnce(&mut Group, u64) -> Change,
    ) {
        let mut state = self.lock();
        while self.is_full(&state) {
            state = self.not_full.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        state.last_call += 1;
        let number = state.last_call;
        let change = change(state.groups.entry(group).or_default(), number);
        let call = Call {
            group,
            change,
            done,
            since: Instant::now(),
        };
        state.queue_bytes += call.bytes();
        state.oldest_since.get_or_insert(call.since);
        let may_wait = state.deferrals > 0 && matches!(call.change, Change::Append(_));
        state.queue.push_back(call);
        if !may_wait || self.is_full(&state) {
            self.start_batch(state);
        }
    }

    pub(crate) fn defer(self: &Arc<Self>) -> Deferral {
        self.lock().deferrals += 1;
        Box::new(Deferred(Arc::clone(self)))
    }

    fn start_batch(&self, mut state: MutexGuard<'_, State>) {
        if !state.is_due && !state.queue.is_empty() {
            state.is_due = true;
            drop(state);
            self.work.notify_one();
        }
    }

    /// Waits for the next batch, which contains as many queued calls as fit. Returns `None` when the log is
    /// closing and nothing is queued.
    pub(crate) fn next_batch(&self) -> Option<Batch> {
        let mut state = self.lock();
        while !state.is_due && !state.closing {
            state = self.work.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        let was_full = self.is_full(&state);
        let mut batch = Batch {
            bytes: BATCH_HEAD_BYTES,
            ..Batch::default()
        };
        while let Some(bytes) = state.queue.front().map(Call::bytes) {
            if !batch.calls.is_empty() && batch.bytes + bytes > self.bounds.batch_bytes {
                break;
            }
            batch.calls.extend(state.queue.pop_front());
            batch.bytes += bytes;
            state.queue_bytes -= bytes;
            state.taken_call += 1;
        }
        state.is_due = !state.queue.is_empty();
        batch.last_call = state.taken_call;
        state.take_committed(&mut batch);
        drop(state);
        // Notifying is a system call even if no thread is waiting.
        if was_full {
            self.not_full.notify_all();
        }
        (!batch.calls.is_empty() || !batch.committed.is_empty()).then_some(batch)
    }

    /// Signals the writer to finish the queued calls and exit.
    pub(crate) fn close(&self) {
        self.lock().closing = true;
        self.work.notify_all();
        self.hurry.notify_all();
    }

    /// Waits for `pause`, unless the next segment is needed or the log closes. Returns whether there is still time.
    pub(crate) fn pause_preparation(&self, pause: Duration) -> bool {
        let has_time = |state: &mut State| !state.needs_segment && !state.closing;
        let waited = self.hurry.wait_timeout_while(self.lock(), pause, has_time);
        waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// Sets whether the next segment is prepared without pauses.
    pub(crate) fn need_segment(&self, is_needed: bool) {
        if !std::mem::replace(&mut self.lock().needs_segment, is_needed) && is_needed {
            self.hurry.notify_all();
        }
    }
}

impl State {
    /// Moves committed positions into the batch. A position must not become durable before the records that
    /// were appended before it was saved.
    fn take_committed(&mut self, batch: &mut Batch) {
        let taken = self.taken_call;
        self.committed.retain(|group, (call, data)| {
            if *call > taken {
                return true;
            }
            batch.bytes += FRAME_HEAD_BYTES + data.len();
            batch.committed.push((*group, data.clone()));
            false
        });
    }

    /// Returns the current counters.
    pub(crate) fn stats(&self) -> LogStats {
        let stalled_us = self
            .oldest_since
            .map_or(0, |since| since.elapsed().as_micros() as u64);
        LogStats {
            stalled_us,
            ..self.stats
        }
    }

    /// Returns the oldest segment that any group needs, and that group.
    pub(crate) fn oldest_needed(&self) -> Option<(u64, GroupId)> {
        let needs = self
            .groups
            .iter()
            .filter_map(|(id, group)| Some((group.durable.oldest_segment()?, *id)));
        needs.min()
    }
}
