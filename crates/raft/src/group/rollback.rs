//! Proof that a replica was rolled back: a committed entry that it acknowledged and now lacks.

use bytes::Bytes;
use eunoe_types::NodeId;

use super::GroupHandle;
use crate::ServeError;
use crate::codec::{decode_log_id, encode_log_id};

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
