//! Crash-atomic replacement of a group's state with a snapshot.
//!
//! The commit point is the rename of the snapshot to `state.new`. Before it, nothing has changed. After it,
//! opening the group completes the remaining steps. Every step is idempotent.

use std::path::{Path, PathBuf};

use eunoe_types::Fault;

use crate::disk;

/// The directories of a replacement.
pub(super) struct Swap {
    state: PathBuf,
    new: PathBuf,
    old: PathBuf,
}

pub(super) type Step = fn(&Swap) -> Result<(), Fault>;

/// The steps after the commit point, in order.
pub(super) const STEPS: [Step; 3] = [Swap::set_old_aside, Swap::put_new_in_place, Swap::remove_old];

impl Swap {
    /// The replacement of `<group_dir>/state`.
    pub(super) fn new(group_dir: &Path) -> Self {
        let in_group = |name: &str| group_dir.join(name);
        Self {
            state: in_group("state"),
            new: in_group("state.new"),
            old: in_group("state.old"),
        }
    }

    /// Syncs the snapshot in `from`, then commits the replacement by renaming it.
    pub(super) fn commit(&self, from: &Path) -> Result<(), Fault> {
        for path in disk::list(from)? {
            disk::sync_file(&path)?;
        }
        disk::sync_dir(from)?;
        disk::rename(from, &self.new)
    }

    /// Completes a committed replacement, if there is one.
    pub(super) fn finish(&self) -> Result<(), Fault> {
        STEPS.iter().try_for_each(|step| step(self))
    }

    /// While `state.new` exists, `state` is the old one.
    fn set_old_aside(&self) -> Result<(), Fault> {
        if self.new.is_dir() && self.state.is_dir() {
            disk::remove_dir(&self.old)?;
            disk::rename(&self.state, &self.old)?;
        }
        Ok(())
    }

    fn put_new_in_place(&self) -> Result<(), Fault> {
        if self.new.is_dir() {
            disk::rename(&self.new, &self.state)
        } else {
            Ok(())
        }
    }

    fn remove_old(&self) -> Result<(), Fault> {
        disk::remove_dir(&self.old)
    }
}

/// Whether a group's directory contains a replacement that is committed but not finished.
pub(crate) fn is_unfinished(group_dir: &Path) -> bool {
    let Swap { new, old, .. } = Swap::new(group_dir);
    new.is_dir() || old.is_dir()
}

#[cfg(test)]
#[path = "swap_test.rs"]
mod tests;
