//! Log accounting: the bytes logged since the last snapshot, how far the log can be purged while keeping a
//! tail, and how long writes wait for the disk.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_store::{Completion, LogRecord};
use tokio::time::Instant;

use super::LogPins;
use super::arrivals::Arrivals;
use crate::{MessageStage, Moment};

/// Bytes between two marks, and thus the most that is kept beyond the requested tail.
const MARK_BYTES: u64 = 64 * 1024;

/// How many of the latest writes give the sync time.
const SYNCS_KEPT: usize = 16;

/// A completed write.
#[derive(Clone, Copy)]
struct Synced {
    at: Instant,
    took: Duration,
}

/// Returns how long a write to these logs of one disk takes: the median of the latest ones, or as long as one has
/// been waiting. An idle disk keeps its last figure.
pub(crate) fn sync_time<'a>(meters: impl IntoIterator<Item = &'a LogMeter>) -> Duration {
    let mut syncs = Vec::new();
    let mut stalled_for = Duration::ZERO;
    for meter in meters {
        syncs.extend(meter.lock().syncs.iter().copied());
        stalled_for = stalled_for.max(meter.stalled_for());
    }
    syncs.sort_by_key(|sync| std::cmp::Reverse(sync.at));
    syncs.truncate(SYNCS_KEPT);
    syncs.sort_by_key(|sync| sync.took);
    let median = syncs
        .get(syncs.len() / 2)
        .map_or(Duration::ZERO, |sync| sync.took);
    median.max(stalled_for)
}

/// Byte counters for one group's log. All count from the start of the process.
pub(crate) struct LogMeter {
    live_bytes: Box<dyn Fn() -> u64 + Send + Sync>,
    inner: Arc<Mutex<Inner>>,
    pins: LogPins,
}

#[derive(Default)]
struct Inner {
    /// Bytes appended so far, including those present at start-up.
    appended: u64,
    /// The value of `appended` when the last snapshot was requested.
    at_snapshot: u64,
    /// Entry indexes with the value of `appended` at each, ascending.
    marks: VecDeque<(u64, u64)>,
    /// Submission times of the writes in flight. They complete in order.
    writes: VecDeque<Instant>,
    /// The latest completed writes, oldest first.
    syncs: VecDeque<Synced>,
    arrivals: Arrivals,
}

impl Inner {
    /// Completes the oldest write in flight, and returns how long it took.
    fn complete_write(&mut self) -> Option<Duration> {
        let at = Instant::now();
        let took = at - self.writes.pop_front()?;
        if self.syncs.len() == SYNCS_KEPT {
            self.syncs.pop_front();
        }
        self.syncs.push_back(Synced { at, took });
        Some(took)
    }
}

impl LogMeter {
    /// Creates a meter for a log whose last entry is `last`.
    pub(crate) fn new(last: Option<u64>, live_bytes: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        let appended = live_bytes();
        let marks = last.map(|last| (last, appended)).into_iter().collect();
        let inner = Inner {
            appended,
            marks,
            ..Inner::default()
        };
        Self {
            live_bytes: Box::new(live_bytes),
            inner: Arc::new(Mutex::new(inner)),
            pins: LogPins::default(),
        }
    }

    /// Returns the pins that prevent entries from being purged.
    pub(crate) fn pins(&self) -> LogPins {
        self.pins.clone()
    }

    /// Bytes of log that are not purged.
    pub(crate) fn live_bytes(&self) -> u64 {
        (self.live_bytes)()
    }

    /// Bytes logged since the last snapshot was requested.
    pub(crate) fn since_snapshot(&self) -> u64 {
        let inner = self.lock();
        inner.appended - inner.at_snapshot
    }

    /// Records that a snapshot of everything so far was requested.
    pub(crate) fn snapshot_requested(&self) {
        let mut inner = self.lock();
        inner.at_snapshot = inner.appended;
    }

    /// Returns the last unpinned entry that is followed by at least `tail_bytes`.
    pub(crate) fn purgeable(&self, tail_bytes: u64) -> Option<u64> {
        let inner = self.lock();
        let leaves_tail = |(_, at): &&(u64, u64)| inner.appended - at >= tail_bytes;
        let (last, _) = *inner.marks.iter().take_while(leaves_tail).last()?;
        Some(self.last_unpinned(last))
    }

    /// Returns the last unpinned entry up to `last`.
    pub(crate) fn last_unpinned(&self, last: u64) -> u64 {
        self.pins.purgeable(last)
    }

    /// How long the oldest write has been waiting for the disk.
    pub(crate) fn stalled_for(&self) -> Duration {
        self.lock()
            .writes
            .front()
            .map_or(Duration::ZERO, Instant::elapsed)
    }

    /// A moment after the arrival of every committed entry.
    pub(crate) fn committed_arrival(&self) -> Moment {
        self.lock().arrivals.of_committed()
    }

    /// Records a commit. openraft reports it before it applies the entries.
    pub(super) fn committed(&self, index: u64) {
        self.lock().arrivals.commit(index);
    }

    pub(super) fn appended(&self, records: &[LogRecord]) {
        let mut inner = self.lock();
        if let Some((first, last)) = records.first().zip(records.last()) {
            inner.arrivals.appended(first.index, last.index);
        }
        for record in records {
            inner.appended += record.data.len() as u64;
            let marked = inner.marks.back().map_or(0, |(_, at)| *at);
            if inner.appended - marked >= MARK_BYTES {
                let mark = (record.index, inner.appended);
                inner.marks.push_back(mark);
            }
        }
    }

    /// Records that the entries after `last` were removed. Their bytes stay counted, which only makes the
    /// next snapshot earlier.
    pub(super) fn truncated(&self, last: Option<u64>) {
        let mut inner = self.lock();
        while inner
            .marks
            .back()
            .is_some_and(|(index, _)| last.is_none_or(|last| *index > last))
        {
            inner.marks.pop_back();
        }
    }

    pub(super) fn purged(&self, upto: u64) {
        self.pins.purged(upto);
        let mut inner = self.lock();
        while inner.marks.front().is_some_and(|(index, _)| *index <= upto) {
            inner.marks.pop_front();
        }
    }

    /// Tracks a write as in flight until the returned completion runs.
    pub(super) fn timed(&self, done: Completion) -> Completion {
        self.lock().writes.push_back(Instant::now());
        let inner = Arc::clone(&self.inner);
        Box::new(move |result| {
            let took = lock(&inner).complete_write();
            done(result);
            if let Some(took) = took {
                MessageStage::Sync.record(took);
            }
        })
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        lock(&self.inner)
    }
}

/// Locks the counters. No code panics while holding the lock.
fn lock(inner: &Mutex<Inner>) -> MutexGuard<'_, Inner> {
    inner.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(index: u64, bytes: usize) -> LogRecord {
        LogRecord {
            index,
            data: vec![0; bytes].into(),
        }
    }

    #[test]
    fn a_tail_of_the_requested_size_is_kept() {
        let meter = LogMeter::new(None, || 0);
        let records: Vec<_> = (0..10).map(|index| record(index, 100_000)).collect();
        meter.appended(&records);
        assert_eq!(meter.purgeable(0), Some(9));
        assert_eq!(meter.purgeable(250_000), Some(6));
        assert_eq!(meter.purgeable(2_000_000), None);
        meter.purged(8);
        assert_eq!(meter.purgeable(250_000), None);
        meter.truncated(Some(8));
        assert_eq!(meter.purgeable(0), None);
    }

    #[test]
    fn pinned_entries_are_kept() {
        let meter = LogMeter::new(None, || 0);
        let records: Vec<_> = (0..10).map(|index| record(index, 100_000)).collect();
        meter.appended(&records);
        let newer = meter.pins().pin_after(5);
        let older = meter.pins().pin_after(3);
        assert_eq!(meter.purgeable(0), Some(3));
        assert_eq!(meter.purgeable(800_000), Some(1), "pins never raise the limit");
        drop(older);
        assert_eq!(meter.purgeable(0), Some(5));
        drop(newer);
        assert_eq!(meter.purgeable(0), Some(9));
    }

    #[test]
    fn existing_bytes_count_towards_the_next_snapshot() {
        let meter = LogMeter::new(Some(41), || 7_000);
        assert_eq!(meter.since_snapshot(), 7_000);
        assert_eq!(meter.purgeable(0), Some(41));
        meter.snapshot_requested();
        meter.appended(&[record(42, 100)]);
        assert_eq!(meter.since_snapshot(), 100);
    }

    #[tokio::test(start_paused = true)]
    async fn the_sync_time_is_that_of_the_latest_writes_of_any_group() {
        let ms = Duration::from_millis;
        let idle = LogMeter::new(None, || 0);
        let busy = LogMeter::new(None, || 0);
        let write = async |meter: &LogMeter, took| {
            for _ in 0..SYNCS_KEPT {
                let done = meter.timed(Box::new(drop));
                tokio::time::advance(took).await;
                done(Ok(()));
            }
        };
        write(&idle, ms(300)).await;
        assert_eq!(sync_time([&idle, &busy]), ms(300));
        write(&busy, ms(2)).await;
        assert_eq!(sync_time([&idle, &busy]), ms(2));
        let _hangs = idle.timed(Box::new(drop));
        tokio::time::advance(ms(900)).await;
        assert_eq!(sync_time([&idle, &busy]), ms(900));
    }

    #[test]
    fn a_write_is_in_flight_until_its_completion() {
        let meter = LogMeter::new(None, || 0);
        let done = meter.timed(Box::new(drop));
        assert_eq!(meter.lock().writes.len(), 1);
        done(Ok(()));
        assert_eq!(meter.stalled_for(), Duration::ZERO);
    }
}
