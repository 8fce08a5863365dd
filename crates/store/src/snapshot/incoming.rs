//! Receives a snapshot from a peer. None of it is trusted until every hash is verified.
//!
//! Chunks must arrive in manifest order without gaps. Hashes are therefore computed as bytes arrive, and
//! nothing is written beyond the sizes accepted at the start.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use super::{Chunk, Manifest, STATE_DIR, Snapshot, SnapshotError, create_draft, finish};
use crate::{Volume, disk};

/// What a snapshot must leave free, so that the Raft log can grow by a segment.
const SPARE_BYTES: u64 = 32 << 20;

/// A snapshot that is being received.
pub struct Incoming {
    dir: PathBuf,
    name: String,
    draft: PathBuf,
    manifest: Manifest,
    open: Option<OpenFile>,
    /// Index of the next file to receive.
    next: usize,
}

struct OpenFile {
    file: File,
    path: PathBuf,
    hasher: blake3::Hasher,
}

impl Incoming {
    /// Starts receiving the snapshot described by the encoded `manifest` into `dir`, under `name`. Rejects
    /// one larger than `bytes_max`.
    pub fn start(dir: &Path, name: &str, manifest: &[u8], bytes_max: u64) -> Result<Self, SnapshotError> {
        let manifest = Manifest::decode(manifest)?;
        if manifest.bytes() > bytes_max {
            return Err(SnapshotError::Refused("it is too large"));
        }
        // The directory of a new replica may not exist yet.
        let volume = dir.ancestors().find_map(Volume::of);
        if volume.is_some_and(|it| it.available < manifest.bytes().saturating_add(SPARE_BYTES)) {
            return Err(SnapshotError::Refused("it does not fit on the disk"));
        }
        let draft = create_draft(dir, name)?;
        let state = draft.join(STATE_DIR);
        // From here on, `Drop` deletes the draft on any failure.
        let mut incoming = Self {
            dir: dir.to_owned(),
            name: name.to_owned(),
            draft,
            manifest,
            open: None,
            next: 0,
        };
        std::fs::create_dir(&state).map_err(disk::fault("create directory", &state))?;
        incoming.advance()?;
        Ok(incoming)
    }

    /// Writes the next chunk.
    pub fn write(&mut self, chunk: &Chunk) -> Result<(), SnapshotError> {
        let (Some(open), Some(entry)) = (&mut self.open, self.manifest.files.get(self.next)) else {
            return Err(SnapshotError::Refused("it has data after its last file"));
        };
        let at = open.hasher.count();
        if chunk.file as usize != self.next || chunk.offset != at {
            return Err(SnapshotError::Refused("a chunk is out of order"));
        }
        if chunk.data.is_empty() || chunk.data.len() as u64 > entry.bytes - at {
            return Err(SnapshotError::Refused("a chunk is empty or exceeds its file"));
        }
        open.file
            .write_all(&chunk.data)
            .map_err(disk::fault("write", &open.path))?;
        open.hasher.update(&chunk.data);
        self.advance()
    }

    /// Whether all bytes have been received.
    pub fn is_complete(&self) -> bool {
        self.next == self.manifest.files.len()
    }

    /// The caller's metadata in the manifest.
    pub fn meta(&self) -> &[u8] {
        &self.manifest.meta
    }

    /// Makes the verified snapshot durable and renames it to its final name.
    pub fn finish(mut self) -> Result<Snapshot, SnapshotError> {
        if !self.is_complete() {
            return Err(SnapshotError::Refused("it is incomplete"));
        }
        let manifest = std::mem::take(&mut self.manifest);
        finish(&self.dir, &self.name, &self.draft, manifest)
    }

    /// Verifies and closes the completed file and opens the next. Empty files are completed immediately.
    fn advance(&mut self) -> Result<(), SnapshotError> {
        while let Some(entry) = self.manifest.files.get(self.next) {
            let path = self.draft.join(STATE_DIR).join(&entry.name);
            let open = match self.open.take() {
                Some(open) => open,
                None => OpenFile {
                    file: File::create_new(&path).map_err(disk::fault("create", &path))?,
                    path: path.clone(),
                    hasher: blake3::Hasher::new(),
                },
            };
            if open.hasher.count() < entry.bytes {
                self.open = Some(open);
                return Ok(());
            }
            if open.hasher.finalize() != entry.hash {
                return Err(SnapshotError::Refused("a file does not match its hash"));
            }
            open.file.sync_all().map_err(disk::fault("sync", &path))?;
            self.next += 1;
        }
        Ok(())
    }
}

/// Deletes an abandoned draft, which may contain data that has been purged elsewhere. After a crash
/// [`clean`](super::clean) deletes it.
impl Drop for Incoming {
    fn drop(&mut self) {
        self.open = None;
        // After `finish` the draft does not exist, so this does nothing.
        if let Err(error) = disk::remove_dir(&self.draft) {
            tracing::warn!(%error, "failed to delete an abandoned snapshot");
        }
    }
}
