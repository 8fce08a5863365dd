//! File access in a witness's directory. A file is read completely or not at all, and is replaced atomically
//! and durably.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::WitnessStoreError;

/// A witness's directory, locked against other processes while this value exists.
pub(super) struct StateDir {
    path: PathBuf,
    /// Holds the lock, and is synced to make renames durable.
    directory: File,
}

impl StateDir {
    /// Locks the directory, creating it if necessary.
    pub(super) fn lock(path: &Path) -> Result<Self, WitnessStoreError> {
        let io = |error| WitnessStoreError::io(path, error);
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(path)
            .map_err(io)?;
        let directory = File::open(path).map_err(io)?;
        // Two processes sharing one state could cosign two different trees.
        match directory.try_lock() {
            Ok(()) => Ok(Self {
                path: path.to_owned(),
                directory,
            }),
            Err(fs::TryLockError::WouldBlock) => Err(WitnessStoreError::Locked {
                path: path.to_owned(),
            }),
            Err(error) => Err(io(error.into())),
        }
    }

    /// Returns the path of a file.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Reads a file, or returns `None` if it does not exist. A file longer than `bytes_max` counts as
    /// damaged.
    pub(super) fn read(
        &self,
        name: &str,
        bytes_max: usize,
    ) -> Result<Option<Zeroizing<Vec<u8>>>, WitnessStoreError> {
        let path = self.file(name);
        let io = |error| WitnessStoreError::io(&path, error);
        let file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file.map_err(io)?,
        };
        let mut bytes = Zeroizing::new(Vec::new());
        let limit = u64::try_from(bytes_max).unwrap_or(u64::MAX).saturating_add(1);
        file.take(limit).read_to_end(&mut bytes).map_err(io)?;
        if bytes.len() > bytes_max {
            return Err(WitnessStoreError::damaged(&path, "it exceeds the size limit"));
        }
        Ok(Some(bytes))
    }

    /// Whether users other than the owner have access to a file.
    pub(super) fn is_open_to_others(&self, name: &str) -> Result<bool, WitnessStoreError> {
        let path = self.file(name);
        let metadata = fs::metadata(&path).map_err(|error| WitnessStoreError::io(&path, error))?;
        Ok(metadata.permissions().mode() & 0o077 != 0)
    }

    /// Replaces a file. On success the new contents are durable. On failure the file may have either the old
    /// or the new contents.
    pub(super) fn replace(&self, name: &str, bytes: &[u8]) -> Result<(), WitnessStoreError> {
        let path = self.file(name);
        let next = self.file(&format!("{name}.next"));
        let replaced = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&next)
            .and_then(|mut file| {
                file.write_all(bytes)?;
                file.sync_all()
            })
            .and_then(|()| fs::rename(&next, &path))
            .and_then(|()| self.directory.sync_all());
        replaced.map_err(|error| WitnessStoreError::io(&path, error))
    }
}
