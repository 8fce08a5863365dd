//! Drops attachments that no message references: aborted uploads, and uploads whose message never arrived.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::data::{self, DropUpload, Operation};
use eunoe_types::{ConversationId, TimeMs};
use tokio::time::Instant;

/// Interval between scans. The upload retention period is used instead if it is shorter.
const SCAN_INTERVAL_MAX: Duration = Duration::from_mins(1);
/// Number of uploads read per page.
const PAGE: usize = 256;
/// How long a `DropUpload` operation waits for queue capacity.
const SUBMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Periodically scans the groups that this node leads for stale uploads.
pub(crate) async fn drop_stale_uploads(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let retention = Duration::from_secs(u64::from(shared.config.limits.uploads_kept_s));
    loop {
        tokio::time::sleep(retention.min(SCAN_INTERVAL_MAX)).await;
        let groups = shared.groups()?;
        let retention = u64::try_from(retention.as_millis()).unwrap_or(u64::MAX);
        let now = groups.clock().expiry_time();
        scan(&groups, TimeMs(now.0.saturating_sub(retention))).await?;
    }
}

/// Drops the uploads whose last chunk arrived at or before `before`.
async fn scan(groups: &Groups, before: TimeMs) -> Result<(), NodeError> {
    for group in groups.replicas() {
        let mut last = None;
        while group.leadership().is_leader {
            let page = group
                .with_view(|view| data::read_own(view, |view| data::uploads(view, last.as_ref(), PAGE)))??;
            let Some((newest, _)) = page.last() else { break };
            last = Some(*newest);
            for ((conversation, attachment), time) in page {
                if time <= before {
                    let upload = DropUpload {
                        conversation,
                        attachment,
                        before,
                    };
                    drop_upload(groups, &conversation, upload).await;
                }
            }
        }
    }
    Ok(())
}

/// Drops one upload. If this fails, the next scan retries.
async fn drop_upload(groups: &Groups, conversation: &ConversationId, upload: DropUpload) {
    let operation = data::encode_operation(&Operation::DropUpload(upload));
    let deadline = Instant::now() + SUBMIT_TIMEOUT;
    if let Ok(submitted) = groups.submit_bulk(conversation, operation, deadline).await {
        let _retried_by_next_scan = submitted.await;
    }
}
