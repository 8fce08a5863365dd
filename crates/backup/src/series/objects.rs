//! Lists, reads and deletes the objects of a series.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};

use eunoe_core::control::BackupSetKind;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::ObjectStore as _;
use object_store::path::Path;
use sha2::{Digest as _, Sha256};

use super::names::{SetName, file_name, upload_of_file};
use super::pruning::unused_of;
use super::{Removal, SeriesContents};
use crate::directory::{LONG_CALL, SHORT_CALL};
use crate::listing::entries;
use crate::removal::ignore_not_found;
use crate::{BackupError, Destination, ListedBackupSet, SetManifest, UploadId};

const SERIES: &str = "series";
pub(super) const SETS: &str = "sets";
pub(super) const FILES: &str = "files";

/// The names of one cluster's objects of a kind, at one time.
#[derive(Clone, Debug)]
pub struct SeriesIndex {
    pub(super) kind: BackupSetKind,
    /// Oldest first.
    pub(super) sets: Vec<SetName>,
    /// With their sizes.
    pub(super) files: BTreeMap<String, u64>,
}

impl Destination {
    pub(crate) fn series_root(&self) -> Path {
        self.root.clone().join(SERIES).join(self.realm.to_string())
    }

    pub(super) fn series_dir(&self, kind: BackupSetKind, of: &str) -> Path {
        self.series_root().join(kind.name()).join(of)
    }

    pub(crate) fn shared_file(&self, kind: BackupSetKind, upload: UploadId, hash: &[u8; 32]) -> Path {
        self.series_dir(kind, FILES).join(file_name(upload, hash))
    }

    /// The store neither lists nor deletes a directory's unfinished files.
    fn local_dir(&self, kind: BackupSetKind, of: &str) -> Option<std::path::PathBuf> {
        let realm = self.directory.as_ref()?.join(SERIES).join(self.realm.to_string());
        Some(realm.join(kind.name()).join(of))
    }

    pub(super) async fn objects(
        &self,
        kind: BackupSetKind,
        of: &str,
    ) -> Result<BTreeMap<String, u64>, BackupError> {
        let Some(dir) = self.local_dir(kind, of) else {
            let listed = self.store.list(Some(&self.series_dir(kind, of)));
            let sizes = listed.map_ok(|it| (it.location.filename().unwrap_or_default().to_owned(), it.size));
            return Ok(sizes.try_collect().await?);
        };
        let limit = if of == FILES { LONG_CALL } else { SHORT_CALL };
        self.files
            .run(limit, move || {
                let mut sizes = BTreeMap::new();
                for name in entries(&dir)? {
                    sizes.extend(unless_missing(fs::metadata(dir.join(&name)))?.map(|it| (name, it.len())));
                }
                Ok(sizes)
            })
            .await
    }

    /// Returns the scheduled sets of a kind, oldest first.
    pub(crate) async fn scheduled(&self, kind: BackupSetKind) -> Result<Vec<SetName>, BackupError> {
        let objects = self.objects(kind, SETS).await?;
        let mut names = Vec::from_iter(objects.keys().filter_map(|name| SetName::parse(name)));
        names.sort_unstable();
        Ok(names)
    }

    /// Reads a scheduled set. `None` if it has been pruned.
    pub(crate) async fn find_scheduled(
        &self,
        kind: BackupSetKind,
        name: &SetName,
    ) -> Result<Option<ListedBackupSet>, BackupError> {
        let path = self.series_dir(kind, SETS).join(name.to_string());
        let Some(bytes) = self.read(&path).await? else {
            return Ok(None);
        };
        let is_own = |set: &SetManifest| set.header.realm == self.realm && self.manifest_path(set) == path;
        let manifest = SetManifest::decode(&bytes).ok().filter(is_own);
        Ok(Some(ListedBackupSet {
            name: name.name.clone(),
            is_damaged: manifest.is_none(),
            is_scheduled: true,
            manifest: manifest.map(|set| (set, Sha256::digest(&bytes).into())),
            ..ListedBackupSet::default()
        }))
    }

    /// Lists the objects of the cluster that was bootstrapped at this time.
    pub async fn series_index(&self, kind: BackupSetKind, cluster: u64) -> Result<SeriesIndex, BackupError> {
        let mut sets = self.scheduled(kind).await?;
        sets.retain(|set| set.upload.cluster == cluster);
        let mut files = self.objects(kind, FILES).await?;
        files.retain(|name, _| upload_of_file(name).is_some_and(|upload| upload.cluster == cluster));
        Ok(SeriesIndex { kind, sets, files })
    }

    /// Reads the manifests of an index.
    pub async fn series_contents(&self, index: SeriesIndex) -> Result<SeriesContents, BackupError> {
        let mut contents = SeriesContents::new(index.kind, index.files.into_keys());
        for name in index.sets {
            if let Some(found) = self.find_scheduled(index.kind, &name).await? {
                contents.add(name, found.manifest.as_ref().map(|(set, _)| set));
            }
        }
        Ok(contents)
    }

    /// Deletes manifests, and then files. A later removal includes the files that an interrupted one has left.
    pub async fn remove_scheduled(&self, removal: Removal) -> Result<(), BackupError> {
        let sets = removal.sets.iter().map(ToString::to_string).collect();
        self.delete_objects(removal.kind, SETS, sets).await?;
        self.delete_objects(removal.kind, FILES, removal.files).await
    }

    /// Deletes the files of an ended attempt that its set does not name, so that they do not fill the destination. `sent`
    /// is the manifest that the attempt has sent, which may still arrive.
    pub async fn discard_attempt(
        &self,
        kind: BackupSetKind,
        upload: UploadId,
        sent: Option<&SetManifest>,
    ) -> Result<(), BackupError> {
        let files = self.objects(kind, FILES).await?;
        self.delete_objects(kind, FILES, unused_of(upload, sent, files.into_keys()))
            .await
    }

    pub(super) async fn delete_objects(
        &self,
        kind: BackupSetKind,
        of: &str,
        names: Vec<String>,
    ) -> Result<(), BackupError> {
        if names.is_empty() {
            return Ok(());
        }
        if let Some(dir) = self.local_dir(kind, of) {
            return self
                .files
                .run(LONG_CALL, move || {
                    for name in names {
                        unless_missing(fs::remove_file(dir.join(name)))?;
                    }
                    // A manifest must not return after a power loss, when its files are gone.
                    fs::File::open(dir)?.sync_all()
                })
                .await;
        }
        let dir = self.series_dir(kind, of);
        let paths = stream::iter(names).map(move |name| Ok(dir.clone().join(name)));
        let mut deleted = self.store.delete_stream(paths.boxed());
        while let Some(object) = deleted.next().await {
            ignore_not_found(object)?;
        }
        Ok(())
    }
}

fn unless_missing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
