//! Removal of backup sets.

use std::io::ErrorKind;

use eunoe_core::control::BackupSetKind;
use futures::{StreamExt as _, TryStreamExt as _};
use object_store::{Error, ObjectStore as _, ObjectStoreExt as _, PutPayload};

use crate::destination::MANIFEST;
use crate::{BackupError, Destination};

/// Replaces the manifest while a backup set is being removed.
pub(crate) const REMOVED: &[u8] = b"eunoe: this set is being removed\n";

impl Destination {
    /// Removes a backup set, finished or not. The first step invalidates it, and a retry completes an
    /// interrupted removal.
    pub async fn remove(&self, kind: BackupSetKind, name: &str) -> Result<(), BackupError> {
        let dir = self.set_dir(kind, name);
        let manifest = dir.clone().join(MANIFEST);
        self.store
            .put(&manifest, PutPayload::from_static(REMOVED))
            .await?;
        let listed = self.store.list(Some(&dir)).map_ok(|file| file.location);
        let last = manifest.clone();
        let others = listed.try_filter(move |path| std::future::ready(*path != last));
        let mut removed = self.store.delete_stream(others.boxed());
        while let Some(file) = removed.next().await {
            ignore_not_found(file)?;
        }
        ignore_not_found(self.store.delete(&manifest).await)?;
        self.remove_leftovers(kind, name).await
    }

    /// Removes leftover files that the store does not list. A node leaves one if it is killed while writing
    /// to a directory.
    async fn remove_leftovers(&self, kind: BackupSetKind, name: &str) -> Result<(), BackupError> {
        let Some(directory) = &self.directory else {
            return Ok(());
        };
        match tokio::fs::remove_dir_all(directory.join(kind.name()).join(name)).await {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(Error::Generic {
                store: "destination",
                source: Box::new(error),
            }
            .into()),
            _ => Ok(()),
        }
    }
}

/// Treats a missing file as removed, because another node may be removing the same backup set.
fn ignore_not_found<T>(removed: Result<T, Error>) -> Result<(), BackupError> {
    match removed {
        Ok(_) | Err(Error::NotFound { .. }) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
