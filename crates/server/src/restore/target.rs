//! The data directory that a realm is restored into. Until the restore has laid out all of it nothing in it counts, and what a
//! broken attempt left there is destroyed before the next one: its root leads to everything.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use eunoe_node::config::Config;
use eunoe_node::custody::share_cleanup;
use eunoe_node::data_dir::{LOG_DIR, STATE_DIR};
use eunoe_store::{RocksOptions, RocksStates, SegmentLog, SegmentLogOptions};
use eunoe_types::Fault;
use rustix::fs::FlockOperation;

use super::stage::{STAGE_DRAFT, STAGE_FILE, Stage};
use super::{RestoreError, Restored};
use crate::data_files;

/// Where sets are fetched to. It is there as long as the rest is not complete.
const SCRATCH_DIR: &str = "restoring";

pub(super) struct Target {
    root: PathBuf,
    scratch: PathBuf,
    /// Held by one restore at a time.
    _lock: File,
}

impl Target {
    /// Takes the configured directory, and says how far a restore into it is; none in an empty one.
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

    /// Begins to lay a node out, with nothing left of an attempt before.
    pub(super) fn begin(&self, config: &Config) -> Result<(), RestoreError> {
        self.clear(config)?;
        Stage::Laying.write(&self.root)?;
        fs::create_dir(&self.scratch)
            .map_err(|error| Fault::io("create the directory of a restore", error).into())
    }

    /// Everything but the file that says how far the restore is.
    fn entries(&self) -> Result<impl Iterator<Item = PathBuf> + use<>, Fault> {
        let listed = |error| Fault::io("list the data directory", error);
        let entries = fs::read_dir(&self.root).map_err(listed)?;
        let paths: io::Result<Vec<PathBuf>> = entries.map(|entry| Ok(entry?.path())).collect();
        let is_stage = |path: &PathBuf| path.ends_with(STAGE_FILE) || path.ends_with(STAGE_DRAFT);
        let paths = paths.map_err(listed)?.into_iter();
        Ok(paths.filter(move |path| !is_stage(path)))
    }

    /// Destroys the root of an attempt in the way of its vault, then removes everything, what says that it may be removed last.
    pub(super) fn clear(&self, config: &Config) -> Result<(), RestoreError> {
        let kept = share_cleanup::discard(config)?;
        for path in self.entries()?.filter(|path| Some(path) != kept.as_ref()) {
            remove(&path)?;
        }
        // A vault that deletes later stays, and knows what is still to go.
        if kept.is_none() {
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

    /// Makes the directory that of the node. From here on it may have the only copy of the root, and is not cleared.
    pub(super) fn keep(&self, config: &Config, restored: &Restored) -> Result<(), Fault> {
        remove(&self.scratch)?;
        // A node that has run has a log, and does not start without it.
        drop(SegmentLog::open(
            &self.root.join(LOG_DIR),
            &SegmentLogOptions::default(),
        )?);
        data_files::claim(config)?;
        Stage::Dismissing(restored.clone()).write(&self.root)
    }

    /// Lets the node start.
    pub(super) fn finish(&self, restored: &Restored) -> Result<(), Fault> {
        Stage::Complete(restored.clone()).write(&self.root)
    }
}

fn lock(root: &Path) -> Result<File, RestoreError> {
    let opened = File::open(root).map_err(|error| Fault::io("open the data directory", error))?;
    match rustix::fs::flock(&opened, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(opened),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(RestoreError::UnderWay(root.to_owned())),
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
            Err(Fault::io("remove what a restore left", error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
#[path = "target_test.rs"]
mod tests;
