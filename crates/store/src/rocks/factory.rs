//! The databases of a node: `<root>/group-<id>/` holds `FORMAT`, `state/` and `snapshots/` of one group.

use std::path::{Path, PathBuf};

use eunoe_types::{Fault, GroupId};
use rocksdb::{Cache, Options};

use super::{RocksOptions, RocksState, swap::Swap};
use crate::{StateFactory, disk};

/// The directory of the database in a group's directory.
pub(crate) const STATE_DIR: &str = "state";

const FORMAT_FILE: &str = "FORMAT";
const FORMAT: &[u8] = b"eunoe state 1\n";
const FORMAT_BYTES_MAX: u64 = 64;
const REMOVED_PREFIX: &str = "removed-";

/// Opens the state stores of groups below one directory. They share caches and limits.
pub struct RocksStates {
    root: PathBuf,
    options: Options,
    cache: Cache,
}

impl RocksStates {
    /// Creates a factory for databases below `root`, creating the directory if necessary.
    pub fn new(root: &Path, options: &RocksOptions) -> Result<Self, Fault> {
        disk::create_dir(root)?;
        for path in disk::list(root)?
            .iter()
            .filter(|path| disk::name(path).starts_with(REMOVED_PREFIX))
        {
            disk::remove_dir(path)?;
        }
        let cache = options.cache();
        Ok(Self {
            root: root.to_owned(),
            options: options.build(&cache)?,
            cache,
        })
    }

    /// Returns the current size of the block cache in bytes.
    pub fn cached_bytes(&self) -> usize {
        self.cache.get_usage()
    }

    fn group_dir(&self, group: GroupId) -> PathBuf {
        self.root.join(format!("group-{group}"))
    }

    fn open_database(&self, group: GroupId) -> Result<RocksState, Fault> {
        let state = self.group_dir(group).join(STATE_DIR);
        let opened = RocksState::open(&self.options, group, &state)?;
        disk::sync_dir(&self.group_dir(group))?;
        Ok(opened)
    }
}

/// Checks the format of a group's directory. `false` means that the directory is new.
pub(crate) fn check_format(group_dir: &Path) -> Result<bool, Fault> {
    let path = group_dir.join(FORMAT_FILE);
    match disk::read_small(&path, FORMAT_BYTES_MAX)?.as_deref() {
        Some(FORMAT) => Ok(true),
        Some(_) => Err(Fault::broken(format!(
            "{} names a format that this release does not support",
            path.display()
        ))),
        None if group_dir.join(STATE_DIR).exists() => Err(Fault::broken(format!(
            "{} is missing although a state directory exists",
            path.display()
        ))),
        None => Ok(false),
    }
}

impl StateFactory for RocksStates {
    type Engine = RocksState;

    fn open(&self, group: GroupId) -> Result<RocksState, Fault> {
        let dir = self.group_dir(group);
        disk::create_dir(&dir)?;
        if !check_format(&dir)? {
            disk::write_atomic(&dir.join(FORMAT_FILE), FORMAT)?;
        }
        Swap::new(&dir).finish()?;
        self.open_database(group)
    }

    fn replace(&self, group: GroupId, old: RocksState, from: &Path) -> Result<RocksState, Fault> {
        drop(old);
        let swap = Swap::new(&self.group_dir(group));
        swap.commit(from)?;
        swap.finish()?;
        self.open_database(group)
    }

    fn snapshot_dir(&self, group: GroupId) -> PathBuf {
        self.group_dir(group).join("snapshots")
    }

    /// Renames the directory first, so that a crash cannot leave a partly deleted state that could be opened.
    fn remove(&self, group: GroupId) -> Result<(), Fault> {
        let dir = self.group_dir(group);
        if !dir.is_dir() {
            return Ok(());
        }
        let removed = self.root.join(format!("{REMOVED_PREFIX}{group}"));
        disk::remove_dir(&removed)?;
        disk::rename(&dir, &removed)?;
        disk::remove_dir(&removed)
    }
}
