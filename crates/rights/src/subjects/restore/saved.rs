//! Lets a caller wait until no restore can undo their decisions.

use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, ArchiveRow};
use eunoe_proto::policy::{AwaitBackupRequest, AwaitBackupResponse};
use eunoe_types::TenantId;
use tokio::time::{Instant, sleep};

use crate::subjects::RightsService;

/// The archive saves a decision within this time, even after an election, unless the destination fails.
const WAIT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

impl RightsService {
    /// Returns once the backup destination has every decision that was acknowledged before the call.
    #[boxed]
    pub async fn await_backup(&self, _: &TenantId, _: AwaitBackupRequest) -> ApiResult<AwaitBackupResponse> {
        self.context.keys.barrier().await?;
        let group = self.context.groups.control();
        if !group.with_view(control::uses_backups)?? {
            return Err(ApiError::precondition(
                "NO_BACKUP",
                "the cluster has no backup destination",
            ));
        }
        if !group.with_view(control::has_archive)?? {
            let message = "decisions are archived once all nodes run this release";
            return Err(ApiError::precondition("UPGRADE_UNDER_WAY", message));
        }
        let made = group.with_view(ArchiveRow::read)??.decisions;
        let deadline = Instant::now() + WAIT;
        while group.with_view(ArchiveRow::read)??.saved_decisions < made {
            if Instant::now() >= deadline {
                let message =
                    "the decisions are in effect, but the backup destination does not have them yet";
                return Err(ApiError::precondition("DECISIONS_UNSAVED", message));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(AwaitBackupResponse {})
    }
}
