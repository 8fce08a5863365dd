//! Removal of backup sets.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path as Directory;

use eunoe_core::control::BackupSetKind;
use futures::{StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::{Error, ObjectStore as _, ObjectStoreExt as _, PutPayload};

use crate::destination::{GROUP, MANIFEST, REALM, is_own_entry};
use crate::directory::LONG_CALL;
use crate::listing::entries;
use crate::{BackupError, Destination};

/// Replaces the manifest while a backup set is being removed.
pub(crate) const REMOVED: &[u8] = b"eunoe: this set is being removed\n";

impl Destination {
    /// Removes a backup set, finished or not, except for files that no backup wrote. The first step
    /// invalidates it, and a retry completes an interrupted removal. It needs no free space.
    pub async fn remove(&self, kind: BackupSetKind, name: &str) -> Result<(), BackupError> {
        let dir = self.set_dir(kind, name);
        let manifest = dir.clone().join(MANIFEST);
        if self
            .store
            .put(&manifest, PutPayload::from_static(REMOVED))
            .await
            .is_err()
        {
            // The destination may be full. Without a manifest, the backup set counts as unfinished.
            ignore_not_found(self.store.delete(&manifest).await)?;
        }
        match &self.directory {
            Some(directory) => {
                let set = directory.join(kind.name()).join(name);
                self.files.run(LONG_CALL, move || remove_directory(&set)).await
            }
            None => self.remove_objects(dir).await,
        }
    }

    async fn remove_objects(&self, dir: Path) -> Result<(), BackupError> {
        let listed = self.store.list(Some(&dir)).map_ok(|file| file.location);
        let set = dir.clone();
        let of_groups = listed.try_filter(move |path| {
            let entry = path.prefix_match(&set).into_iter().flatten().next();
            std::future::ready(entry.is_some_and(|entry| is_group(entry.as_ref())))
        });
        let mut removed = self.store.delete_stream(of_groups.boxed());
        while let Some(file) = removed.next().await {
            ignore_not_found(file)?;
        }
        for last in [REALM, MANIFEST] {
            ignore_not_found(self.store.delete(&dir.clone().join(last)).await)?;
        }
        Ok(())
    }
}

fn is_group(entry: &str) -> bool {
    entry.starts_with(GROUP) && is_own_entry(entry)
}

/// Also removes the unfinished files of a node that was killed, which the store does not list.
fn remove_directory(set: &Directory) -> io::Result<()> {
    let allow = |result: io::Result<()>, kinds: &[ErrorKind]| match result {
        Err(error) if kinds.contains(&error.kind()) => Ok(()),
        result => result,
    };
    let mut own = entries(set)?;
    own.retain(|entry| is_own_entry(entry));
    own.sort_by_key(|entry| (!is_group(entry), entry == MANIFEST));
    for entry in own {
        let removed = match is_group(&entry) {
            true => fs::remove_dir_all(set.join(entry)),
            false => fs::remove_file(set.join(entry)),
        };
        allow(removed, &[ErrorKind::NotFound])?;
    }
    allow(
        fs::remove_dir(set),
        &[ErrorKind::NotFound, ErrorKind::DirectoryNotEmpty],
    )
}

/// Treats a missing file as removed, because another node may be removing the same backup set.
pub(crate) fn ignore_not_found<T>(removed: Result<T, Error>) -> Result<(), BackupError> {
    match removed {
        Ok(_) | Err(Error::NotFound { .. }) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
