//! The calls of `ClusterService` about backups. Those that take long tell how far they are.

use eunoe_proto::cluster::{
    CreateBackupRequest, CreateBackupResponse, DrillRestoreRequest, DrillRestoreResponse, DrillResult,
    ListBackupsRequest, ListBackupsResponse, PruneBackupsRequest, PruneBackupsResponse,
};

use crate::chat::present;
use crate::cluster::{Cluster, stub};
use crate::resumable_stream::Resumed;
use crate::retry::Repeat;
use crate::{Client, ClientError};

impl Cluster<'_> {
    /// Writes a backup of the data and one of the key trees to the cluster's destination; `progress` hears the bytes written so
    /// far. It is not repeated by itself: a call that broke may have left a set that is complete.
    pub async fn create_backup(
        &self,
        mut progress: impl FnMut(u64),
    ) -> Result<CreateBackupResponse, ClientError> {
        let mut told = Resumed::new(Client::clone(self.client));
        loop {
            let rpc = |channel, request| async move { stub(channel).create_backup(request).await };
            let response: CreateBackupResponse = told.receive(&CreateBackupRequest {}, rpc).await?;
            progress(response.bytes_written);
            if !response.sets.is_empty() {
                return Ok(response);
            }
        }
    }

    /// The sets in the backup destination, the newest first, and what the cluster survives.
    pub async fn backups(&self) -> Result<ListBackupsResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).list_backups(request).await };
        self.client.call(Repeat::Safe, ListBackupsRequest {}, rpc).await
    }

    /// Removes sets that no restore would take, and all but the `keep` newest of the others; `progress` hears how many are gone. It
    /// may be repeated whatever came of it.
    pub async fn prune_backups(
        &self,
        keep: u32,
        mut progress: impl FnMut(u64),
    ) -> Result<PruneBackupsResponse, ClientError> {
        let mut told = Resumed::new(Client::clone(self.client));
        loop {
            let rpc = |channel, request| async move { stub(channel).prune_backups(request).await };
            let response: PruneBackupsResponse = told.receive(&PruneBackupsRequest { keep }, rpc).await?;
            progress(response.removed);
            if response.survival.is_some() {
                return Ok(response);
            }
        }
    }

    /// Rehearses a restore of the newest sets on one node, without touching the cluster; `progress` hears the bytes checked so
    /// far.
    pub async fn drill_restore(&self, mut progress: impl FnMut(u64)) -> Result<DrillResult, ClientError> {
        let mut told = Resumed::new(Client::clone(self.client));
        loop {
            let rpc = |channel, request| async move { stub(channel).drill_restore(request).await };
            let response: DrillRestoreResponse = told.receive(&DrillRestoreRequest {}, rpc).await?;
            progress(response.bytes_read);
            if response.result.is_some() {
                return present(response.result);
            }
        }
    }
}
