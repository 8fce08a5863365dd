//! Pinned snapshots, for callers that store them outside the cluster.

use std::time::Duration;

use eunoe_store::Snapshot;
use eunoe_types::GroupId;
use tokio::time::Instant;

use super::RaftNode;
use crate::ReadError;
use crate::state::SnapshotDir;

/// Interval for repeating a snapshot request, because a build already in progress may cover less than
/// required.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A snapshot that stays on disk until this value is dropped.
#[derive(Clone, Debug)]
pub struct PinnedSnapshot(SnapshotDir);

impl PinnedSnapshot {
    /// The snapshot on disk.
    pub fn files(&self) -> &Snapshot {
        self.0.on_disk()
    }

    /// The index of its last entry.
    pub fn index(&self) -> u64 {
        self.0.last().map_or(0, |last| last.index)
    }
}

impl RaftNode {
    /// Returns a snapshot that covers at least everything applied on this node now, building one if
    /// necessary.
    pub async fn snapshot(&self, group: GroupId, timeout: Duration) -> Result<PinnedSnapshot, ReadError> {
        let handle = self.group(group).ok_or(ReadError::Stopped)?;
        let min_index = handle.applied().ok_or(ReadError::Timeout)?.index;
        let deadline = Instant::now() + timeout;
        loop {
            let current = handle.inner.snapshots.current().map(PinnedSnapshot);
            if let Some(current) = current.filter(|current| current.index() >= min_index) {
                return Ok(current);
            }
            let remaining = deadline.saturating_duration_since(Instant::now());
            if remaining.is_zero() {
                return Err(ReadError::Timeout);
            }
            handle.trigger_snapshot().await?;
            let is_built = |metrics: &crate::types::Metrics| {
                let built = metrics.snapshot.as_ref().map(|id| id.index);
                built >= Some(min_index)
            };
            // The result is ignored, because the loop checks again.
            let wait = handle.inner.raft.wait(Some(remaining.min(RETRY_INTERVAL)));
            let _result = wait.metrics(is_built, "a snapshot").await;
        }
    }
}
