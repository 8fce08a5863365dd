//! Backup destinations: a directory or an S3-compatible bucket.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use eunoe_core::control::BackupSetKind;
use eunoe_types::Realm;
use object_store::ObjectStore;
use object_store::path::Path;

use crate::directory::{DirectoryStore, SHORT_CALL};
use crate::{BackupError, S3Location};

/// The file whose presence marks a backup set as complete.
pub(crate) const MANIFEST: &str = "MANIFEST";
/// The file that names the realm of a backup set. Sets of version 0.1.0 have none.
pub(crate) const REALM: &str = "REALM";
/// The start of the name of a group's directory in a backup set.
pub(crate) const GROUP: &str = "group-";

/// The location of a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DestinationLocation {
    /// A directory, such as a mounted volume, by its absolute path. A write creates it if it does not exist.
    Directory(PathBuf),
    /// A bucket.
    S3(S3Location),
}

impl DestinationLocation {
    /// Whether a destination can be opened at this path. It must be absolute, without `..` and control
    /// characters.
    pub fn is_valid_directory(directory: &std::path::Path) -> bool {
        Path::from_absolute_path(directory).is_ok()
    }
}

/// The backup sets of one realm in a store, which other realms may share.
#[derive(Clone, Debug)]
pub struct Destination {
    pub(crate) store: Arc<dyn ObjectStore>,
    pub(crate) root: Path,
    /// Its path, if it is a directory.
    pub(crate) directory: Option<PathBuf>,
    /// Runs the calls to that directory.
    pub(crate) files: DirectoryStore,
    pub(crate) realm: Realm,
    /// Whether it has answered that it does not implement copies.
    pub(crate) cannot_copy: Arc<AtomicBool>,
}

impl Destination {
    /// Opens a destination. A missing one is only detected on first use.
    pub fn open(location: &DestinationLocation, realm: Realm) -> Result<Self, BackupError> {
        let files = DirectoryStore::default();
        Ok(match location {
            DestinationLocation::Directory(directory) => Self {
                store: Arc::new(files.clone()),
                root: Path::from_absolute_path(directory).map_err(object_store::Error::from)?,
                directory: Some(directory.clone()),
                files,
                realm,
                cannot_copy: Arc::default(),
            },
            DestinationLocation::S3(location) => Self {
                store: Arc::new(location.client()?),
                root: Path::from(location.prefix.as_str()),
                directory: None,
                files,
                realm,
                cannot_copy: Arc::default(),
            },
        })
    }

    /// Runs a short file operation on the destination's directory. It fails instead of blocking for long.
    pub async fn in_directory<T: Send + 'static>(
        &self,
        run: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, BackupError> {
        self.files.run(SHORT_CALL, || Ok(run())).await
    }

    /// The directory of a backup set.
    pub(crate) fn set_dir(&self, kind: BackupSetKind, name: &str) -> Path {
        self.root.clone().join(kind.name()).join(name)
    }
}

/// Whether a backup wrote this entry of a backup set's directory. A file that is being written has `#` and a
/// number after its name.
pub(crate) fn is_own_entry(name: &str) -> bool {
    let is_number = |text: &str| text.parse::<u32>().is_ok();
    let file = name.split_once('#').filter(|(_, number)| is_number(number));
    let file = file.map_or(name, |(file, _)| file);
    [MANIFEST, REALM].contains(&file) || name.strip_prefix(GROUP).is_some_and(is_number)
}
