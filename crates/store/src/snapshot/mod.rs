//! Snapshots on disk and in transfer between nodes. A snapshot is a checkpoint of a state engine plus a
//! manifest with every file's size and BLAKE3 hash, so that any corruption is detected before installation.
//!
//! ```text
//! <dir>/<name>/MANIFEST     and   <dir>/<name>/state/<files>
//! <dir>/tmp-…               unfinished snapshots; removed by clean()
//! ```
//!
//! A snapshot gets its final name by a single rename, after all of it is durable. The caller's `meta`
//! (position, membership) is opaque to this module.

mod incoming;
mod manifest;
mod outgoing;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use eunoe_types::Fault;

use crate::{StateEngine, disk};
pub use incoming::Incoming;
pub use manifest::{FileEntry, Manifest};
pub use outgoing::{Chunk, Chunks};

/// Maximum number of files in a snapshot.
pub const FILES_MAX: usize = 100_000;
/// Maximum length in bytes of a snapshot name or file name.
pub const NAME_BYTES_MAX: usize = 128;
/// Maximum size in bytes of an encoded manifest.
pub const MANIFEST_BYTES_MAX: usize = 32 << 20;

const MANIFEST_FILE: &str = "MANIFEST";
const STATE_DIR: &str = "state";
/// Suffix of RocksDB's table files, which are immutable.
const IMMUTABLE_SUFFIX: &str = ".sst";
const UNFINISHED: &str = "tmp-";
/// Follows `UNFINISHED` in the name of a snapshot that is being deleted.
const OLD: &str = "old-";
const READ_BYTES: usize = 256 * 1024;

/// An error in receiving a snapshot from a peer or reading it from disk.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The snapshot is incomplete or corrupt. Fetch another.
    #[error("the snapshot is refused: {0}")]
    Refused(&'static str),
    /// A local fault: this node cannot continue.
    #[error(transparent)]
    Fault(#[from] Fault),
}

/// A named snapshot on disk. It was complete when it got its name.
#[derive(Debug)]
pub struct Snapshot {
    path: PathBuf,
    manifest: Manifest,
}

impl Snapshot {
    /// Reads the manifest of the snapshot in `path`, without checking the files.
    pub fn open(path: &Path) -> Result<Self, SnapshotError> {
        let bytes = disk::read_small(&path.join(MANIFEST_FILE), MANIFEST_BYTES_MAX as u64)?;
        let bytes = bytes.ok_or(SnapshotError::Refused("it has no manifest"))?;
        Ok(Self {
            path: path.to_owned(),
            manifest: Manifest::decode(&bytes)?,
        })
    }

    /// Checks the size and hash of every file, and that there are no extra files.
    pub fn verify(&self) -> Result<(), SnapshotError> {
        let found = disk::list(&self.state_dir())?;
        if !found.iter().map(|path| disk::name(path)).eq(self
            .manifest
            .files
            .iter()
            .map(|file| file.name.as_str()))
        {
            return Err(SnapshotError::Refused("its files do not match its manifest"));
        }
        for (path, expected) in found.iter().zip(&self.manifest.files) {
            if hash_file(path)? != (expected.bytes, expected.hash) {
                return Err(SnapshotError::Refused("a file does not match its hash"));
            }
        }
        Ok(())
    }

    /// The name that it was built or received under.
    pub fn name(&self) -> &str {
        disk::name(&self.path)
    }

    /// The directory of the whole snapshot.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The directory that the state engine wrote, as input for [`crate::StateFactory::replace`].
    pub fn state_dir(&self) -> PathBuf {
        self.path.join(STATE_DIR)
    }

    /// The caller's metadata.
    pub fn meta(&self) -> &[u8] {
        &self.manifest.meta
    }

    /// The manifest, which a receiver needs first.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Total size of the files.
    pub fn bytes(&self) -> u64 {
        self.manifest.bytes()
    }

    /// The size of the tables that nothing but this snapshot keeps on the disk, because compactions have replaced them.
    pub fn obsolete_bytes(&self) -> u64 {
        let dir = self.state_dir();
        let files = self.manifest.files.iter();
        let tables = files.filter(|file| file.name.ends_with(IMMUTABLE_SUFFIX));
        let is_last_link = |name| fs::metadata(dir.join(name)).is_ok_and(|file| file.nlink() == 1);
        tables
            .filter(|file| is_last_link(&file.name))
            .map(|file| file.bytes)
            .sum()
    }

    /// Returns the files' contents in chunks of at most `chunk_bytes`, read on demand.
    pub fn chunks(&self, chunk_bytes: usize) -> Chunks<&Self> {
        Chunks::new(self, chunk_bytes)
    }

    /// Copies the state into the new directory `into`, so that [`crate::StateFactory::replace`] can consume
    /// it while the snapshot remains. Immutable files are hard-linked instead of copied.
    pub fn copy_state(&self, into: &Path) -> Result<(), Fault> {
        disk::remove_dir(into)?;
        fs::create_dir(into).map_err(disk::fault("create directory", into))?;
        for file in &self.manifest.files {
            let from = self.state_dir().join(&file.name);
            let to = into.join(&file.name);
            if file.name.ends_with(IMMUTABLE_SUFFIX) {
                fs::hard_link(&from, &to).map_err(disk::fault("link", &to))?;
            } else {
                fs::copy(&from, &to).map_err(disk::fault("copy", &to))?;
            }
        }
        Ok(())
    }

    /// Deletes the snapshot. This can be slow.
    pub fn remove(self) -> Result<(), Fault> {
        self.detach()?.delete()
    }

    /// Renames the snapshot so that it immediately disappears from listings. [`clean`] deletes whatever
    /// remains of it.
    pub fn detach(self) -> Result<DetachedSnapshot, Fault> {
        detach(&self.path)
    }
}

/// A snapshot that was renamed for deletion.
#[derive(Debug)]
#[must_use = "its files still exist"]
pub struct DetachedSnapshot(PathBuf);

impl DetachedSnapshot {
    /// Deletes the files slowly, so that the disk stays available for other I/O.
    pub fn delete(self) -> Result<(), Fault> {
        // Make the rename durable first: a crash must not leave a partial snapshot under its old name.
        disk::sync_dir(disk::parent(&self.0)?)?;
        disk::remove_dir_slowly(&self.0)
    }
}

/// Builds a snapshot of `engine` in `dir`, under `name`, replacing any snapshot of that name.
pub fn build<E: StateEngine>(
    engine: &E,
    dir: &Path,
    name: &str,
    meta: &[u8],
) -> Result<Snapshot, SnapshotError> {
    build_with(dir, name, |into| {
        engine.checkpoint(into)?;
        Ok(meta.to_vec())
    })
}

/// Builds a snapshot from the files that `checkpoint` writes into the new directory passed to it.
/// `checkpoint` returns the caller's metadata.
pub fn build_with(
    dir: &Path,
    name: &str,
    checkpoint: impl FnOnce(&Path) -> Result<Vec<u8>, Fault>,
) -> Result<Snapshot, SnapshotError> {
    build_like(dir, dir, name, checkpoint)
}

/// Like [`build_with`], but takes the hashes of unchanged tables from the snapshots in `hashed_in`.
pub fn build_like(
    hashed_in: &Path,
    dir: &Path,
    name: &str,
    checkpoint: impl FnOnce(&Path) -> Result<Vec<u8>, Fault>,
) -> Result<Snapshot, SnapshotError> {
    let draft = create_draft(dir, name)?;
    let state = draft.join(STATE_DIR);
    let meta = checkpoint(&state)?;
    let hashes = hashed_files(hashed_in);
    let mut files = Vec::new();
    for path in disk::list(&state)? {
        let (bytes, hash) = match immutable_inode(&path).and_then(|inode| hashes.get(&inode)) {
            Some(hashed) => *hashed,
            None => {
                disk::sync_file(&path)?;
                hash_file(&path)?
            }
        };
        files.push(FileEntry {
            name: disk::name(&path).to_owned(),
            bytes,
            hash,
        });
    }
    let manifest = Manifest { meta, files };
    manifest.check()?;
    finish(dir, name, &draft, manifest)
}

/// Returns the sizes and hashes of the tables in existing snapshots, by inode. A table is linked into every
/// snapshot built while it is in use. Syncing and hashing it each time would cost as much as reading the
/// whole state, and would give a damaged file a valid hash.
fn hashed_files(dir: &Path) -> BTreeMap<u64, (u64, [u8; 32])> {
    let mut hashes = BTreeMap::new();
    // If a snapshot is unreadable, every file is hashed again. The error surfaces when that snapshot is used.
    for snapshot in list(dir).unwrap_or_default() {
        for file in &snapshot.manifest.files {
            if let Some(inode) = immutable_inode(&snapshot.state_dir().join(&file.name)) {
                hashes.insert(inode, (file.bytes, file.hash));
            }
        }
    }
    hashes
}

/// Returns the inode of `path` if the file is immutable.
fn immutable_inode(path: &Path) -> Option<u64> {
    if !disk::name(path).ends_with(IMMUTABLE_SUFFIX) {
        return None;
    }
    Some(fs::metadata(path).ok()?.ino())
}

/// Lists the snapshots in `dir`, sorted by name. A damaged manifest is an error.
pub fn list(dir: &Path) -> Result<Vec<Snapshot>, SnapshotError> {
    let finished = disk::list(dir)?
        .into_iter()
        .filter(|path| is_valid_name(disk::name(path)) && path.is_dir());
    finished.map(|path| Snapshot::open(&path)).collect()
}

/// Removes unfinished snapshots. Call it once at start-up, before building or receiving any.
pub fn clean(dir: &Path) -> Result<(), Fault> {
    for path in disk::list(dir)?.iter().filter(|path| is_unfinished(path)) {
        disk::remove_dir(path)?;
    }
    Ok(())
}

/// Returns the names of all snapshots with files in `dir`, including those being built, received or deleted.
pub fn names(dir: &Path) -> Result<BTreeSet<String>, Fault> {
    let name = |path: &PathBuf| {
        let name = disk::name(path);
        let unfinished = name.strip_prefix(UNFINISHED);
        let stripped = unfinished.map(|name| name.trim_prefix(OLD));
        stripped.unwrap_or(name).to_owned()
    };
    Ok(disk::list(dir)?.iter().map(name).collect())
}

/// Whether `path` is an unfinished snapshot.
pub(crate) fn is_unfinished(path: &Path) -> bool {
    disk::name(path).starts_with(UNFINISHED)
}

/// Whether `name` is valid for a snapshot or one of its files: no separator, not hidden, not temporary.
fn is_valid_name(name: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    (1..=NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(allowed)
        && !name.starts_with('.')
        && !name.starts_with(UNFINISHED)
}

fn create_draft(dir: &Path, name: &str) -> Result<PathBuf, SnapshotError> {
    if !is_valid_name(name) {
        return Err(SnapshotError::Refused("its name is not a plain file name"));
    }
    disk::create_dir(dir)?;
    let draft = dir.join(format!("{UNFINISHED}{name}"));
    disk::remove_dir(&draft)?;
    fs::create_dir(&draft).map_err(disk::fault("create directory", &draft))?;
    Ok(draft)
}

/// Makes the draft durable, then renames it to its final name.
fn finish(dir: &Path, name: &str, draft: &Path, manifest: Manifest) -> Result<Snapshot, SnapshotError> {
    disk::write_atomic(&draft.join(MANIFEST_FILE), &manifest.encode())?;
    disk::sync_dir(&draft.join(STATE_DIR))?;
    disk::sync_dir(draft)?;
    let path = dir.join(name);
    if path.is_dir() {
        detach(&path)?.delete()?;
    }
    disk::rename(draft, &path)?;
    Ok(Snapshot { path, manifest })
}

fn detach(path: &Path) -> Result<DetachedSnapshot, Fault> {
    let detached = disk::parent(path)?.join(format!("{UNFINISHED}{OLD}{}", disk::name(path)));
    disk::remove_dir(&detached)?;
    fs::rename(path, &detached).map_err(disk::fault("rename", path))?;
    Ok(DetachedSnapshot(detached))
}

fn hash_file(path: &Path) -> Result<(u64, [u8; 32]), Fault> {
    let mut file = File::open(path).map_err(disk::fault("open", path))?;
    let mut hasher = blake3::Hasher::new();
    let mut buffer = vec![0; READ_BYTES];
    loop {
        match file.read(&mut buffer).map_err(disk::fault("read", path))? {
            0 => return Ok((hasher.count(), *hasher.finalize().as_bytes())),
            bytes => hasher.update(&buffer[..bytes]),
        };
    }
}

#[cfg(test)]
#[path = "snapshot_test.rs"]
mod tests;
