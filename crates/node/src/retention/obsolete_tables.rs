//! Replaces a snapshot that retains many tables which compactions have replaced. Otherwise they stay until enough
//! new data makes the next snapshot due.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_raft::GroupHandle;

use super::rewrite::{StepError, renew_snapshot};

const INTERVAL: Duration = Duration::from_secs(10);
/// Less is not worth a snapshot.
const BYTES_MIN: u64 = 8 << 20;

fn is_too_much(obsolete: u64, state: u64) -> bool {
    obsolete >= BYTES_MIN.max(state / 20)
}

/// Checks this node's groups until it stops.
pub(crate) async fn free(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let stored = Vec::from_iter(shared.groups()?.local().iter().map(GroupHandle::id));
        for group in stored.into_iter().filter_map(|id| shared.group(id)) {
            let measured = group.clone();
            // A replica that has just been closed has no size.
            let sizes = move || {
                (
                    measured.obsolete_bytes(),
                    measured.state_bytes().unwrap_or(u64::MAX),
                )
            };
            let (bytes, state_bytes) = shared.blocking(sizes).await?;
            if is_too_much(bytes, state_bytes) {
                tracing::debug!(group = %group.id(), bytes, state_bytes, "freeing obsolete tables");
                if let Err(StepError::Fatal(error)) = renew_snapshot(&shared, &group).await {
                    return Err(error);
                }
            }
        }
    }
}
