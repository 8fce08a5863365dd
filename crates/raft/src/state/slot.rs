//! The state engine of a group in its slot: where it is used, and where a snapshot replaces it.

use std::path::{Path, PathBuf};
use std::sync::{
    Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard, TryLockError,
};
use std::time::{Duration, Instant};

use eunoe_core::{Changes, StateView};
use eunoe_store::{StateEngine, StateFactory};
use eunoe_types::{Fault, GroupId};

use super::row_cache::RecentRows;

/// How long a state that is always read is tried to be had alone.
const PATIENCE: Duration = Duration::from_secs(60);
/// Between two tries.
const PAUSE: Duration = Duration::from_millis(1);

/// Computes the writes of a batch over a view, and the position that they bring the state to.
pub(crate) type Compute<'a> = &'a mut dyn FnMut(&dyn StateView) -> Result<(Changes, Vec<u8>), Fault>;

/// A group's state, whatever its engine. All calls block.
pub(crate) trait GroupState: Send + Sync + 'static {
    /// Runs `read` once over a consistent view.
    fn with_view(&self, read: &mut dyn FnMut(&dyn StateView)) -> Result<(), Fault>;

    /// Computes a batch over the newest view and commits it. Only one caller at a time.
    fn commit(&self, compute: Compute<'_>) -> Result<(), Fault>;

    /// The position of the last commit, encoded.
    fn applied(&self) -> Result<Option<Vec<u8>>, Fault>;

    /// Writes a copy into the new directory `into`, and says what position it has, encoded. Others may commit meanwhile.
    fn checkpoint(&self, into: &Path) -> Result<Vec<u8>, Fault>;

    /// Puts the verified directory `from` in the place of the state, and consumes it.
    fn replace(&self, from: &Path) -> Result<(), Fault>;

    /// Rewrites what is stored of some keys, so that nothing is left of values that were replaced or deleted before.
    fn rewrite(&self, from: &[u8], to: &[u8]) -> Result<(), Fault>;

    /// Files that the state does not need, or not yet.
    fn spare_files(&self) -> Result<Vec<PathBuf>, Fault>;

    /// Where the group's snapshots are kept.
    fn snapshot_dir(&self) -> PathBuf;

    /// Bytes on disk.
    fn disk_bytes(&self) -> Result<u64, Fault>;
}

/// The slot of one group.
pub(crate) struct Slot<F: StateFactory> {
    group: GroupId,
    factory: Arc<F>,
    /// Empty after a replacement failed: the node is unfit then.
    engine: RwLock<Option<F::Engine>>,
    /// Of that engine, and used only while it is held.
    recent: Mutex<RecentRows>,
}

impl<F: StateFactory> Slot<F> {
    /// Opens the state of `group`.
    pub(crate) fn open(group: GroupId, factory: Arc<F>) -> Result<Self, Fault> {
        let engine = factory.open(group)?;
        Ok(Self {
            group,
            factory,
            engine: RwLock::new(Some(engine)),
            recent: Mutex::default(),
        })
    }

    fn recent(&self) -> MutexGuard<'_, RecentRows> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with_engine<T>(&self, run: impl FnOnce(&F::Engine) -> Result<T, Fault>) -> Result<T, Fault> {
        // A panic while reading leaves the engine as it was.
        let engine: RwLockReadGuard<'_, _> = self.engine.read().unwrap_or_else(PoisonError::into_inner);
        match engine.as_ref() {
            Some(engine) => run(engine),
            None => Err(Fault::broken("the state could not be replaced and is closed")),
        }
    }

    /// The slot without anybody else in it: all views of before are closed, and no copy is being made. Whoever waits for that keeps new
    /// views out, and a look at an epoch has its view for seconds, so it is tried, for as long as a look may take, and waited for only then.
    fn alone(&self) -> RwLockWriteGuard<'_, Option<F::Engine>> {
        let begun = Instant::now();
        while begun.elapsed() < PATIENCE {
            match self.engine.try_write() {
                Ok(slot) => return slot,
                Err(TryLockError::Poisoned(slot)) => return slot.into_inner(),
                Err(TryLockError::WouldBlock) => std::thread::sleep(PAUSE),
            }
        }
        self.engine.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until no compaction is under way that began before the call, or for as long as one may take. It looks again and again, because
    /// RocksDB can only be waited for until nothing is queued either, which under load may be never.
    fn after_compactions(&self) -> Result<(), Fault> {
        let begun = Instant::now();
        while begun.elapsed() < PATIENCE && self.with_engine(StateEngine::is_compacting)? {
            std::thread::sleep(PAUSE);
        }
        Ok(())
    }
}

impl<F: StateFactory> GroupState for Slot<F> {
    fn with_view(&self, read: &mut dyn FnMut(&dyn StateView)) -> Result<(), Fault> {
        self.with_engine(|engine| {
            read(&engine.view());
            Ok(())
        })
    }

    fn commit(&self, compute: Compute<'_>) -> Result<(), Fault> {
        self.with_engine(|engine| {
            // They are put back only if the commit succeeds.
            let mut recent = std::mem::take(&mut *self.recent());
            let (changes, applied) = compute(&recent.over(&engine.view()))?;
            recent.follow(&changes);
            engine.commit(changes, &applied)?;
            *self.recent() = recent;
            Ok(())
        })
    }

    fn applied(&self) -> Result<Option<Vec<u8>>, Fault> {
        self.with_engine(StateEngine::applied)
    }

    fn checkpoint(&self, into: &Path) -> Result<Vec<u8>, Fault> {
        self.with_engine(|engine| engine.checkpoint(into))
    }

    fn replace(&self, from: &Path) -> Result<(), Fault> {
        let mut slot = self.alone();
        *self.recent() = RecentRows::default();
        let old = slot
            .take()
            .ok_or_else(|| Fault::broken("the state is closed already"))?;
        *slot = Some(self.factory.replace(self.group, old, from)?);
        Ok(())
    }

    fn rewrite(&self, from: &[u8], to: &[u8]) -> Result<(), Fault> {
        drop(self.alone());
        self.after_compactions()?;
        self.with_engine(|engine| engine.rewrite(from, to))
    }

    fn spare_files(&self) -> Result<Vec<PathBuf>, Fault> {
        self.with_engine(StateEngine::spare_files)
    }

    fn disk_bytes(&self) -> Result<u64, Fault> {
        self.with_engine(|engine| Ok(engine.disk_bytes()))
    }

    fn snapshot_dir(&self) -> PathBuf {
        self.factory.snapshot_dir(self.group)
    }
}
