//! Uploads and downloads backup sets. Every byte is hashed in both directions.

use std::collections::BTreeSet;
use std::path::Path as Directory;

use bytes::{Bytes, BytesMut};
use eunoe_core::control::BackupSetKind;
use eunoe_store::snapshot::{Chunk, FileEntry};
use eunoe_store::{Incoming, Snapshot};
use eunoe_types::{Fault, GroupId};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{ObjectStoreExt as _, PutPayload};
use sha2::{Digest as _, Sha256};
use tokio::fs::File;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::destination::{GROUP, MANIFEST, REALM};
use crate::{BackupError, Destination, Header, Part, SetManifest};

/// The size of each read, upload and download. S3 does not accept parts smaller than 5 MiB.
const CHUNK_BYTES: usize = 8 << 20;
/// The bytes that an upload copies and hashes before other tasks get a turn.
const READ_BYTES: usize = 256 << 10;

/// The state of a group to include in a backup set.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// The group.
    pub group: GroupId,
    /// The index of its last included entry.
    pub index: u64,
    /// Its files. The caller must keep them until the backup set is written.
    pub snapshot: &'a Snapshot,
}

/// What the destination already has of a new backup set.
#[derive(Debug, Default)]
pub struct Stored<'a> {
    /// The parts that are uploaded.
    pub parts: Vec<Part>,
    /// An earlier backup set. The files that it has too are copied within the destination, without being read.
    pub earlier: Option<&'a SetManifest>,
    /// The splits from which the groups of a backup set of data resulted.
    pub splits: Vec<GroupId>,
    /// The groups that have no quorum, each with the time up to which its part is complete.
    pub stale: Vec<(GroupId, eunoe_types::TimeMs)>,
}

/// A complete and durable backup set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrittenBackupSet {
    /// Its name.
    pub name: String,
    /// SHA-256 of its manifest.
    pub sha256: [u8; 32],
    /// The total size of its files.
    pub bytes: u64,
    /// Its manifest.
    pub manifest: SetManifest,
    /// Why the destination failed to copy a file, so that the unchanged ones were uploaded.
    pub copy_error: Option<String>,
}

impl WrittenBackupSet {
    /// Describes a backup set that the destination has.
    pub fn of(manifest: SetManifest) -> Self {
        Self {
            name: manifest.header.name(),
            sha256: Sha256::digest(manifest.encode()).into(),
            bytes: manifest.bytes(),
            manifest,
            copy_error: None,
        }
    }
}

impl Destination {
    /// Writes a backup set of these groups, in the order of their ids. It is valid once this returns, because
    /// its manifest is written last, after everything else is durable. `progress` is called with the number
    /// of bytes as they are written.
    pub async fn write(
        &self,
        header: Header,
        sources: &[Source<'_>],
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<WrittenBackupSet, BackupError> {
        self.complete(header, sources, Stored::default(), progress).await
    }

    /// Creates the directory of a backup set, so that other nodes can upload parts.
    pub async fn start(&self, kind: BackupSetKind, name: &str) -> Result<(), BackupError> {
        let realm = PutPayload::from(format!("{}\n", self.realm));
        self.store
            .put(&self.set_dir(kind, name).join(REALM), realm)
            .await?;
        Ok(())
    }

    /// Whether a backup set of data was started at this destination and is not complete.
    pub async fn has_started(&self, name: &str) -> Result<bool, BackupError> {
        let dir = self.set_dir(BackupSetKind::Data, name);
        Ok(self.size_of(&dir.clone().join(REALM)).await?.is_some()
            && self.size_of(&dir.join(MANIFEST)).await?.is_none())
    }

    /// Uploads one group of a backup set of data that has been started.
    pub async fn write_part(
        &self,
        name: &str,
        source: &Source<'_>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), BackupError> {
        let set = self.set_dir(BackupSetKind::Data, name);
        self.send_part(&set, source, &BTreeSet::new(), progress).await
    }

    async fn send_part(
        &self,
        set: &Path,
        source: &Source<'_>,
        copied: &BTreeSet<Path>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), BackupError> {
        for file in &source.snapshot.manifest().files {
            let from = source.snapshot.state_dir().join(&file.name);
            let to = file_path(set, source.group, file);
            if !copied.contains(&to) {
                self.send(&from, to, file, progress).await?;
            }
        }
        Ok(())
    }

    pub(crate) async fn size_of(&self, path: &Path) -> Result<Option<u64>, BackupError> {
        match self.store.head(path).await {
            Ok(found) => Ok(Some(found.size)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Like [`Self::write`], for a backup set of which some files are `stored`. It checks that they are at this
    /// destination. `progress` counts only uploads.
    pub async fn complete(
        &self,
        header: Header,
        sources: &[Source<'_>],
        stored: Stored<'_>,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<WrittenBackupSet, BackupError> {
        let name = header.name();
        let mut uploaded = stored.parts;
        let dir = self.set_dir(header.kind, &name);
        self.store
            .put(
                &dir.clone().join(REALM),
                PutPayload::from(format!("{}\n", header.realm)),
            )
            .await?;
        let (copied, copy_error) = match stored.earlier {
            Some(earlier) => self.copy_unchanged(&dir, sources, earlier).await,
            None => (BTreeSet::new(), None),
        };
        for source in sources {
            self.send_part(&dir, source, &copied, progress).await?;
        }
        for part in &uploaded {
            for file in &part.snapshot.files {
                if self.size_of(&file_path(&dir, part.group, file)).await? != Some(file.bytes) {
                    return Err(BackupError::Refused(
                        "a file that another node uploaded is missing or truncated",
                    ));
                }
            }
        }
        let parts = sources.iter().map(|source| Part {
            group: source.group,
            index: source.index,
            snapshot: source.snapshot.manifest().clone(),
        });
        uploaded.extend(parts);
        uploaded.sort_by_key(|part| part.group);
        let manifest = SetManifest {
            header,
            parts: uploaded,
            splits: stored.splits,
            shared: None,
            stale: stored.stale,
        };
        let bytes = manifest.encode();
        // Never write a manifest that cannot be read back.
        SetManifest::decode(&bytes)?;
        self.store
            .put(&dir.join(MANIFEST), PutPayload::from(bytes))
            .await?;
        Ok(WrittenBackupSet {
            copy_error,
            ..WrittenBackupSet::of(manifest)
        })
    }

    pub(crate) async fn send(
        &self,
        from: &Directory,
        to: Path,
        file: &FileEntry,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<(), BackupError> {
        let fault = |error| Fault::io(format!("read {}", from.display()), error);
        let mut source = File::open(from).await.map_err(fault)?;
        source.set_max_buf_size(READ_BYTES);
        let mut target = BufWriter::with_capacity(self.store.clone(), to, CHUNK_BYTES);
        let mut hash = blake3::Hasher::new();
        loop {
            let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
            while chunk.len() < CHUNK_BYTES
                && let read @ 1.. = source.read_buf(&mut chunk).await.map_err(fault)?
            {
                hash.update(&chunk[chunk.len() - read..]);
            }
            if chunk.is_empty() {
                break;
            }
            let bytes = chunk.len() as u64;
            if let Err(error) = target.put(chunk.freeze()).await {
                return self.abort_upload(target, error.into()).await;
            }
            progress(bytes);
        }
        if hash.finalize() != file.hash {
            let corrupt = Fault::broken("a snapshot file does not match its hash");
            return self.abort_upload(target, corrupt.into()).await;
        }
        target.shutdown().await.map_err(BackupError::of_destination)
    }

    /// Aborts the upload of an incomplete file, on a best-effort basis, and returns `error`.
    async fn abort_upload(&self, mut target: BufWriter, error: BackupError) -> Result<(), BackupError> {
        let _left_behind = target.abort().await;
        Err(error)
    }

    /// Downloads a backup set into new directories `group-<id>` below `into`, and verifies every byte.
    pub async fn fetch(
        &self,
        set: &SetManifest,
        into: &Directory,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<Vec<(GroupId, Snapshot)>, BackupError> {
        let mut fetched = Vec::with_capacity(set.parts.len());
        for part in &set.parts {
            fetched.push((part.group, self.fetch_part(set, part, into, progress).await?));
        }
        Ok(fetched)
    }

    /// Like [`Self::fetch`], for one part.
    pub async fn fetch_part(
        &self,
        set: &SetManifest,
        part: &Part,
        into: &Directory,
        progress: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<Snapshot, BackupError> {
        let dir = self.set_dir(set.header.kind, &set.header.name());
        let shared = set.shared_parts().find(|(it, _)| it.group == part.group);
        let name = part_name(part.group);
        let into = into.to_owned();
        let manifest = part.snapshot.encode();
        let bytes = part.snapshot.bytes();
        let started = blocking(move || Ok(Incoming::start(&into, &name, &manifest, bytes)?));
        let mut incoming = started.await?;
        for (number, file) in (0u32..).zip(&part.snapshot.files) {
            let path = match shared.and_then(|(_, it)| it.origins.get(number as usize)) {
                Some(upload) => self.shared_file(set.header.kind, *upload, &file.hash),
                None => file_path(&dir, part.group, file),
            };
            let mut offset = 0;
            while offset < file.bytes {
                let end = file.bytes.min(offset + CHUNK_BYTES as u64);
                let data: Bytes = match self.store.get_range(&path, offset..end).await {
                    Ok(data) => data,
                    Err(error) => {
                        return Err(self.explain(set, &path, file).await.unwrap_or(error.into()));
                    }
                };
                let bytes = data.len() as u64;
                let chunk = Chunk {
                    file: number,
                    offset,
                    data,
                };
                incoming = blocking(move || {
                    incoming.write(&chunk)?;
                    Ok(incoming)
                })
                .await?;
                offset += bytes;
                progress(bytes);
            }
        }
        blocking(move || Ok(incoming.finish()?)).await
    }

    /// Explains a failed download if the file is missing or too short although its backup set is still there.
    async fn explain(&self, set: &SetManifest, path: &Path, file: &FileEntry) -> Option<BackupError> {
        let why = match self.store.head(path).await {
            Ok(found) if found.size < file.bytes => "one of its files is truncated",
            Err(object_store::Error::NotFound { .. }) => "one of its files is missing",
            Ok(_) | Err(_) => return None,
        };
        // The volume may be unmounted, or the backup set pruned.
        let size = self.store.head(&self.manifest_path(set)).await.ok()?.size;
        (size == set.encode().len() as u64).then_some(BackupError::Refused(why))
    }
}

/// The path of a file in the backup set with the directory `set`.
pub(crate) fn file_path(set: &Path, group: GroupId, file: &FileEntry) -> Path {
    set.clone().join(part_name(group)).join(file.name.as_str())
}

fn part_name(group: GroupId) -> String {
    format!("{GROUP}{group}")
}

/// Runs local disk writes on a blocking thread.
async fn blocking<T: Send + 'static>(
    run: impl FnOnce() -> Result<T, BackupError> + Send + 'static,
) -> Result<T, BackupError> {
    let done = tokio::task::spawn_blocking(run).await;
    done.map_err(|_| Fault::broken("writing a backup's files panicked"))?
}
