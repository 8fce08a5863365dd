//! File operations whose ordering and syncing determine the state after a crash.
//!
//! A rename is durable only after its directory is synced. A new file is durable only after both the file and
//! its directory are synced.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use eunoe_types::Fault;

/// File size from which freeing the blocks can noticeably stall the disk.
const LARGE_BYTES: u64 = 1 << 20;
/// After removing a large file, sleep for this multiple of the time the removal took, up to the maximum
/// below, so that other I/O gets the disk.
const SLEEP_FACTOR: u32 = 3;
const SLEEP_MAX: Duration = Duration::from_secs(1);
/// Serialises the removal of large files. Otherwise one thread would remove files while another sleeps.
static FREEING: Mutex<()> = Mutex::new(());

/// Turns an I/O error into a fault that names the action and the file.
pub(crate) fn fault(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Fault {
    let what = format!("{action} {}", path.display());
    move |source| Fault::io(what, source)
}

/// Makes the entries of a directory durable.
pub(crate) fn sync_dir(dir: &Path) -> Result<(), Fault> {
    File::open(dir)
        .and_then(|file| file.sync_all())
        .map_err(fault("sync directory", dir))
}

/// Makes a file's bytes durable.
pub(crate) fn sync_file(path: &Path) -> Result<(), Fault> {
    File::open(path)
        .and_then(|file| file.sync_all())
        .map_err(fault("sync", path))
}

/// Creates a directory with its parents, durably.
pub(crate) fn create_dir(dir: &Path) -> Result<(), Fault> {
    if dir.is_dir() {
        return Ok(());
    }
    let parent = parent(dir)?;
    create_dir(parent)?;
    match fs::create_dir(dir) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
            Err(fault("create directory", dir)(error))
        }
        _ => sync_dir(parent),
    }
}

/// The directory that holds `path`.
pub(crate) fn parent(path: &Path) -> Result<&Path, Fault> {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => Ok(Path::new(".")),
        Some(parent) => Ok(parent),
        None => Err(Fault::broken(format!(
            "{} has no parent directory",
            path.display()
        ))),
    }
}

/// Renames `from` to `to` and makes it durable in both directories.
pub(crate) fn rename(from: &Path, to: &Path) -> Result<(), Fault> {
    fs::rename(from, to).map_err(fault("rename", from))?;
    let source = parent(from)?;
    let target = parent(to)?;
    sync_dir(target)?;
    if source != target {
        sync_dir(source)?;
    }
    Ok(())
}

/// Writes a small file atomically: after a crash it is either complete or absent.
pub fn write_atomic(path: &Path, bytes: &[u8]) -> Result<(), Fault> {
    let temp_path = path.with_extension("tmp");
    let written = File::create(&temp_path).and_then(|mut file| {
        file.write_all(bytes)?;
        file.sync_all()
    });
    written.map_err(fault("write", &temp_path))?;
    rename(&temp_path, path)
}

/// Reads a small file. Returns `None` if it does not exist and a fault if it is longer than `bytes_max`.
pub(crate) fn read_small(path: &Path, bytes_max: u64) -> Result<Option<Vec<u8>>, Fault> {
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(fault("open", path))?,
    };
    let mut bytes = Vec::new();
    file.take(bytes_max + 1)
        .read_to_end(&mut bytes)
        .map_err(fault("read", path))?;
    if bytes.len() as u64 > bytes_max {
        return Err(Fault::broken(format!(
            "{} exceeds its maximum size",
            path.display()
        )));
    }
    Ok(Some(bytes))
}

/// Durably removes a directory and its contents, if it exists.
pub(crate) fn remove_dir(dir: &Path) -> Result<(), Fault> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(fault("remove directory", dir)(error)),
        Ok(()) => sync_dir(parent(dir)?),
    }
}

/// Like `remove_dir`, but removes large files one at a time and sleeps in between. For callers that can wait.
///
/// A file system mounted with `discard` reports all freed blocks to the disk, and many disks serve no other
/// request until they have processed them. In a measurement, freeing a gigabyte in one go blocked the syncs
/// of all logs for most of a second.
pub(crate) fn remove_dir_slowly(dir: &Path) -> Result<(), Fault> {
    for path in list(dir)? {
        let file = match fs::symlink_metadata(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            file => file.map_err(fault("stat", &path))?,
        };
        if file.is_dir() {
            remove_dir_slowly(&path)?;
        } else if file.nlink() > 1 || file.len() < LARGE_BYTES {
            // Remove it immediately: its other hard link could be removed while this thread waits.
            remove_file(&path)?;
        } else {
            let _freeing = FREEING.lock().unwrap_or_else(PoisonError::into_inner);
            let started = Instant::now();
            remove_file(&path)?;
            // A journalling file system frees the blocks when the journal is written.
            sync_dir(dir)?;
            std::thread::sleep((started.elapsed() * SLEEP_FACTOR).min(SLEEP_MAX));
        }
    }
    remove_dir(dir)
}

fn remove_file(path: &Path) -> Result<(), Fault> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(fault("remove", path)(error)),
        _ => Ok(()),
    }
}

/// Returns the sorted entries of a directory, or none if it does not exist.
pub(crate) fn list(dir: &Path) -> Result<Vec<PathBuf>, Fault> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(fault("list", dir))?,
    };
    let paths: io::Result<Vec<PathBuf>> = entries.map(|entry| Ok(entry?.path())).collect();
    let mut paths = paths.map_err(fault("list", dir))?;
    paths.sort();
    Ok(paths)
}

/// Returns the last component of a path, or an empty string if it is not UTF-8. All of Eunoe's file names are
/// UTF-8.
pub(crate) fn name(path: &Path) -> &str {
    path.file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default()
}

/// Returns the total size of the files below a directory. Files deleted during the walk count as zero.
#[cfg(feature = "rocks")]
pub(crate) fn bytes_below(dir: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(dir) else { return 0 };
    let sizes = entries.flatten().map(|entry| match entry.metadata() {
        Ok(meta) if meta.is_dir() => bytes_below(&entry.path()),
        Ok(meta) => meta.len(),
        Err(_) => 0,
    });
    sizes.sum()
}

/// A lock on a directory, held by this process until it is dropped.
#[derive(Debug)]
pub(crate) struct DirLock {
    _file: File,
}

impl DirLock {
    /// Takes the exclusive lock. Fails if another process holds the lock.
    pub(crate) fn take(dir: &Path) -> Result<Self, Fault> {
        let path = dir.join("LOCK");
        let options = OpenOptions::new()
            .create(true)
            .write(true)
            .truncate(false)
            .open(&path);
        Self::lock(options.map_err(fault("open", &path))?, &path, File::try_lock)
    }

    /// Takes a shared lock without writing anything. Returns `None` if the directory was never locked.
    pub(crate) fn take_shared(dir: &Path) -> Result<Option<Self>, Fault> {
        let path = dir.join("LOCK");
        match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(fault("open", &path)(error)),
            Ok(file) => Self::lock(file, &path, File::try_lock_shared).map(Some),
        }
    }

    fn lock(file: File, path: &Path, how: fn(&File) -> Result<(), fs::TryLockError>) -> Result<Self, Fault> {
        how(&file)
            .map_err(|error| fault("lock (is another process using the directory?)", path)(error.into()))?;
        Ok(Self { _file: file })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_removal_deletes_the_directory_and_keeps_hard_links() {
        let temp_dir = tempfile::tempdir().unwrap();
        let dir = temp_dir.path().join("snapshot");
        let other = temp_dir.path().join("other");
        fs::create_dir_all(dir.join("state")).unwrap();
        let large = vec![7; usize::try_from(LARGE_BYTES).unwrap()];
        for name in ["state/1", "state/2", "state/3"] {
            fs::write(dir.join(name), &large).unwrap();
        }
        fs::write(dir.join("small"), b"7").unwrap();
        fs::hard_link(dir.join("state/2"), &other).unwrap();
        remove_dir_slowly(&dir).unwrap();
        remove_dir_slowly(&dir).unwrap();
        assert!(list(temp_dir.path()).unwrap() == [other.clone()]);
        assert!(fs::read(&other).unwrap() == large);
    }
}
