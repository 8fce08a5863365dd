//! The backup RPCs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_proto::cluster as proto;
use futures::future::FutureExt as _;
use futures::stream::BoxStream;
use tonic::Status;

use super::Cluster;
use crate::grpc::{backups, roots};

/// Maximum backup sets of one kind that an operator may keep. Equal to the listing limit.
const KEEP_MAX: usize = 1_000;

/// A stream of progress responses.
pub(super) type Told<T> = BoxStream<'static, Result<T, Status>>;

impl Cluster {
    async fn survival(&self) -> ApiResult<proto::Survival> {
        let nodes = self.nodes().await?;
        let root = roots::status(self.control(), &nodes)?;
        Ok(backups::survival(self.control(), root, &nodes)?)
    }

    pub(super) fn backup(&self) -> ApiResult<Told<proto::CreateBackupResponse>> {
        let configured = backups::configured(self.operator.backups.as_ref())?;
        let (written, faults) = (Arc::new(AtomicU64::new(0)), self.operator.faults.clone());
        let (own, counter) = (self.clone(), Arc::clone(&written));
        let work = async move {
            let sets = configured.create(&counter).await?;
            Ok(proto::CreateBackupResponse {
                bytes_written: sets.iter().map(|set| set.written.bytes).sum(),
                sets: sets.iter().map(backups::made_set).collect(),
                survival: Some(own.survival().await?),
            })
        };
        let progress = |bytes_written| proto::CreateBackupResponse {
            bytes_written,
            ..Default::default()
        };
        Ok(backups::told(work.boxed(), written, progress, faults))
    }

    pub(super) async fn backups(&self) -> ApiResult<proto::ListBackupsResponse> {
        let found = backups::configured(self.operator.backups.as_ref())?
            .list()
            .await?;
        Ok(proto::ListBackupsResponse {
            sets: found.iter().map(backups::found_set).collect(),
            survival: Some(self.survival().await?),
        })
    }

    pub(super) fn prune_backups(
        &self,
        request: &proto::PruneBackupsRequest,
    ) -> ApiResult<Told<proto::PruneBackupsResponse>> {
        let keep = usize::try_from(request.keep).ok();
        let keep = keep.filter(|keep| (1..=KEEP_MAX).contains(keep));
        let keep = keep.ok_or_else(|| ApiError::invalid("keep", "must be 1 to 1000"))?;
        let configured = backups::configured(self.operator.backups.as_ref())?;
        let (removed, faults) = (Arc::new(AtomicU64::new(0)), self.operator.faults.clone());
        let (own, counter) = (self.clone(), Arc::clone(&removed));
        let work = async move {
            configured.prune(keep, &counter).await?;
            let left = own.backups().await?;
            Ok(proto::PruneBackupsResponse {
                removed: counter.load(Ordering::Relaxed),
                sets: left.sets,
                survival: left.survival,
            })
        };
        let progress = |removed| proto::PruneBackupsResponse {
            removed,
            ..Default::default()
        };
        Ok(backups::told(work.boxed(), removed, progress, faults))
    }

    pub(super) fn drill_restore(&self) -> ApiResult<Told<proto::DrillRestoreResponse>> {
        let configured = backups::configured(self.operator.backups.as_ref())?;
        let (read, faults) = (Arc::new(AtomicU64::new(0)), self.operator.faults.clone());
        let (own, counter) = (self.clone(), Arc::clone(&read));
        let work = async move {
            let drilled = configured.drill(&counter).await?;
            Ok(proto::DrillRestoreResponse {
                bytes_read: drilled.sets.iter().map(|(set, _)| set.bytes()).sum(),
                result: Some(backups::drilled(&drilled, own.survival().await?)),
            })
        };
        let progress = |bytes_read| proto::DrillRestoreResponse {
            bytes_read,
            ..Default::default()
        };
        Ok(backups::told(work.boxed(), read, progress, faults))
    }
}
