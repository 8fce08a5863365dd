//! The slot that holds a group's state engine, so that a snapshot can replace the engine while it is shared.

use std::path::{Path, PathBuf};
use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard, TryLockError,
};
use std::time::{Duration, Instant};

use eunoe_core::data::{ObsoleteKeys, SplitRow};
use eunoe_core::{Changes, ShardRange, StateView};
use eunoe_store::{StateEngine, StateFactory};
use eunoe_types::{Fault, GroupId};

use super::row_cache::RowCache;

/// How long to poll for exclusive access to a state that is constantly read, or for compactions to finish.
const POLL_TIMEOUT: Duration = Duration::from_mins(1);
/// Delay between polls.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The control group's row cache has space for the generations of all leaf pages.
const CONTROL_ROWS: usize = 1 << 17;

/// Computes a batch's writes from a view, and the resulting applied position.
pub(crate) type Compute<'a> = &'a mut dyn FnMut(&dyn StateView) -> Result<(Changes, Vec<u8>), Fault>;

/// A group's state, independent of the engine type. All calls block.
pub(crate) trait GroupState: Send + Sync + 'static {
    /// Runs `read` once over a consistent view.
    fn with_view(&self, read: &mut dyn FnMut(&dyn StateView)) -> Result<(), Fault>;

    /// Computes a batch over the newest view and commits it. Only one caller at a time.
    fn commit(&self, compute: Compute<'_>) -> Result<(), Fault>;

    /// The position of the last commit, encoded.
    fn applied(&self) -> Result<Option<Vec<u8>>, Fault>;

    /// Writes a copy into the new directory `into` and returns its encoded applied position. Concurrent
    /// commits are allowed.
    fn checkpoint(&self, into: &Path) -> Result<Vec<u8>, Fault>;

    /// Replaces the state with the verified directory `from`, consuming it.
    fn replace(&self, from: &Path) -> Result<(), Fault>;

    /// Returns the keys to rewrite, so that no ciphertext remains that was overwritten or deleted before the
    /// call. Only one rewrite at a time.
    fn start_rewrite(&self) -> ObsoleteKeys;

    /// Whether ciphertext may have been overwritten or deleted since the last rewrite started.
    fn has_obsolete_ciphertext(&self) -> bool;

    /// Rewrites about `bytes` of a key range, so that no previously overwritten or deleted value remains. Returns the
    /// key at which it stopped.
    fn rewrite(&self, from: &[u8], to: &[u8], bytes: u64) -> Result<Vec<u8>, Fault>;

    /// Records that all keys of the last `start_rewrite` are rewritten. Otherwise the next includes them.
    fn finish_rewrite(&self);

    /// Returns the files that are not part of the live state: obsolete, or still being written.
    fn non_live_files(&self) -> Result<Vec<PathBuf>, Fault>;

    /// The directory of the group's snapshots.
    fn snapshot_dir(&self) -> PathBuf;

    /// Bytes on disk.
    fn disk_bytes(&self) -> Result<u64, Fault>;
}

/// The slot of one group.
pub(crate) struct Slot<F: StateFactory> {
    group: GroupId,
    factory: Arc<F>,
    /// `None` after a failed replacement, in which case the node is faulted.
    engine: RwLock<Option<F::Engine>>,
    /// The row cache of that engine. Used only while the engine lock is held.
    cache: RowCache,
    /// The size of the row caches of all data groups together, and their number before any split.
    cached_rows: (usize, u32),
    unpurged: Mutex<Unpurged>,
}

/// Where the engine's files may hold obsolete ciphertext.
struct Unpurged {
    /// The keys that changed since the last rewrite started. All keys if the files were written by another
    /// process or node, whose changes this slot has not seen.
    changed: ObsoleteKeys,
    /// The keys of rewrites that started but have not finished.
    rewriting: ObsoleteKeys,
}

impl<F: StateFactory> Slot<F> {
    /// Opens the state of `group`.
    pub(crate) fn open(group: GroupId, factory: Arc<F>) -> Result<Self, Fault> {
        let engine = factory.open(group)?;
        Ok(Self {
            group,
            factory,
            engine: RwLock::new(Some(engine)),
            cache: RowCache::default(),
            cached_rows: (0, 1),
            unpurged: Mutex::new(Unpurged {
                changed: ObsoleteKeys::all(),
                rewriting: ObsoleteKeys::none(),
            }),
        })
    }

    /// Enlarges the row cache to this group's part of `rows`, in a realm that was created with `groups` data groups.
    pub(crate) fn with_cached_rows(mut self, rows: usize, groups: u32) -> Self {
        self.cached_rows = (rows, groups);
        self
    }

    /// A split halves the cache, so that more groups need no more memory.
    fn cache_size(&self, view: &dyn StateView) -> Result<usize, Fault> {
        Ok(match self.cached_rows {
            _ if self.group.is_control() => CONTROL_ROWS,
            (rows, groups) => match SplitRow::read(view)? {
                Some(own) => rows * own.shards.count() / ShardRange::ALL.count(),
                None => rows / groups.max(1) as usize,
            },
        })
    }

    fn unpurged(&self) -> MutexGuard<'_, Unpurged> {
        self.unpurged.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_engine<T>(&self, run: impl FnOnce(&F::Engine) -> Result<T, Fault>) -> Result<T, Fault> {
        // A panic in a reader leaves the engine unchanged.
        let engine: RwLockReadGuard<'_, _> = self.engine.read().unwrap_or_else(PoisonError::into_inner);
        match engine.as_ref() {
            Some(engine) => run(engine),
            None => Err(Fault::broken("the state could not be replaced and is closed")),
        }
    }

    /// Locks the slot exclusively, so that all earlier views are closed and no checkpoint is running. A
    /// waiting writer blocks new views, and the verification of an epoch holds its view for seconds. This
    /// therefore polls for as long as a verification may take, and only then blocks.
    fn lock_exclusive(&self) -> RwLockWriteGuard<'_, Option<F::Engine>> {
        let started = Instant::now();
        while started.elapsed() < POLL_TIMEOUT {
            match self.engine.try_write() {
                Ok(slot) => return slot,
                Err(TryLockError::Poisoned(slot)) => return slot.into_inner(),
                Err(TryLockError::WouldBlock) => std::thread::sleep(POLL_INTERVAL),
            }
        }
        self.engine.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until no compaction that started before the call is running, for at most the time that one may
    /// take. It polls, because RocksDB can only wait until nothing is queued either, which may never happen
    /// under load.
    fn wait_for_compactions(&self) -> Result<(), Fault> {
        let started = Instant::now();
        while started.elapsed() < POLL_TIMEOUT && self.with_engine(StateEngine::is_compacting)? {
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

impl<F: StateFactory> GroupState for Slot<F> {
    fn with_view(&self, read: &mut dyn FnMut(&dyn StateView)) -> Result<(), Fault> {
        self.with_engine(|engine| {
            read(&self.cache.for_reader(|| engine.view()));
            Ok(())
        })
    }

    fn commit(&self, compute: Compute<'_>) -> Result<(), Fault> {
        self.with_engine(|engine| {
            let view = self.cache.for_commands(|| engine.view());
            self.cache.resize(self.cache_size(&view)?);
            let (changes, applied) = compute(&view)?;
            // Before the commit, so that a rewrite includes every change that a view has shown. A rewrite
            // that starts between the two waits for the commit, which holds the engine lock.
            self.unpurged().changed.record(&view, &changes)?;
            drop(view);
            self.cache
                .commit(changes, |changes| engine.commit(changes, &applied))
        })
    }

    fn applied(&self) -> Result<Option<Vec<u8>>, Fault> {
        self.with_engine(StateEngine::applied)
    }

    fn checkpoint(&self, into: &Path) -> Result<Vec<u8>, Fault> {
        self.with_engine(|engine| engine.checkpoint(into))
    }

    fn replace(&self, from: &Path) -> Result<(), Fault> {
        let mut slot = self.lock_exclusive();
        self.cache.clear();
        self.unpurged().changed = ObsoleteKeys::all();
        let old = slot
            .take()
            .ok_or_else(|| Fault::broken("the state is already closed"))?;
        *slot = Some(self.factory.replace(self.group, old, from)?);
        Ok(())
    }

    fn start_rewrite(&self) -> ObsoleteKeys {
        // Only the tables of data groups are tracked.
        if self.group.is_control() {
            return ObsoleteKeys::all();
        }
        let mut unpurged = self.unpurged();
        let changed = std::mem::replace(&mut unpurged.changed, ObsoleteKeys::none());
        unpurged.rewriting.merge(changed);
        unpurged.rewriting.clone()
    }

    fn has_obsolete_ciphertext(&self) -> bool {
        self.unpurged().changed.may_have_ciphertext()
    }

    fn finish_rewrite(&self) {
        self.unpurged().rewriting = ObsoleteKeys::none();
    }

    fn rewrite(&self, from: &[u8], to: &[u8], bytes: u64) -> Result<Vec<u8>, Fault> {
        drop(self.lock_exclusive());
        self.wait_for_compactions()?;
        self.with_engine(|engine| {
            let end = engine.step_end(from, to, bytes)?;
            engine.rewrite(from, &end).map(|()| end)
        })
    }

    fn non_live_files(&self) -> Result<Vec<PathBuf>, Fault> {
        self.with_engine(StateEngine::non_live_files)
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        self.with_engine(|engine| Ok(engine.disk_bytes()))
    }

    fn snapshot_dir(&self) -> PathBuf {
        self.factory.snapshot_dir(self.group)
    }
}

#[cfg(test)]
#[path = "slot_test.rs"]
mod tests;
