//! Backup destinations: a directory or an S3-compatible bucket.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use eunoe_core::control::{BackupSetKind, ExportRow};
use eunoe_types::{NodeId, TimeMs};
use futures::TryStreamExt as _;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _};
use sha2::{Digest as _, Sha256};

use crate::removal::REMOVED;
use crate::{BackupError, Header, S3Location, SetManifest};

/// The file whose presence marks a backup set as complete.
pub(crate) const MANIFEST: &str = "MANIFEST";
/// The maximum number of backup sets of one kind to list, newest first.
const SETS_MAX: usize = 1_000;
/// The maximum size of a manifest.
const MANIFEST_BYTES_MAX: u64 = 64 << 20;

/// The location of a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DestinationLocation {
    /// A directory, such as a mounted volume, by its absolute path. It is created if it does not exist.
    Directory(PathBuf),
    /// A bucket.
    S3(S3Location),
}

/// A store for backup sets.
#[derive(Clone, Debug)]
pub struct Destination {
    pub(crate) store: Arc<dyn ObjectStore>,
    root: Path,
    /// Its path, if it is a directory.
    pub(crate) directory: Option<PathBuf>,
}

/// A backup set found at a destination.
#[derive(Clone, Debug)]
pub struct ListedBackupSet {
    /// The name.
    pub name: String,
    /// Its manifest and the manifest's SHA-256. `None` if the backup set was never finished or its manifest
    /// is damaged.
    pub manifest: Option<(SetManifest, [u8; 32])>,
    /// Whether its removal started but did not finish.
    pub is_removed: bool,
}

impl Destination {
    /// Opens a destination. A missing one is only detected on first use.
    pub fn open(location: &DestinationLocation) -> Result<Self, BackupError> {
        Ok(match location {
            DestinationLocation::Directory(directory) => Self {
                // Remove a directory together with its last file, as in a bucket.
                store: Arc::new(
                    LocalFileSystem::new()
                        .with_fsync(true)
                        .with_automatic_cleanup(true),
                ),
                root: Path::from_absolute_path(directory).map_err(object_store::Error::from)?,
                directory: Some(directory.clone()),
            },
            DestinationLocation::S3(location) => Self {
                store: Arc::new(location.client()?),
                root: Path::from(location.prefix.as_str()),
                directory: None,
            },
        })
    }

    /// The directory of a backup set.
    pub(crate) fn set_dir(&self, kind: BackupSetKind, name: &str) -> Path {
        self.root.clone().join(kind.name()).join(name)
    }

    /// The creation time of the latest backup set of a kind that `node` started, whether or not it finished.
    pub async fn latest_by(&self, node: NodeId, kind: BackupSetKind) -> Result<Option<TimeMs>, BackupError> {
        let names = self.names(kind).await?;
        let started = names.iter().filter_map(|name| Header::parse_name(name));
        let own = started.filter(|(_, by)| *by == node);
        Ok(own.map(|(created, _)| created).max())
    }

    /// Whether the destination has the complete backup set of this export of the key trees.
    pub async fn has_export(&self, export: ExportRow) -> Result<bool, BackupError> {
        let kind = BackupSetKind::Keys;
        for name in self.names(kind).await? {
            if Header::parse_name(&name).is_some_and(|(created, _)| created == export.time)
                && let Some((set, _)) = self.find(kind, name).await?.manifest
                && (set.header.epoch, set.header.control_index) == (export.epoch, export.index)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lists the backup sets of a kind by descending name, including unfinished ones.
    pub async fn list(&self, kind: BackupSetKind) -> Result<Vec<ListedBackupSet>, BackupError> {
        let mut names = match self.directory {
            // A directory may contain only leftover files, which the store does not list.
            Some(_) => self.names(kind).await?,
            None => self.names_with_objects(kind).await?,
        };
        names.sort_unstable_by(|one, other| other.cmp(one));
        names.truncate(SETS_MAX);
        let mut found = Vec::with_capacity(names.len());
        for name in names {
            found.push(self.find(kind, name).await?);
        }
        Ok(found)
    }

    async fn names(&self, kind: BackupSetKind) -> Result<Vec<String>, BackupError> {
        let dir = self.root.clone().join(kind.name());
        let dirs = self.store.list_with_delimiter(Some(&dir)).await?.common_prefixes;
        let names = dirs.iter().filter_map(|dir| dir.filename());
        Ok(names.map(str::to_owned).collect())
    }

    /// The newest names that have at least one object. A versioned bucket may keep listing the prefix of a
    /// removed backup set.
    async fn names_with_objects(&self, kind: BackupSetKind) -> Result<Vec<String>, BackupError> {
        let dir = self.root.clone().join(kind.name());
        let mut objects = self.store.list(Some(&dir));
        let mut names = BTreeSet::new();
        while let Some(object) = objects.try_next().await? {
            let mut parts = object.location.prefix_match(&dir).into_iter().flatten();
            if let (Some(name), Some(_)) = (parts.next(), parts.next()) {
                names.insert(name.as_ref().to_owned());
            }
            if names.len() > SETS_MAX {
                names.pop_first();
            }
        }
        Ok(names.into_iter().collect())
    }

    async fn find(&self, kind: BackupSetKind, name: String) -> Result<ListedBackupSet, BackupError> {
        let path = self.set_dir(kind, &name).join(MANIFEST);
        let got = match self.store.get(&path).await {
            Err(object_store::Error::NotFound { .. }) => None,
            got => Some(got?).filter(|got| got.meta.size <= MANIFEST_BYTES_MAX),
        };
        let Some(got) = got else {
            return Ok(ListedBackupSet {
                name,
                manifest: None,
                is_removed: false,
            });
        };
        let bytes = got.bytes().await?;
        // One damaged backup set must not hide the others.
        let manifest = SetManifest::decode(&bytes).ok();
        let own = manifest.filter(|set| set.header.kind == kind && set.header.name() == name);
        let manifest = own.map(|set| (set, Sha256::digest(&bytes).into()));
        Ok(ListedBackupSet {
            name,
            manifest,
            is_removed: bytes == REMOVED,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[tokio::test]
    async fn a_prefix_without_objects_is_no_backup_set() {
        let dir = tempfile::tempdir().unwrap();
        let kind = BackupSetKind::Data;
        let sets = dir.path().join(kind.name());
        fs::create_dir_all(sets.join("removed")).unwrap();
        fs::create_dir_all(sets.join("unfinished")).unwrap();
        fs::write(sets.join("unfinished/part"), "x").unwrap();
        fs::write(sets.join("note"), "x").unwrap();
        // This store lists an empty directory as a versioned bucket lists a prefix with only delete markers.
        let bucket = Destination {
            store: Arc::new(LocalFileSystem::new()),
            root: Path::from_absolute_path(dir.path()).unwrap(),
            directory: None,
        };
        let listed = bucket.list(kind).await.unwrap();
        let names: Vec<&str> = listed.iter().map(|set| set.name.as_str()).collect();
        assert_eq!(names, ["unfinished"]);
    }
}
