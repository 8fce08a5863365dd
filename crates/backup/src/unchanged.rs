//! Copies files from an earlier backup set within the destination, so that they are not uploaded again (ADR 0039).

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::atomic::Ordering;

use futures::stream::{self, StreamExt as _};
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use crate::transfer::file_path;
use crate::{BackupError, Destination, SetManifest, Source};

/// A smaller file is uploaded, which takes fewer requests than a checked copy.
const FILE_BYTES_MIN: u64 = 1 << 20;
/// How many files a bucket copies at a time.
const COPIES: usize = 16;

impl Destination {
    /// Copies the files of `sources` that `earlier` has too into the directory `set`, and returns their new paths.
    /// It stops at the first failure: the earlier set may be pruned, or the destination unable to copy. It also
    /// returns the destination's error, and never tries again once that is that copies are not implemented.
    pub(crate) async fn copy_unchanged(
        &self,
        set: &Path,
        sources: &[Source<'_>],
        earlier: &SetManifest,
    ) -> (BTreeSet<Path>, Option<String>) {
        if self.cannot_copy.load(Ordering::Relaxed) {
            return (BTreeSet::new(), None);
        }
        let from = self.set_dir(earlier.header.kind, &earlier.header.name());
        let mut stored = BTreeMap::new();
        for part in &earlier.parts {
            let files = part.snapshot.files.iter();
            stored.extend(files.map(|file| (file.hash, file_path(&from, part.group, file))));
        }
        let mut copies = Vec::new();
        for source in sources {
            for file in &source.snapshot.manifest().files {
                if let Some(from) = stored.get(&file.hash).filter(|_| file.bytes >= FILE_BYTES_MIN) {
                    copies.push(self.copy(from, file_path(set, source.group, file), file.bytes));
                }
            }
        }
        let mut results = pin!(stream::iter(copies).buffer_unordered(COPIES));
        let mut copied = BTreeSet::new();
        while let Some(result) = results.next().await {
            match result {
                Ok(path) => copied.extend([path]),
                Err(BackupError::Destination(error)) => {
                    // The store's error has the status only as text.
                    let error = error.to_string();
                    self.cannot_copy
                        .fetch_or(error.contains("501 Not Implemented"), Ordering::Relaxed);
                    return (copied, Some(error));
                }
                Err(BackupError::Refused(_) | BackupError::Fault(_)) => break,
            }
        }
        (copied, None)
    }

    async fn copy(&self, from: &Path, to: Path, bytes: u64) -> Result<Path, BackupError> {
        // The source is checked, because a copy that was abandoned may still replace the upload that follows.
        if self.size_of(from).await? != Some(bytes) {
            return Err(BackupError::Refused("one of its files is missing or truncated"));
        }
        self.store.copy(from, &to).await?;
        Ok(to)
    }
}
