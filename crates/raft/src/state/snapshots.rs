//! A group's snapshots on disk: the current one, those still in use, and those being built.
//!
//! Snapshots that this node may start from have numeric names. One received from a peer is named `arrived-…`
//! instead: until openraft accepts it the log may contradict it, so it must not be used after a crash.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_store::{Snapshot, SnapshotError, snapshot};
use eunoe_types::Fault;

use super::SnapshotDir;
use super::snapshot_dir::delete;
use crate::Blocking;

/// Name prefix of a received snapshot that openraft has not accepted yet.
const ARRIVED: &str = "arrived-";
/// Directory for the copy of a snapshot that the state engine consumes.
const INSTALLING: &str = "tmp-install";
/// Directory for the files from which a replica gets its first state.
const SCRATCH: &str = "tmp-first";

/// The snapshots of one group.
pub(crate) struct Snapshots {
    root: PathBuf,
    current: Mutex<Option<SnapshotDir>>,
    next: AtomicU64,
    blocking: Blocking,
    /// Allows only one snapshot to be received at a time.
    pub(crate) receiving: Arc<tokio::sync::Mutex<()>>,
}

impl Snapshots {
    /// Opens `root`. The newest finished snapshot becomes the current one and everything else is deleted.
    /// `blocking` selects where later long blocking calls run.
    pub(crate) fn open(root: PathBuf, blocking: Blocking) -> Result<Self, Fault> {
        snapshot::clean(&root)?;
        let mut newest: Option<SnapshotDir> = None;
        let mut last_number = 0;
        for found in snapshot::list(&root).map_err(unusable)? {
            let Ok(number) = found.name().parse::<u64>() else {
                delete(found, blocking);
                continue;
            };
            last_number = last_number.max(number);
            let found = SnapshotDir::new(found, blocking)?;
            let is_newer = newest.as_ref().is_none_or(|newest| newest.last() < found.last());
            if !is_newer {
                found.retire();
            } else if let Some(older) = newest.replace(found) {
                older.retire();
            }
        }
        Ok(Self {
            root,
            current: Mutex::new(newest),
            next: AtomicU64::new(last_number + 1),
            blocking,
            receiving: Arc::default(),
        })
    }

    /// Where long blocking calls run.
    pub(crate) fn blocking(&self) -> Blocking {
        self.blocking
    }

    /// The current snapshot.
    pub(crate) fn current(&self) -> Option<SnapshotDir> {
        self.lock().clone()
    }

    /// Builds a snapshot from the files that `checkpoint` writes and makes it the current one.
    pub(super) fn build(
        &self,
        checkpoint: impl FnOnce(&Path) -> Result<Vec<u8>, Fault>,
    ) -> Result<SnapshotDir, Fault> {
        self.build_like(self, checkpoint)
    }

    /// Like [`Self::build`], for a state that has tables of the snapshots in `other`. They are not hashed again.
    pub(crate) fn build_like(
        &self,
        other: &Self,
        checkpoint: impl FnOnce(&Path) -> Result<Vec<u8>, Fault>,
    ) -> Result<SnapshotDir, Fault> {
        let name = self.new_name();
        self.publish(snapshot::build_like(&other.root, &self.root, &name, checkpoint).map_err(unusable)?)
    }

    /// Returns an unused path on the state's file system. What remains there is deleted when the group next starts.
    pub(crate) fn scratch(&self) -> Result<PathBuf, Fault> {
        std::fs::create_dir_all(&self.root)
            .map_err(|error| Fault::io("create a snapshot directory", error))?;
        self.clean()?;
        Ok(self.root.join(SCRATCH))
    }

    /// Deletes everything that is unfinished. The group must not be running.
    pub(crate) fn clean(&self) -> Result<(), Fault> {
        snapshot::clean(&self.root)
    }

    /// Makes a finished snapshot the current one, unless a newer one was published in the meantime. Returns
    /// the current one.
    fn publish(&self, finished: Snapshot) -> Result<SnapshotDir, Fault> {
        let finished = SnapshotDir::new(finished, self.blocking)?;
        let mut current = self.lock();
        if let Some(newer) = current
            .as_ref()
            .filter(|current| current.last() >= finished.last())
        {
            finished.retire();
            return Ok(newer.clone());
        }
        let old = current.replace(finished.clone());
        drop(current);
        // Dropping the last reference deletes the snapshot, which is slow, so the lock is released first.
        if let Some(old) = old {
            old.retire();
        }
        Ok(finished)
    }

    /// Returns the names of all snapshots with files on disk, except the current one.
    pub(crate) fn others(&self) -> Result<BTreeSet<String>, Fault> {
        // Hold the lock so that the current snapshot cannot change.
        let current = self.lock();
        let mut names = snapshot::names(&self.root)?;
        if let Some(current) = current.as_ref() {
            names.remove(current.on_disk().name());
        }
        Ok(names)
    }

    /// Whether any files of a snapshot from another node are on disk, apart from an installed one.
    pub(crate) fn has_received(&self) -> Result<bool, Fault> {
        let is_own = |name: &String| name.parse::<u64>().is_ok();
        Ok(!self.others()?.iter().all(is_own))
    }

    /// The directory into which snapshots are received.
    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// The name for the next received snapshot.
    pub(super) fn arriving_name(&self) -> String {
        format!("{ARRIVED}{}", self.next.load(Ordering::Relaxed))
    }

    /// Wraps a received and verified snapshot, which is deleted once it is unused.
    pub(super) fn arrived(&self, snapshot: Snapshot) -> Result<SnapshotDir, Fault> {
        self.new_name();
        let arrived = SnapshotDir::new(snapshot, self.blocking)?;
        arrived.retire();
        Ok(arrived)
    }

    /// Makes `snapshot` the current one if necessary, then creates a copy that the engine may consume. The
    /// order matters: a snapshot of the new state must exist when the state is replaced, and a snapshot that
    /// is newer than the state is installed again.
    pub(super) fn prepare_install(&self, snapshot: &SnapshotDir) -> Result<PathBuf, Fault> {
        let current = self.make_current(snapshot)?;
        let copy = self.root.join(INSTALLING);
        current.on_disk().copy_state(&copy)?;
        Ok(copy)
    }

    fn make_current(&self, snapshot: &SnapshotDir) -> Result<SnapshotDir, Fault> {
        if let Some(current) = self.current().filter(|current| current.is(snapshot)) {
            current.on_disk().verify().map_err(unusable)?;
            return Ok(current);
        }
        let arrived = snapshot.on_disk();
        let name = self.new_name();
        let copy = snapshot::build_with(&self.root, &name, |into| {
            arrived.copy_state(into)?;
            Ok(arrived.meta().to_vec())
        });
        let copy = copy.map_err(unusable)?;
        // It was verified on arrival, but it may have been corrupted on disk since.
        if copy.manifest() != arrived.manifest() {
            copy.remove()?;
            return Err(Fault::broken("a snapshot changed on disk after it had arrived"));
        }
        self.publish(copy)
    }

    fn new_name(&self) -> String {
        format!("{:020}", self.next.fetch_add(1, Ordering::Relaxed))
    }

    fn lock(&self) -> MutexGuard<'_, Option<SnapshotDir>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Converts a snapshot error into a fault: a damaged local snapshot faults the node.
pub(super) fn unusable(error: SnapshotError) -> Fault {
    match error {
        SnapshotError::Refused(reason) => Fault::broken(format!("a snapshot on disk is unusable: {reason}")),
        SnapshotError::Fault(fault) => fault,
    }
}
