//! A cache of small rows, shared by a group's state machine and its readers.
//!
//! Successive commands and calls read the same few rows: a conversation's head, the epoch, a page's generation. An
//! entry has the row's newest value, and the number of the commit since which it has had it. A view uses only entries
//! that are not newer than itself, so it shows one state.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_core::{Changes, Row, RowVisitor, ScanRange, StateView};
use eunoe_types::Fault;
use foldhash::HashMap;

use crate::read_rows;

/// Minimum rows in a generation, about half a megabyte.
const ROWS_MIN: usize = 4_096;
/// Growing or dropping a single table of all rows would stop the group for tens of milliseconds.
const SHARDS: usize = 64;
/// Fits a table tag, an id and a number. Longer keys identify single messages, which are not read again.
const KEY_BYTES_MAX: usize = 21;
/// Fits a table tag and a number. Readers add no row with an id, because a scan would evict what commands need.
const READER_KEY_BYTES_MAX: usize = 9;
const VALUE_BYTES_MAX: usize = 192;

/// A key's length and its padded bytes. Stored inline, so that a lookup follows no pointer.
type Key = (u8, [u8; KEY_BYTES_MAX]);
type Rows = HashMap<Key, Entry>;

struct Entry {
    /// `None` for an absent row.
    value: Option<Box<[u8]>>,
    since: u64,
}

/// A row is in at most one generation. When `young` is full it replaces `old`, so a row stays while it is read.
#[derive(Default)]
struct Shard {
    young: Rows,
    old: Rows,
}

impl Shard {
    fn insert(&mut self, key: Key, entry: Entry, rows_max: usize) {
        if self.young.len() >= rows_max {
            self.old = std::mem::take(&mut self.young);
        }
        self.young.insert(key, entry);
    }
}

/// Cached values by key, including absent keys.
pub(super) struct RowCache {
    shards: [Mutex<Shard>; SHARDS],
    /// The size of a shard's generation.
    rows_max: AtomicUsize,
    /// The numbers of commits that have started and finished.
    started: AtomicU64,
    finished: AtomicU64,
}

impl Default for RowCache {
    fn default() -> Self {
        Self {
            shards: std::array::from_fn(|_| Mutex::default()),
            rows_max: AtomicUsize::new(ROWS_MIN / SHARDS),
            started: AtomicU64::new(0),
            finished: AtomicU64::new(0),
        }
    }
}

impl RowCache {
    /// Keeps about the last `rows` that were read, and at most twice as many.
    pub(super) fn resize(&self, rows: usize) {
        self.rows_max
            .store(rows.max(ROWS_MIN) / SHARDS, Ordering::Relaxed);
    }

    /// Wraps the view that `take` returns, for a reader.
    pub(super) fn for_reader<V>(&self, take: impl FnOnce() -> V) -> CachedView<'_, V> {
        // First, so that the view includes at least these commits.
        let commits = self.finished.load(Ordering::SeqCst);
        CachedView {
            cache: self,
            commits,
            added_bytes_max: READER_KEY_BYTES_MAX,
            view: take(),
        }
    }

    /// Like [`for_reader`](Self::for_reader), for the state machine.
    pub(super) fn for_commands<V>(&self, take: impl FnOnce() -> V) -> CachedView<'_, V> {
        CachedView {
            added_bytes_max: KEY_BYTES_MAX,
            ..self.for_reader(take)
        }
    }

    /// Updates the cache, and passes the changes to `write`. One commit at a time.
    pub(super) fn commit(
        &self,
        changes: Changes,
        write: impl FnOnce(Changes) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        // From here on no view adds a row, so none adds an outdated one behind this loop.
        let since = self.started.fetch_add(1, Ordering::SeqCst) + 1;
        for (key, value) in &changes {
            let Some(key) = short(key) else { continue };
            let Shard { young, old } = &mut *self.shard(&key);
            old.remove(&key);
            if !is_small(value.as_deref()) {
                young.remove(&key);
            } else if let Some(entry) = young.get_mut(&key) {
                let value = value.as_deref().map(Box::from);
                *entry = Entry { value, since };
            }
        }
        let written = write(changes).inspect_err(|_| self.clear());
        self.finished.store(since, Ordering::SeqCst);
        written
    }

    /// Forgets all rows. No view may add one meanwhile.
    pub(super) fn clear(&self) {
        self.shards
            .iter()
            .for_each(|shard| *lock(shard) = Shard::default());
    }

    fn shard(&self, (_, bytes): &Key) -> MutexGuard<'_, Shard> {
        let mixed = bytes.iter().fold(0, |mixed, byte| mixed ^ byte);
        lock(&self.shards[usize::from(mixed) % SHARDS])
    }
}

/// No code panics while it holds the lock.
fn lock(shard: &Mutex<Shard>) -> MutexGuard<'_, Shard> {
    shard.lock().unwrap_or_else(PoisonError::into_inner)
}

fn short(key: &[u8]) -> Option<Key> {
    let mut padded = [0; KEY_BYTES_MAX];
    padded.get_mut(..key.len())?.copy_from_slice(key);
    Some((u8::try_from(key.len()).ok()?, padded))
}

fn is_small(value: Option<&[u8]>) -> bool {
    value.is_none_or(|value| value.len() <= VALUE_BYTES_MAX)
}

/// A view that looks into the cache first.
pub(super) struct CachedView<'a, V> {
    cache: &'a RowCache,
    /// The view includes at least this many commits.
    commits: u64,
    /// The longest key that it adds to the cache.
    added_bytes_max: usize,
    view: V,
}

impl<V: StateView> StateView for CachedView<'_, V> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        read_rows::add(1);
        let Some(short) = short(key) else {
            return self.view.get(key);
        };
        let rows_max = self.cache.rows_max.load(Ordering::Relaxed);
        {
            let mut shard = self.cache.shard(&short);
            let read =
                |entry: &Entry| (entry.since <= self.commits).then(|| entry.value.as_deref().map(Vec::from));
            let mut cached = shard.young.get(&short).and_then(read);
            if cached.is_none()
                && let Some(entry) = shard.old.remove(&short)
            {
                cached = read(&entry);
                shard.insert(short, entry, rows_max);
            }
            if let Some(value) = cached {
                return Ok(value);
            }
        }
        let value = self.view.get(key)?;
        if key.len() <= self.added_bytes_max && is_small(value.as_deref()) {
            let mut shard = self.cache.shard(&short);
            // Under the lock: a commit that starts after this test still finds the entry.
            if self.cache.started.load(Ordering::SeqCst) == self.commits {
                let value = value.as_deref().map(Box::from);
                let since = self.commits;
                shard.old.remove(&short);
                shard.insert(short, Entry { value, since }, rows_max);
            }
        }
        Ok(value)
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        self.view
            .scan(range)
            .inspect(|rows| read_rows::add(rows.len().max(1)))
    }

    fn visit(&self, range: &ScanRange<'_>, take: RowVisitor<'_>) -> Result<(), Fault> {
        if !read_rows::is_counting() {
            return self.view.visit(range, take);
        }
        self.view.visit(range, &mut |key, value| {
            read_rows::add(1);
            take(key, value)
        })
    }
}

#[cfg(test)]
#[path = "row_cache_test.rs"]
mod tests;
