//! The contract of a group's state store.

use std::path::{Path, PathBuf};

use eunoe_core::{Changes, StateView};
use eunoe_types::{Fault, GroupId};

/// The state of one group on this node.
///
/// ### To ensure correctness
///
/// - `commit` is atomic: any view, and the state after any crash, has either all changes and the applied
///   position, or none of them.
/// - A crash may lose the latest commits but always leaves a prefix. There is no write-ahead log; lost
///   commits are replayed from the Raft log.
/// - Once `flush` returns, all earlier commits survive any crash.
/// - Calls block, so callers must run them where blocking is allowed.
pub trait StateEngine: Send + Sync + 'static {
    /// A consistent view of committed state.
    type View<'a>: StateView
    where
        Self: 'a;

    /// Opens a view.
    fn view(&self) -> Self::View<'_>;

    /// Commits `changes` together with `applied`, the caller's encoding of the resulting log position.
    fn commit(&self, changes: Changes, applied: &[u8]) -> Result<(), Fault>;

    /// The position of the last commit.
    fn applied(&self) -> Result<Option<Vec<u8>>, Fault>;

    /// Makes everything committed durable.
    fn flush(&self) -> Result<(), Fault>;

    /// Writes a consistent copy of the state into the new directory `into` and returns its encoded applied
    /// position, which is empty if it has none. Concurrent commits are allowed. The caller must make the copy
    /// durable.
    fn checkpoint(&self, into: &Path) -> Result<Vec<u8>, Fault>;

    /// Rewrites the keys in `[from, to)`, so that no state file contains a value that was overwritten or
    /// deleted before the call. No view opened before the call may still be in use.
    fn rewrite(&self, from: &[u8], to: &[u8]) -> Result<(), Fault>;

    /// Returns the end of a first part of `[from, to)` whose files have about this many bytes. It is after `from`.
    fn step_end(&self, from: &[u8], to: &[u8], bytes: u64) -> Result<Vec<u8>, Fault>;

    /// Whether a compaction is running.
    fn is_compacting(&self) -> Result<bool, Fault>;

    /// Returns the files that are not part of the live state. Obsolete files are deleted once they have no
    /// readers; some files that are still being written will become live.
    fn non_live_files(&self) -> Result<Vec<PathBuf>, Fault>;

    /// Bytes on disk.
    fn disk_bytes(&self) -> u64;
}

/// Opens, replaces and removes the state stores of a node. Each group has its own directory, and all share
/// caches and limits.
///
/// ### To ensure correctness
///
/// - `replace` is crash-atomic: after a restart the group has either its complete old state or the complete
///   new one.
/// - No call for one group touches another group's directory.
pub trait StateFactory: Send + Sync + 'static {
    /// The engine that it opens.
    type Engine: StateEngine;

    /// Opens the state of `group`, creating an empty one if necessary. Completes or rolls back a `replace`
    /// that a crash interrupted.
    fn open(&self, group: GroupId) -> Result<Self::Engine, Fault>;

    /// Closes `old` and replaces it with the verified snapshot in `from`. The directory must be on the same
    /// file system and is consumed.
    fn replace(&self, group: GroupId, old: Self::Engine, from: &Path) -> Result<Self::Engine, Fault>;

    /// The directory for the snapshots of `group`, on the same filesystem as its state.
    fn snapshot_dir(&self, group: GroupId) -> PathBuf;

    /// Deletes all files of `group`.
    fn remove(&self, group: GroupId) -> Result<(), Fault>;
}
