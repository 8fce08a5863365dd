//! The reads that a node has served and the changes that it has proposed, counted in memory until they are
//! stored. It holds key ids and no reference.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_core::placement::Country;
use eunoe_proto::record::ChangeKind;
use eunoe_types::{BootId, ConversationId, Kid, Role, TenantId, TimeMs};
use foldhash::HashMap;
use quick_cache::sync::Cache;
use tokio::sync::{Notify, watch};

/// An hour in milliseconds.
pub const HOUR_MS: u64 = 3_600_000;
/// Bytes that distinguish the entries of one access: a part of the boot id, and a counter.
pub(super) const SUFFIX_BYTES: usize = 12;
/// Number of unstored entries at which reads wait.
const PENDING_MAX: usize = 65_536;
/// Number of changed entries that start a flush before its interval has passed.
const BATCH: usize = 4_096;
/// The most open entries that are closed for a caller who waits, so that the flush ends in time.
const CLOSED_MAX: usize = 16_384;
/// Number of closed entries at which the stored ones are forgotten. A later read then starts a new entry.
const ENTRIES_MAX: usize = 2 * PENDING_MAX;
/// Number of pairs of a reader and a person that are remembered, so that a person counts once an hour.
const PAIRS: usize = 262_144;
/// Number of readers who are remembered to have a stored reference.
const READERS: usize = 16_384;
/// How long a caller waits for a flush.
pub(super) const FLUSH_TIMEOUT: Duration = Duration::from_secs(4);

/// What is read or changed.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Object {
    /// A conversation was read.
    Conversation(ConversationId),
    /// The person's attributes were read.
    Attributes,
    /// The person's data was exported.
    Export,
    /// A DPO's search or overview, which returns no content.
    Lookup,
    /// Attributes, for the recipient with this name.
    Disclosure(String),
    /// The person's data was changed.
    Change(Change),
}

/// What a call changes.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Change {
    pub(super) kind: ChangeKind,
    pub(super) conversation: Option<ConversationId>,
    /// The recipient that writes attributes back. Empty for any other change.
    pub(super) recipient: String,
}

/// A reader within a tenant: a role, and the person's key if the credential names one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ReaderId {
    pub(super) tenant: Kid,
    pub(super) role: Role,
    pub(super) person: Option<Kid>,
}

/// A read or a change, apart from its time and the people whose data it concerns.
#[derive(PartialEq, Eq, Hash)]
pub struct Visit {
    pub(super) tenant_id: TenantId,
    pub(super) reader: ReaderId,
    pub(super) country: Option<Country>,
    pub(super) object: Object,
    pub(super) purpose: String,
}

/// Identifies an entry.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Key {
    pub(super) visit: Arc<Visit>,
    pub(super) owner: Kid,
    pub(super) hour: u64,
}

/// The reads of one entry.
#[derive(Clone)]
pub(super) struct Tally {
    /// Distinguishes its record from those of other processes, and from that of a forgotten entry.
    pub(super) suffix: [u8; SUFFIX_BYTES],
    pub(super) first: TimeMs,
    pub(super) last: TimeMs,
    pub(super) reads: u64,
    pub(super) stored_for: Arc<[String]>,
    /// The number of reads that its record has.
    pub(super) stored: u64,
    /// Whether its record covers the rest of the hour, so that further reads need no write (ADR 0031).
    pub(super) is_open: bool,
    is_queued: bool,
}

/// The tallies, in many small tables. Growing a single one would stop all deliveries for up to 300 ms.
struct Entries(Vec<HashMap<Key, Tally>>);

impl Default for Entries {
    fn default() -> Self {
        Self(vec![HashMap::default(); 256])
    }
}

impl Entries {
    fn table_of(&mut self, key: &Key) -> &mut HashMap<Key, Tally> {
        // Key ids are random.
        &mut self.0[usize::from(key.owner.0[15])]
    }

    fn get_mut(&mut self, key: &Key) -> Option<&mut Tally> {
        self.table_of(key).get_mut(key)
    }

    fn len(&self) -> usize {
        self.0.iter().map(HashMap::len).sum()
    }

    fn retain(&mut self, mut keeps: impl FnMut(&Key, &mut Tally) -> bool) {
        self.0.iter_mut().for_each(|table| table.retain(&mut keeps));
    }
}

#[derive(Default)]
struct State {
    entries: Entries,
    /// The entries that have changed since they were last taken, in a deterministic order.
    queue: Vec<Key>,
    /// The open entries, oldest first.
    open: VecDeque<Key>,
    /// The number of entries that a flush has taken and not settled.
    taken: usize,
    created: u32,
    /// The hour in which entries were last forgotten.
    swept: u64,
    /// The number of flushes that have started.
    round: u64,
    /// The time of the oldest unstored access among the queued entries, and among the taken ones.
    oldest_queued: Option<TimeMs>,
    oldest_taken: Option<TimeMs>,
    /// When readers became unusual.
    unusual: Vec<TimeMs>,
}

impl State {
    fn note_unstored(&mut self, time: TimeMs) {
        self.oldest_queued = Some(self.oldest_queued.map_or(time, |oldest| oldest.min(time)));
    }

    /// Closes the oldest open entries as long as they are due, and queues their counts.
    fn close(&mut self, max: usize, is_due: impl Fn(&Key) -> bool) {
        let due = self.open.iter().take(max).take_while(|key| is_due(key)).count();
        for key in self.open.drain(..due) {
            let Some(tally) = self.entries.get_mut(&key) else {
                continue;
            };
            tally.is_open = false;
            if !std::mem::replace(&mut tally.is_queued, true) {
                self.queue.push(key);
            }
        }
    }
}

/// A node's unstored reads.
pub struct Ledger {
    pub(super) boot: BootId,
    /// Beyond this many open entries, subscriptions are counted like other reads.
    open_max: usize,
    state: Mutex<State>,
    /// Asks for a flush.
    pub(super) wake: Notify,
    /// Held during a flush, so that an older tally never overwrites a newer one.
    pub(super) turn: tokio::sync::Mutex<()>,
    /// The last finished flush, and whether it stored everything.
    finished: watch::Sender<(u64, bool)>,
    /// Whether this node's earlier processes are known to be closed or ended.
    pub(super) is_only_run: watch::Sender<bool>,
    pub(super) counted: Cache<(ReaderId, Kid, u64), ()>,
    pub(super) named: Cache<Kid, ()>,
}

impl Ledger {
    pub(crate) fn new(boot: BootId, open_max: usize) -> Self {
        Self {
            boot,
            open_max,
            state: Mutex::default(),
            wake: Notify::new(),
            turn: tokio::sync::Mutex::new(()),
            finished: watch::Sender::new((0, true)),
            is_only_run: watch::Sender::new(false),
            counted: Cache::new(PAIRS),
            named: Cache::new(READERS),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts one read of an entry.
    pub(super) fn note(&self, key: Key, now: TimeMs, stored_for: &[String]) {
        self.count(key, now, stored_for, false);
    }

    /// Counts one batch of a subscription. More are likely to follow, so it opens the entry.
    pub(super) fn note_delivery(&self, key: Key, now: TimeMs, stored_for: &[String]) {
        self.count(key, now, stored_for, true);
    }

    fn count(&self, key: Key, now: TimeMs, stored_for: &[String], opens: bool) {
        let state = &mut *self.state();
        let tally = state
            .entries
            .table_of(&key)
            .entry(key.clone())
            .or_insert_with(|| {
                state.created = state.created.wrapping_add(1);
                let mut suffix = [0; SUFFIX_BYTES];
                suffix[..8].copy_from_slice(&self.boot.0[..8]);
                suffix[8..].copy_from_slice(&state.created.to_be_bytes());
                Tally {
                    suffix,
                    first: now,
                    last: now,
                    reads: 0,
                    stored_for: stored_for.into(),
                    stored: 0,
                    is_open: false,
                    is_queued: false,
                }
            });
        let is_covered = tally.is_open && now >= tally.first;
        tally.first = tally.first.min(now);
        tally.last = tally.last.max(now);
        tally.reads += 1;
        if opens && !tally.is_open && state.open.len() < self.open_max {
            tally.is_open = true;
            state.open.push_back(key.clone());
        }
        if !is_covered && !std::mem::replace(&mut tally.is_queued, true) {
            state.queue.push(key);
            if state.queue.len().is_multiple_of(BATCH) {
                self.wake.notify_one();
            }
        }
        if !is_covered {
            state.note_unstored(now);
        }
    }

    /// Returns the time of the oldest access that has no record yet, or `now`.
    pub(super) fn stored_until(&self, now: TimeMs) -> TimeMs {
        let state = self.state();
        let oldest = state.oldest_queued.into_iter().chain(state.oldest_taken);
        oldest.fold(now, TimeMs::min)
    }

    /// Closes some of the entries whose hour has ended.
    pub(super) fn close_ended(&self, hour: u64) {
        let max = self.spare().min(BATCH);
        self.state().close(max, |key| key.hour != hour);
    }

    /// How many entries may be queued for their counts. Reads must never wait because of them.
    fn spare(&self) -> usize {
        (PENDING_MAX / 2).saturating_sub(self.pending())
    }

    /// Closes up to [`CLOSED_MAX`] entries, and returns whether others are open.
    pub(super) fn close_some(&self) -> bool {
        let max = self.spare().min(CLOSED_MAX);
        let state = &mut *self.state();
        state.close(max, |_| true);
        !state.open.is_empty()
    }

    /// The number of entries that wait for a write.
    pub fn pending(&self) -> usize {
        let state = self.state();
        state.queue.len() + state.taken
    }

    /// Whether someone waits for a flush, or reads arrive faster than a spread flush stores them.
    pub(super) fn is_urgent(&self) -> bool {
        self.finished.receiver_count() > 0 || self.state().queue.len() >= 2 * BATCH
    }

    pub(super) fn is_full(&self) -> bool {
        self.pending() >= PENDING_MAX
    }

    /// Whether an entry has a record. One that was forgotten has.
    pub(super) fn is_stored(&self, key: &Key) -> bool {
        self.state()
            .entries
            .get_mut(key)
            .is_none_or(|tally| tally.stored > 0)
    }

    /// Returns the final state of each entry with reads that its record lacks, oldest first. They include those of a flush
    /// that was cancelled.
    pub(super) fn unstored(&self) -> Vec<(Key, Tally)> {
        let state = self.state();
        let entries = state.entries.0.iter().flatten();
        let unstored = entries.filter(|(_, tally)| tally.stored < tally.reads);
        let mut unstored = Vec::from_iter(unstored.map(|(key, tally)| (key.clone(), tally.clone())));
        unstored.iter_mut().for_each(|(_, tally)| tally.is_open = false);
        unstored.sort_unstable_by_key(|(_, tally)| tally.suffix);
        unstored
    }

    /// Starts a flush, and returns the changed entries. [`finish`](Self::finish) must follow.
    pub(super) fn take(&self) -> Vec<(Key, Tally)> {
        let State {
            entries,
            queue,
            taken,
            round,
            oldest_queued,
            oldest_taken,
            ..
        } = &mut *self.state();
        *oldest_taken = oldest_queued.take();
        *taken = queue.len();
        *round += 1;
        let with_tally = |key: Key| {
            let tally = entries.get_mut(&key)?;
            tally.is_queued = false;
            Some((key, tally.clone()))
        };
        queue.drain(..).filter_map(with_tally).collect()
    }

    /// Ends a flush. Each taken entry comes with whether it needs no further attempt.
    pub(super) fn finish(&self, results: Vec<((Key, Tally), bool)>, is_complete: bool, hour: u64) {
        let state = &mut *self.state();
        for ((key, taken), is_done) in results {
            if !is_done {
                state.note_unstored(taken.first);
            }
            match state.entries.get_mut(&key) {
                Some(tally) if is_done => tally.stored = taken.reads,
                Some(tally) if !tally.is_queued => {
                    tally.is_queued = true;
                    state.queue.push(key);
                }
                Some(_) | None => {}
            }
        }
        state.taken = 0;
        state.oldest_taken = None;
        let is_crowded = state.entries.len() - state.open.len() >= ENTRIES_MAX;
        if is_crowded || std::mem::replace(&mut state.swept, hour) != hour {
            state
                .entries
                .retain(|key, tally| tally.is_queued || tally.is_open || (!is_crowded && key.hour >= hour));
        }
        self.finished.send_replace((state.round, is_complete));
    }

    /// Like [`flushed`](Self::flushed), and also stores the counts of open entries, as far as the time allows.
    /// If it succeeds, whatever the node's earlier processes lost is recorded as a gap.
    pub async fn flushed_with_counts(&self) -> bool {
        self.close_some();
        let mut is_only_run = self.is_only_run.subscribe();
        if !*is_only_run.borrow() {
            self.wake.notify_one();
        }
        let is_known = async {
            matches!(
                tokio::time::timeout(FLUSH_TIMEOUT, is_only_run.wait_for(|it| *it)).await,
                Ok(Ok(_))
            )
        };
        tokio::join!(is_known, self.flushed()) == (true, true)
    }

    /// Waits for a flush of all reads so far, and returns whether it stored them.
    pub async fn flushed(&self) -> bool {
        if self.pending() == 0 {
            return true;
        }
        let mut finished = self.finished.subscribe();
        let started = self.state().round;
        self.wake.notify_one();
        let later = tokio::time::timeout(FLUSH_TIMEOUT, finished.wait_for(|(round, _)| *round > started));
        matches!(later.await, Ok(Ok(result)) if result.1)
    }

    /// Records that a reader has become unusual.
    pub(super) fn note_unusual(&self, now: TimeMs) {
        let unusual = &mut self.state().unusual;
        unusual.retain(|since| since.0 + HOUR_MS > now.0);
        unusual.push(now);
    }

    /// The number of readers who became unusual within the last hour.
    pub fn unusual_readers(&self, now: TimeMs) -> usize {
        let state = self.state();
        state
            .unusual
            .iter()
            .filter(|since| since.0 + HOUR_MS > now.0)
            .count()
    }
}

#[cfg(test)]
#[path = "buffer_test.rs"]
mod tests;
