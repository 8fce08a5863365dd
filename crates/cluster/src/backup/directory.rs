//! Checks that a backup directory is still the one that has the cluster's backups.

use eunoe_backup::DestinationLocation;
use eunoe_core::control::{self, BackupSetKind};
use eunoe_types::ErrorCode;

use super::volume::Volume;
use super::{Backups, api_error};
use crate::api_error::{ApiError, ApiResult};

const EMPTIED: &str = "the backup directory had none of this cluster's earlier key trees; unless it is a new \
                       destination, mount its volume and make another backup";

impl Backups {
    fn volume(&self) -> Option<Volume> {
        match &self.parts.location {
            DestinationLocation::Directory(directory) => Some(Volume {
                directory: directory.clone(),
                file: self.parts.volume_file.clone(),
            }),
            DestinationLocation::S3(_) => None,
        }
    }

    /// Records the volume of a directory that has the last export.
    pub(super) async fn remember_volume(&self) {
        if let Some(volume) = self.volume()
            && let Ok(Err(error)) = self.destination.in_directory(move || volume.remember()).await
        {
            tracing::warn!(%error, "failed to record the mount point of the backup directory");
        }
    }

    /// Refuses a directory whose volume is away. Returns the volume if the cluster has exported key trees, and the
    /// directory has none.
    async fn emptied(&self) -> ApiResult<Option<Volume>> {
        let Some((volume, export)) = self
            .volume()
            .zip(self.control().with_view(control::last_export)??)
        else {
            return Ok(None);
        };
        let checked = volume.clone();
        // With the last export, the backups were moved deliberately.
        let unmounted = self.destination.in_directory(move || checked.unmounted()).await;
        if let Some(mount_point) = unmounted.map_err(api_error)?
            && !self.destination.has_export(export).await.map_err(api_error)?
        {
            let message = format!(
                "node {} has no backup volume at {}: mount it or, if it is gone permanently, delete {}",
                self.parts.node,
                mount_point.display(),
                volume.file.display()
            );
            return Err(ApiError::new(
                ErrorCode::Unavailable,
                "BACKUP_DESTINATION",
                message,
            ));
        }
        let earlier = self.destination.list_newest(BackupSetKind::Keys, 1).await;
        Ok(earlier.map_err(api_error)?.is_empty().then_some(volume))
    }

    /// An operator's backup accepts an empty directory as a new destination, and returns a warning.
    pub(super) async fn check_directory_for_backup(&self) -> ApiResult<Option<&'static str>> {
        let Some(volume) = self.emptied().await? else {
            return Ok(None);
        };
        if !tokio::fs::try_exists(volume.directory).await.unwrap_or(true) {
            return Err(ApiError::unavailable(
                "BACKUP_DESTINATION",
                "the backup directory does not exist, although this cluster has made backups: mount its \
                 volume, or create the directory if it is a new destination",
            ));
        }
        tracing::warn!("{EMPTIED}");
        Ok(Some(EMPTIED))
    }

    pub(super) async fn check_directory_for_export(&self) -> ApiResult<()> {
        match self.emptied().await? {
            Some(_) => Err(ApiError::unavailable(
                "BACKUP_DESTINATION",
                "the backup directory has none of this cluster's earlier key trees: mount its volume, or \
                 run `eunoe cluster backup` if it is a new destination",
            )),
            None => Ok(()),
        }
    }
}
