//! Finds a realm's backup sets among other realms' sets and unrelated files.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path as Directory;

use bytes::Bytes;
use eunoe_core::control::{BackupSetKind, ExportRow};
use eunoe_types::{NodeId, TimeMs};
use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{ObjectStore as _, ObjectStoreExt as _};
use sha2::{Digest as _, Sha256};

use crate::destination::{MANIFEST, REALM, is_own_entry};
use crate::directory::SHORT_CALL;
use crate::removal::REMOVED;
use crate::series::SetName;
use crate::{BackupError, Destination, Header, SetManifest};

/// The maximum number of a realm's backup sets of one kind to list, newest first.
const SETS_MAX: usize = 1_000;
/// The maximum number of backup sets of one kind to consider, of all realms, newest first.
const NAMES_MAX: usize = 100_000;
/// The maximum size of a manifest.
pub(crate) const MANIFEST_BYTES_MAX: u64 = 64 << 20;

/// The name of a backup set, and of its manifest if it is scheduled.
type AnyName = (String, Option<SetName>);

/// A backup set found at a destination.
#[derive(Clone, Debug, Default)]
pub struct ListedBackupSet {
    /// The name.
    pub name: String,
    /// Its manifest and the manifest's SHA-256. `None` if the backup set was never finished or its manifest
    /// is damaged.
    pub manifest: Option<(SetManifest, [u8; 32])>,
    /// Whether it has a manifest that cannot be read.
    pub is_damaged: bool,
    /// Whether its removal started but did not finish.
    pub is_removed: bool,
    /// Whether neither a manifest nor a realm file shows whose it is.
    pub has_unknown_realm: bool,
    /// Whether it shares its files, so that only the schedule prunes it.
    pub is_scheduled: bool,
}

/// Returns the name of a damaged backup set that is newer than every complete one. `sets` are of one kind,
/// newest first.
pub fn newest_if_damaged<'a>(sets: impl IntoIterator<Item = &'a ListedBackupSet>) -> Option<&'a str> {
    let newest = sets
        .into_iter()
        .find(|set| set.is_damaged || set.manifest.is_some())?;
    newest.is_damaged.then_some(newest.name.as_str())
}

impl Destination {
    /// The creation time of the latest backup set of a kind that a node with this id started, whether or not
    /// it finished. All realms count, because they share the names.
    pub async fn latest_by(&self, node: NodeId, kind: BackupSetKind) -> Result<Option<TimeMs>, BackupError> {
        let names = self.names(kind).await?;
        let started = names.iter().filter_map(|name| Header::parse_name(name));
        let own = started.filter(|(_, by)| *by == node);
        Ok(own.map(|(created, _)| created).max())
    }

    /// Like [`Self::latest_by`], for all nodes.
    pub(crate) async fn latest(&self, kind: BackupSetKind) -> Result<Option<TimeMs>, BackupError> {
        let last = self.names(kind).await?.pop_last();
        Ok(last
            .and_then(|name| Header::parse_name(&name))
            .map(|(created, _)| created))
    }

    /// Whether the destination has the complete backup set of this export of the key trees.
    pub async fn has_export(&self, export: ExportRow) -> Result<bool, BackupError> {
        let kind = BackupSetKind::Keys;
        for name in self.with_scheduled(kind, self.names(kind).await?).await? {
            if Header::parse_name(&name.0).is_some_and(|(created, _)| created == export.time)
                && let Some((set, _)) = self.find_any(kind, name).await?.and_then(|set| set.manifest)
                && (set.header.epoch, set.header.control_index) == (export.epoch, export.index)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lists the realm's backup sets of a kind by descending name. That includes unfinished and damaged ones,
    /// unless they are known to be another realm's.
    pub async fn list(&self, kind: BackupSetKind) -> Result<Vec<ListedBackupSet>, BackupError> {
        self.list_newest(kind, SETS_MAX).await
    }

    /// Like [`Self::list`], for at most `count` backup sets.
    pub async fn list_newest(
        &self,
        kind: BackupSetKind,
        count: usize,
    ) -> Result<Vec<ListedBackupSet>, BackupError> {
        self.search(kind, TimeMs(u64::MAX), count, |_| true).await
    }

    /// Like [`Self::list`], for the sets that were started by a time. A bucket whose delete markers were removed has
    /// far more later ones than one listing reads.
    pub async fn list_until(
        &self,
        kind: BackupSetKind,
        until: TimeMs,
    ) -> Result<Vec<ListedBackupSet>, BackupError> {
        self.search(kind, until, SETS_MAX, |_| true).await
    }

    /// Returns the backup set whose manifest has this hash.
    pub async fn with_hash(
        &self,
        kind: BackupSetKind,
        sha256: [u8; 32],
    ) -> Result<Option<SetManifest>, BackupError> {
        let has_hash = |set: &ListedBackupSet| set.manifest.as_ref().is_some_and(|(_, hash)| *hash == sha256);
        let found = self.search(kind, TimeMs(u64::MAX), 1, has_hash).await?.pop();
        Ok(found.and_then(|set| Some(set.manifest?.0)))
    }

    async fn search(
        &self,
        kind: BackupSetKind,
        until: TimeMs,
        count: usize,
        is_wanted: impl Fn(&ListedBackupSet) -> bool,
    ) -> Result<Vec<ListedBackupSet>, BackupError> {
        let mut found = Vec::new();
        let mut names = self
            .with_scheduled(kind, self.names_with_files(kind).await?)
            .await?;
        names.retain(|(name, _)| Header::parse_name(name).is_some_and(|(created, _)| created <= until));
        while found.len() < count
            && let Some(name) = names.pop_last()
        {
            found.extend(self.find_any(kind, name).await?.filter(&is_wanted));
        }
        Ok(found)
    }

    async fn with_scheduled(
        &self,
        kind: BackupSetKind,
        names: BTreeSet<String>,
    ) -> Result<BTreeSet<AnyName>, BackupError> {
        let scheduled = self.scheduled(kind).await?.into_iter();
        let scheduled = scheduled.map(|set| (set.name.clone(), Some(set)));
        Ok(scheduled
            .chain(names.into_iter().map(|name| (name, None)))
            .collect())
    }

    async fn find_any(
        &self,
        kind: BackupSetKind,
        name: AnyName,
    ) -> Result<Option<ListedBackupSet>, BackupError> {
        match name {
            (_, Some(scheduled)) => self.find_scheduled(kind, &scheduled).await,
            (name, None) => self.find(kind, name).await,
        }
    }

    /// Whether the destination has a backup set of another realm.
    pub async fn is_shared(&self) -> Result<bool, BackupError> {
        for kind in BackupSetKind::ALL {
            for name in self.names_with_files(kind).await? {
                if self.find(kind, name).await?.is_none() {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The newest names of backup sets. A versioned bucket may keep listing the prefix of a removed one.
    async fn names(&self, kind: BackupSetKind) -> Result<BTreeSet<String>, BackupError> {
        if let Some(directory) = &self.directory {
            // The store's listing fails on a name that is no valid object name, and omits unfinished files.
            let sets = directory.join(kind.name());
            return self.files.run(SHORT_CALL, move || names_in(&sets)).await;
        }
        let dir = self.root.clone().join(kind.name());
        let mut names = BTreeSet::new();
        for prefix in self.store.list_with_delimiter(Some(&dir)).await?.common_prefixes {
            add_name(&mut names, prefix.filename().unwrap_or_default());
        }
        Ok(names)
    }

    /// Like [`Self::names`], without the prefixes that have no object of a backup.
    async fn names_with_files(&self, kind: BackupSetKind) -> Result<BTreeSet<String>, BackupError> {
        if self.directory.is_some() {
            return self.names(kind).await;
        }
        let dir = self.root.clone().join(kind.name());
        let mut objects = self.store.list(Some(&dir));
        let mut names = BTreeSet::new();
        while let Some(object) = objects.try_next().await? {
            let mut parts = object.location.prefix_match(&dir).into_iter().flatten();
            if let (Some(name), Some(entry)) = (parts.next(), parts.next())
                && is_own_entry(entry.as_ref())
            {
                add_name(&mut names, name.as_ref());
            }
        }
        Ok(names)
    }

    /// Returns `None` for another realm's backup set.
    async fn find(&self, kind: BackupSetKind, name: String) -> Result<Option<ListedBackupSet>, BackupError> {
        let dir = self.set_dir(kind, &name);
        let bytes = self.read(&dir.clone().join(MANIFEST)).await?;
        // One damaged backup set must not hide the others.
        if let Some(bytes) = &bytes
            && let Ok(set) = SetManifest::decode(bytes)
            && (set.header.kind == kind && set.header.name() == name || set.header.realm != self.realm)
        {
            return Ok((set.header.realm == self.realm).then(|| ListedBackupSet {
                name,
                manifest: Some((set, Sha256::digest(bytes).into())),
                ..ListedBackupSet::default()
            }));
        }
        let own = self.realm.to_string();
        let named = self.read(&dir.join(REALM)).await?;
        let is_realm = |text: &&[u8]| text.len() == own.len() && text.iter().all(u8::is_ascii_hexdigit);
        let named = named.as_deref().map(<[u8]>::trim_ascii).filter(is_realm);
        let is_removed = bytes.as_deref() == Some(REMOVED);
        Ok(named
            .is_none_or(|named| named == own.as_bytes())
            .then(|| ListedBackupSet {
                name,
                manifest: None,
                is_damaged: bytes.is_some() && !is_removed,
                is_removed,
                has_unknown_realm: named.is_none(),
                is_scheduled: false,
            }))
    }

    /// Reads a file if it exists. One that is too large for a manifest reads as empty.
    pub(crate) async fn read(&self, path: &Path) -> Result<Option<Bytes>, BackupError> {
        match self.store.get(path).await {
            Ok(got) if got.meta.size > MANIFEST_BYTES_MAX => Ok(Some(Bytes::new())),
            Ok(got) => Ok(Some(got.bytes().await?)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

/// Adds a name if it is a backup set's, and keeps the newest.
fn add_name(names: &mut BTreeSet<String>, name: &str) {
    if Header::parse_name(name).is_some() {
        names.insert(name.to_owned());
    }
    if names.len() > NAMES_MAX {
        names.pop_first();
    }
}

fn names_in(sets: &Directory) -> io::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for name in entries(sets)? {
        let set = sets.join(&name);
        if Header::parse_name(&name).is_some() && set.is_dir() {
            // A removal leaves the directory if it also has someone else's files.
            let entries = entries(&set)?;
            if entries.is_empty() || entries.iter().any(|entry| is_own_entry(entry)) {
                add_name(&mut names, &name);
            }
        }
    }
    Ok(names)
}

/// The names in a directory. A missing directory has none.
pub(crate) fn entries(directory: &Directory) -> io::Result<Vec<String>> {
    match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use eunoe_types::Realm;

    use super::*;
    use crate::DestinationLocation;

    #[tokio::test]
    async fn a_prefix_without_objects_is_no_backup_set() {
        let dir = tempfile::tempdir().unwrap();
        let kind = BackupSetKind::Data;
        let sets = dir.path().join(kind.name());
        let removed = "000000000000001-1";
        let unfinished = "000000000000002-1";
        fs::create_dir_all(sets.join(removed)).unwrap();
        fs::create_dir_all(sets.join(unfinished).join("group-1")).unwrap();
        fs::write(sets.join(unfinished).join("group-1/part"), "x").unwrap();
        fs::write(sets.join("note"), "x").unwrap();
        // This store lists an empty directory as a versioned bucket lists a prefix with only delete markers.
        let location = DestinationLocation::Directory(dir.path().to_owned());
        let bucket = Destination {
            directory: None,
            ..Destination::open(&location, Realm::default()).unwrap()
        };
        let listed = bucket.list(kind).await.unwrap();
        let names: Vec<&str> = listed.iter().map(|set| set.name.as_str()).collect();
        assert_eq!(names, [unfinished]);
    }
}
