//! The data directory that a realm is restored into. Its contents are disposable until the restore has fully
//! prepared it. The remains of an interrupted attempt are destroyed before the next one, because its root can
//! unwrap every key.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use eunoe_cluster::config::Config;
use eunoe_cluster::custody::share_cleanup;
use eunoe_cluster::data_dir::{LOG_DIR, STATE_DIR};
use eunoe_store::{LogEngine as _, RocksOptions, RocksStates, SegmentLog, SegmentLogOptions};
use eunoe_types::{Fault, GroupId};

use super::stage::{STAGE_DRAFT, STAGE_FILE, Stage};
use super::{RestoreError, Restored};
use crate::data_files;

/// The directory that backup sets are fetched into. It exists until the rest is complete.
const SCRATCH_DIR: &str = "restoring";

pub(super) struct Target {
    root: PathBuf,
    scratch: PathBuf,
    /// Held by one restore at a time.
    _lock: File,
}

impl Target {
    /// Locks the configured directory and returns the stage of its restore; `None` if it is empty.
    pub(super) fn open(config: &Config) -> Result<(Self, Option<Stage>), RestoreError> {
        let root = config.data_dir.clone();
        data_files::create_dir(&root)?;
        let target = Self {
            scratch: root.join(SCRATCH_DIR),
            _lock: lock(&root)?,
            root,
        };
        let stage = Stage::read(&target.root)?;
        if stage.is_none() && target.entries()?.next().is_some() {
            return Err(RestoreError::NotEmpty(target.root));
        }
        Ok((target, stage))
    }

    /// Starts preparing a node, after removing the remains of any earlier attempt.
    pub(super) fn start(&self, config: &Config) -> Result<(), RestoreError> {
        self.clear(config)?;
        Stage::Laying.write(&self.root)?;
        fs::create_dir(&self.scratch)
            .map_err(|error| Fault::io("create the directory of a restore", error).into())
    }

    /// Lists everything except the stage file.
    fn entries(&self) -> Result<impl Iterator<Item = PathBuf> + use<>, Fault> {
        let listed = |error| Fault::io("list the data directory", error);
        let entries = fs::read_dir(&self.root).map_err(listed)?;
        let paths: io::Result<Vec<PathBuf>> = entries.map(|entry| Ok(entry?.path())).collect();
        let is_stage = |path: &PathBuf| path.ends_with(STAGE_FILE) || path.ends_with(STAGE_DRAFT);
        let paths = paths.map_err(listed)?.into_iter();
        Ok(paths.filter(move |path| !is_stage(path)))
    }

    /// Destroys an attempt's root as its kind of vault requires, then removes everything. The stage file,
    /// which marks the directory as disposable, is removed last.
    pub(super) fn clear(&self, config: &Config) -> Result<(), RestoreError> {
        let retained = share_cleanup::discard(config)?;
        for path in self.entries()?.filter(|path| Some(path) != retained.as_ref()) {
            remove(&path)?;
        }
        // A vault with deferred deletion stays, because it tracks the pending deletions.
        if retained.is_none() {
            remove(&self.root.join(STAGE_DRAFT))?;
            remove(&self.root.join(STAGE_FILE))?;
        }
        Ok(())
    }

    pub(super) fn scratch(&self) -> &Path {
        &self.scratch
    }

    pub(super) fn states(&self, config: &Config) -> Result<RocksStates, Fault> {
        let options = RocksOptions {
            groups: config.data_groups + 1,
            ..RocksOptions::default()
        };
        RocksStates::new(&self.root.join(STATE_DIR), &options)
    }

    /// Assigns the directory to the node. From now on it may hold the only copy of the root, and is never
    /// cleared.
    pub(super) fn commit(&self, config: &Config, restored: &Restored) -> Result<(), Fault> {
        remove(&self.scratch)?;
        // Create the Raft log: a node that has run before does not start without one.
        drop(SegmentLog::open(
            &self.root.join(LOG_DIR),
            &SegmentLogOptions::default(),
        )?);
        data_files::mark_first_run(config)?;
        Stage::Dismissing(restored.clone()).write(&self.root)
    }

    /// Whether the restored node has been started. A restore leaves its Raft log without a vote.
    pub(super) fn has_run(&self) -> Result<bool, Fault> {
        let dir = self.root.join(LOG_DIR);
        // Only a disaster removes it, and opening it would hide that.
        if !dir.exists() {
            return Ok(true);
        }
        let log = SegmentLog::open(&dir, &SegmentLogOptions::default())?;
        Ok(log.group(GroupId::CONTROL).vote.is_some())
    }

    /// Allows the node to start.
    pub(super) fn finish(&self, restored: &Restored) -> Result<(), Fault> {
        Stage::Complete(restored.clone()).write(&self.root)
    }
}

fn lock(root: &Path) -> Result<File, RestoreError> {
    let opened = File::open(root).map_err(|error| Fault::io(format!("open {}", root.display()), error))?;
    match opened.try_lock() {
        Ok(()) => Ok(opened),
        Err(fs::TryLockError::WouldBlock) => Err(RestoreError::InProgress(root.to_owned())),
        Err(error) => Err(Fault::io("lock the data directory", error.into()).into()),
    }
}

fn remove(path: &Path) -> Result<(), Fault> {
    let removed = if path.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Fault::io("remove the remains of a restore", error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
#[path = "target_test.rs"]
mod tests;
