//! Deletes this node's replica of a group.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use eunoe_types::{Fault, GroupId};

use super::RaftNode;

/// Interval between warnings while a stopped replica is in use.
const REPORT_INTERVAL: Duration = Duration::from_mins(1);

/// What the log has of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredLog {
    /// Whether it has entries, or has purged some.
    pub has_entries: bool,
    /// Whether a recovery has given up these entries, so that the group must not start with them.
    pub is_abandoned: bool,
    /// Whether a replica of the group was ever deleted on this node.
    pub was_deleted: bool,
}

impl RaftNode {
    /// Returns what the log has of a group, which need not run.
    pub fn stored(&self, group: GroupId) -> StoredLog {
        self.inner.starter.stored(group)
    }

    /// Stops a replica if it runs, and deletes its entries, state and snapshots. The group must have committed this
    /// node's removal. The log's files hold the entries until [`Self::compact_log`].
    ///
    /// It waits until all handles of the group are dropped, so that no reader finds its state closed.
    pub async fn delete_group(&self, group: GroupId) -> Result<(), Fault> {
        self.stop_group(group).await;
        self.inner.starter.delete(group).await
    }

    /// Stops a replica if it runs, and waits until its files are unused.
    pub async fn stop_group(&self, group: GroupId) {
        let groups = &self.inner.groups;
        let running = groups
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&group);
        if let Some(handle) = running {
            handle.shutdown().await;
            let users = Arc::clone(&handle.inner.users);
            let receiving = Arc::clone(&handle.inner.snapshots.receiving);
            drop(handle);
            while !users.wait(REPORT_INTERVAL).await {
                tracing::warn!(%group, "a stopped replica is still in use, so its files stay as they are");
            }
            // An abandoned transfer may still be writing.
            drop(receiving.lock().await);
        }
    }
}
