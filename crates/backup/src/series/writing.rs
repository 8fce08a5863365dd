//! Writes a scheduled backup set.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::BackupSetKind;
use eunoe_store::Snapshot;
use eunoe_types::{GroupId, NodeId, TimeMs};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::{ObjectStoreExt as _, PutPayload};

use super::names::{SetName, file_name};
use super::objects::SETS;
use crate::destination::{MANIFEST, REALM};
use crate::removal::ignore_not_found;
use crate::{BackupError, Damage, Destination, Part, SetManifest, SharedPart, UploadId, WrittenBackupSet};

/// How many files are checked at a time.
const CHECKS: usize = 16;
const PROBE: &str = "PROBE";

/// The newest scheduled set of a kind, whose files the next one reuses.
#[derive(Clone, Debug, Default)]
pub struct Base {
    /// Its manifest, unless there is none that can be read.
    pub set: Option<SetManifest>,
    /// The latest attempt that has left any object.
    pub latest: Option<UploadId>,
    /// Its files that the destination has in full, by their hashes.
    stored: BTreeMap<[u8; 32], UploadId>,
    reuse: Reuse,
}

/// Which files must be uploaded again, although the destination has them. The default is none.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reuse {
    /// Those from before this time. An object's lock ends at a time that is set at its upload.
    pub since: TimeMs,
    /// Those that are in doubt.
    pub damage: Damage,
}

impl Reuse {
    fn allows(self, upload: UploadId) -> bool {
        upload.number >= self.since.0 && !self.damage.covers_upload(upload)
    }
}

impl Base {
    pub(super) fn new(set: Option<SetManifest>, files: &BTreeMap<String, u64>) -> Self {
        let mut stored = BTreeMap::new();
        for (file, upload) in set.iter().flat_map(SetManifest::shared_files) {
            if files.get(&file_name(upload, &file.hash)) == Some(&file.bytes) {
                let newest = stored.entry(file.hash).or_insert(upload);
                *newest = upload.max(*newest);
            }
        }
        let latest = set.iter().filter_map(|set| Some(set.shared.as_ref()?.upload));
        let latest = latest.chain(files.keys().filter_map(|name| super::names::upload_of_file(name)));
        Self {
            latest: latest.max(),
            set,
            stored,
            reuse: Reuse::default(),
        }
    }

    /// Limits the files that the next set reuses.
    pub fn reusing(self, reuse: Reuse) -> Self {
        Self { reuse, ..self }
    }

    fn reusable(&self, hash: &[u8; 32]) -> Option<UploadId> {
        self.stored
            .get(hash)
            .copied()
            .filter(|upload| self.reuse.allows(*upload))
    }

    /// Whether none of its files must be uploaded again.
    pub fn is_sound(&self) -> bool {
        let mut files = self.set.iter().flat_map(SetManifest::shared_files);
        files.all(|(file, _)| self.reusable(&file.hash).is_some())
    }

    /// Returns a group's part.
    pub fn part(&self, group: GroupId) -> Option<(&Part, &SharedPart)> {
        self.set
            .as_ref()?
            .shared_parts()
            .find(|(part, _)| part.group == group)
    }

    /// Returns a group's part for the next set, if the destination still has all of its files. Old files and those in
    /// doubt count, because the group would otherwise have no part.
    pub fn carried(&self, group: GroupId) -> Option<(Part, SharedPart)> {
        let (part, shared) = self.part(group)?;
        let origins = part
            .snapshot
            .files
            .iter()
            .map(|file| self.stored.get(&file.hash).copied());
        let origins = origins.collect::<Option<_>>()?;
        Some((part.clone(), SharedPart { origins, ..*shared }))
    }

    /// Returns the hashes of the files that a node need not upload again. Other nodes have other files.
    pub fn stored_by(&self, node: NodeId) -> BTreeSet<[u8; 32]> {
        let parts = self.set.iter().flat_map(SetManifest::shared_parts);
        let files = parts
            .filter(|(_, it)| it.node == node)
            .flat_map(|(part, _)| &part.snapshot.files);
        let hashes = files.map(|file| file.hash);
        hashes.filter(|hash| self.reusable(hash).is_some()).collect()
    }

    /// Describes a part of which `upload` has the files that this set lacks.
    pub fn describe(&self, part: &Part, upload: UploadId, node: NodeId, saved: TimeMs) -> SharedPart {
        let origin = |hash| self.reusable(hash).unwrap_or(upload);
        SharedPart {
            node,
            saved,
            origins: part
                .snapshot
                .files
                .iter()
                .map(|file| origin(&file.hash))
                .collect(),
        }
    }
}

impl Destination {
    /// Reads the newest scheduled set of the cluster that was bootstrapped at this time.
    pub async fn base(&self, kind: BackupSetKind, cluster: u64) -> Result<Base, BackupError> {
        let index = self.series_index(kind, cluster).await?;
        for name in index.sets.iter().rev() {
            let found = self.find_scheduled(kind, name).await?;
            // Only a later leader prunes the newest set.
            let found = found.ok_or(BackupError::Refused("it was pruned while it was read"))?;
            if let Some((set, _)) = found.manifest {
                return Ok(Base::new(Some(set), &index.files));
            }
        }
        Ok(Base::new(None, &index.files))
    }

    /// Marks the destination, so that other nodes upload their parts.
    pub async fn start_series(&self) -> Result<(), BackupError> {
        if !self.has_series().await? {
            let realm = PutPayload::from(format!("{}\n", self.realm));
            self.store.put(&self.series_root().join(REALM), realm).await?;
        }
        Ok(())
    }

    /// Writes and deletes a small object.
    pub async fn probe(&self) -> Result<(), BackupError> {
        let path = self.series_root().join(PROBE);
        self.store.put(&path, PutPayload::from_static(b"\n")).await?;
        ignore_not_found(self.store.delete(&path).await)
    }

    /// Whether a leader has marked this destination.
    pub async fn has_series(&self) -> Result<bool, BackupError> {
        Ok(self.size_of(&self.series_root().join(REALM)).await?.is_some())
    }

    /// Uploads the files of a snapshot whose hashes are not `stored`.
    pub async fn upload_files(
        &self,
        kind: BackupSetKind,
        upload: UploadId,
        snapshot: &Snapshot,
        stored: &BTreeSet<[u8; 32]>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), BackupError> {
        for file in snapshot
            .manifest()
            .files
            .iter()
            .filter(|file| !stored.contains(&file.hash))
        {
            let from = snapshot.state_dir().join(&file.name);
            self.send(&from, self.shared_file(kind, upload, &file.hash), file, progress)
                .await?;
        }
        Ok(())
    }

    /// Checks that this destination has the files of a part that an attempt has added.
    pub async fn check_uploaded(
        &self,
        kind: BackupSetKind,
        upload: UploadId,
        part: &Part,
        shared: &SharedPart,
    ) -> Result<(), BackupError> {
        let files = part.snapshot.files.iter().zip(&shared.origins);
        let added = files.filter(|(_, origin)| **origin == upload);
        let added =
            Vec::from_iter(added.map(|(file, _)| (self.shared_file(kind, upload, &file.hash), file.bytes)));
        let checks = stream::iter(added).map(|(path, bytes)| async move {
            match self.size_of(&path).await? == Some(bytes) {
                true => Ok(()),
                false => Err(BackupError::Refused(
                    "a file that another node uploaded is missing or truncated",
                )),
            }
        });
        checks.buffer_unordered(CHECKS).try_collect().await
    }

    /// Writes the manifest of a scheduled set whose files are durable. The caller must have confirmed since their
    /// upload that it still leads in the set's term.
    pub async fn publish(&self, set: SetManifest) -> Result<WrittenBackupSet, BackupError> {
        let bytes = set.encode();
        // Never write a manifest that cannot be read back.
        SetManifest::decode(&bytes)?;
        self.store.put(&self.manifest_path(&set), bytes.into()).await?;
        Ok(WrittenBackupSet::of(set))
    }

    /// The path of any backup set's manifest.
    pub(crate) fn manifest_path(&self, set: &SetManifest) -> Path {
        let kind = set.header.kind;
        let name = set.header.name();
        match &set.shared {
            Some(shared) => {
                let upload = shared.upload;
                self.series_dir(kind, SETS)
                    .join(SetName { upload, name }.to_string())
            }
            None => self.set_dir(kind, &name).join(MANIFEST),
        }
    }
}
