//! Reads a snapshot one chunk at a time, in the order that the receiver expects.

use std::borrow::Borrow;
use std::fs::File;
use std::os::unix::fs::FileExt;

use bytes::Bytes;

use super::{Snapshot, SnapshotError};
use crate::disk;

/// A piece of one of the manifest's files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// Index of the file in the manifest.
    pub file: u32,
    /// Offset in the file.
    pub offset: u64,
    /// Its bytes.
    pub data: Bytes,
}

/// An iterator over the chunks of a snapshot. It ends after an error, and refuses the last chunk of a corrupt file.
pub struct Chunks<S> {
    snapshot: S,
    chunk_bytes: u64,
    open: Option<File>,
    file: usize,
    offset: u64,
    hasher: blake3::Hasher,
}

impl<S: Borrow<Snapshot>> Chunks<S> {
    /// Iterates over `snapshot` in chunks of at most `chunk_bytes`, read on demand.
    pub fn new(snapshot: S, chunk_bytes: usize) -> Self {
        Self {
            snapshot,
            chunk_bytes: chunk_bytes.max(1) as u64,
            open: None,
            file: 0,
            offset: 0,
            hasher: blake3::Hasher::new(),
        }
    }

    fn read(&mut self) -> Result<Option<Chunk>, SnapshotError> {
        let snapshot = self.snapshot.borrow();
        let files = &snapshot.manifest().files;
        // Empty files need no chunk: the receiver creates them from the manifest.
        while files.get(self.file).is_some_and(|file| file.bytes == self.offset) {
            self.file += 1;
            self.offset = 0;
            self.open = None;
            self.hasher.reset();
        }
        let Some(entry) = files.get(self.file) else {
            return Ok(None);
        };
        let path = snapshot.state_dir().join(&entry.name);
        if self.open.is_none() {
            self.open = Some(File::open(&path).map_err(disk::fault("open", &path))?);
        }
        let mut data = vec![0; (entry.bytes - self.offset).min(self.chunk_bytes) as usize];
        if let Some(file) = &self.open {
            file.read_exact_at(&mut data, self.offset)
                .map_err(disk::fault("read", &path))?;
        }
        if self.hasher.update(&data).count() == entry.bytes && self.hasher.finalize() != entry.hash {
            return Err(SnapshotError::Refused("a file does not match its hash"));
        }
        let chunk = Chunk {
            file: self.file as u32,
            offset: self.offset,
            data: data.into(),
        };
        self.offset += chunk.data.len() as u64;
        Ok(Some(chunk))
    }
}

impl<S: Borrow<Snapshot>> Iterator for Chunks<S> {
    type Item = Result<Chunk, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        let read = self.read();
        if read.is_err() {
            self.file = usize::MAX;
        }
        read.transpose()
    }
}
