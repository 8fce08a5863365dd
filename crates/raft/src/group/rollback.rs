//! Where a replica's log ends. It proves a rollback if that is before a committed entry that the replica acknowledged.

use bytes::Bytes;
use eunoe_types::NodeId;

use super::GroupHandle;
use crate::codec::{decode_log_id, encode_log_id};
use crate::{LogEnd, ServeError};

impl GroupHandle {
    /// On the leader, returns the members that appear to be rolled back, each with an entry for [`Self::lacks`].
    ///
    /// The entry is committed, because a later leader may overwrite any other.
    pub fn lost_entries(&self) -> Vec<(NodeId, Bytes)> {
        let reverted = self.inner.acknowledged.reverted().into_iter();
        let lost = reverted.filter_map(|(node, vote, acknowledged)| {
            let metrics = self.metrics();
            // Only then are both log ids from the same log.
            let still_leads = metrics.state.is_leader() && metrics.vote == vote;
            let committed = metrics.local_committed.filter(|_| still_leads)?;
            Some((node, encode_log_id(&acknowledged.min(committed))))
        });
        lost.collect()
    }

    /// Returns the end of this replica's log. `None` if it is empty or has stopped.
    pub async fn log_end(&self) -> Option<LogEnd> {
        let last = self
            .inner
            .raft
            .with_raft_state(|state| state.log_ids.last().map(LogEnd::of));
        last.await.ok()?
    }

    /// Returns whether this replica's log ends before an entry, and so did any replica that this node deleted.
    pub async fn lacks(&self, entry: &[u8]) -> Result<bool, ServeError> {
        let entry = decode_log_id(entry)?;
        let last = self
            .inner
            .raft
            .with_raft_state(|state| state.log_ids.last().copied());
        let last = last.await.map_err(|_| ServeError::Stopped)?;
        Ok(last.max(self.inner.tombstone.last()) < Some(entry))
    }
}
