//! The backup RPCs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, Command};
use eunoe_proto::cluster as proto;
use eunoe_types::ErrorCode;
use futures::future::FutureExt as _;

use super::{CHANGE_TIMEOUT, Cluster};
use crate::audit_trail::trace;
use crate::grpc::backups;
use crate::grpc::service::ResponseStream;

/// Maximum backup sets of one kind that an operator may keep. Equal to the listing limit.
const KEEP_MAX: usize = 1_000;
/// How long a call waits to learn what the destination has.
const INVENTORY_TIMEOUT: Duration = Duration::from_secs(4);

impl Cluster {
    /// Reads the destination again, so that [`Self::assess`] gets what it has now.
    pub(super) async fn refresh_inventory(&self) {
        if let Some(backups) = &self.context.backups {
            let found = tokio::time::timeout(INVENTORY_TIMEOUT, backups.inventory()).await;
            self.context
                .shared
                .set_backup_inventory(found.ok().and_then(Result::ok));
        }
    }

    async fn survival(&self) -> ApiResult<proto::Survival> {
        let outdated = self.is_outdated().await;
        let (nodes, ()) = tokio::join!(self.probe_all(), self.refresh_inventory());
        self.assess(&nodes?, outdated).await
    }

    pub(super) async fn backup(&self) -> ApiResult<ResponseStream<proto::CreateBackupResponse>> {
        let configured = backups::configured(self.context.backups.as_ref())?;
        self.check_quorum().await?;
        let written = Arc::new(AtomicU64::new(0));
        let faults = self.context.faults.clone();
        let service = self.clone();
        let counter = Arc::clone(&written);
        let work = async move {
            let (sets, warnings) = configured.create(&counter).await?;
            let created = Vec::from_iter(sets.iter().map(backups::created_set));
            trace::note_backup_sets(&Vec::from_iter(created.iter().map(|set| set.name.clone())));
            Ok(proto::CreateBackupResponse {
                bytes_written: sets.iter().map(|set| set.written.bytes).sum(),
                sets: created,
                warnings,
                survival: Some(service.survival().await?),
            })
        };
        let progress = |bytes_written| proto::CreateBackupResponse {
            bytes_written,
            ..Default::default()
        };
        Ok(backups::progress_stream(work.boxed(), written, progress, faults))
    }

    pub(super) async fn backups(&self) -> ApiResult<proto::ListBackupsResponse> {
        let found = backups::configured(self.context.backups.as_ref())?.list().await?;
        Ok(proto::ListBackupsResponse {
            sets: found.iter().map(backups::found_set).collect(),
            survival: Some(self.survival().await?),
        })
    }

    pub(super) async fn prune_backups(
        &self,
        request: proto::PruneBackupsRequest,
    ) -> ApiResult<ResponseStream<proto::PruneBackupsResponse>> {
        let keep = usize::try_from(request.keep).ok();
        let keep = keep.filter(|keep| (1..=KEEP_MAX).contains(keep));
        let keep = keep.ok_or_else(|| ApiError::invalid("keep", "must be 1 to 1000"))?;
        let configured = backups::configured(self.context.backups.as_ref())?;
        self.check_quorum().await?;
        let removed = Arc::new(AtomicU64::new(0));
        let faults = self.context.faults.clone();
        let service = self.clone();
        let counter = Arc::clone(&removed);
        let work = async move {
            configured.prune(keep, &counter).await?;
            let remaining = service.backups().await?;
            Ok(proto::PruneBackupsResponse {
                removed: counter.load(Ordering::Relaxed),
                sets: remaining.sets,
                survival: remaining.survival,
            })
        };
        let progress = |removed| proto::PruneBackupsResponse {
            removed,
            ..Default::default()
        };
        Ok(backups::progress_stream(work.boxed(), removed, progress, faults))
    }

    pub(super) async fn turn_backups_off(&self) -> ApiResult<proto::DisableBackupsResponse> {
        let group = self.control();
        group.read_barrier(CHANGE_TIMEOUT).await?;
        // `apply` checks this too, but cannot name the nodes.
        let configured = group.with_view(|view| control::nodes_by_destination(view, true))??;
        if !configured.is_empty() {
            let ids: Vec<String> = configured.iter().map(|node| node.0.to_string()).collect();
            let message = format!(
                "these nodes still have a backup destination: {}; restart them without [backup] first",
                ids.join(", ")
            );
            return Err(ApiError::new(
                ErrorCode::FailedPrecondition,
                "DESTINATION_CONFIGURED",
                message,
            ));
        }
        self.propose(&Command::DisableBackups).await?;
        tracing::warn!(
            "an operator disabled backups; existing backup sets become unusable with the next epoch"
        );
        Ok(proto::DisableBackupsResponse {})
    }

    pub(super) async fn drill_restore(&self) -> ApiResult<ResponseStream<proto::DrillRestoreResponse>> {
        let configured = backups::configured(self.context.backups.as_ref())?;
        let read = Arc::new(AtomicU64::new(0));
        let faults = self.context.faults.clone();
        let service = self.clone();
        let counter = Arc::clone(&read);
        let work = async move {
            let report = configured.drill(&counter).await?;
            Ok(proto::DrillRestoreResponse {
                bytes_read: report.sets.iter().map(|(set, _)| set.bytes()).sum(),
                result: Some(backups::drill_result(&report, service.survival().await?)),
            })
        };
        let progress = |bytes_read| proto::DrillRestoreResponse {
            bytes_read,
            ..Default::default()
        };
        Ok(backups::progress_stream(work.boxed(), read, progress, faults))
    }
}
