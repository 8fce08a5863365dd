//! Tracks each peer's acknowledgements in order to detect log reversion.
//!
//! A peer that acknowledged an entry has it on disk. If it later reports the entry as missing, it was
//! restored from an older copy of its data or its disk lost a sync. openraft considers that impossible and
//! would stop the leader, and then each successor. The peer is therefore treated as unreachable, and reported
//! through [`GroupHandle::lost_entries`](crate::GroupHandle::lost_entries).

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_types::{GroupId, NodeId};
use tokio::time::Instant;

use crate::types::{LogId, Vote};

/// The acknowledgements that this node received from the peers of one group.
#[derive(Default)]
pub(crate) struct AckTracker {
    peers: Mutex<BTreeMap<NodeId, Acknowledgement>>,
    /// When each peer was last forgotten.
    forgotten_at: Mutex<BTreeMap<NodeId, Instant>>,
}

struct Acknowledgement {
    /// The leader's vote at the time. Each new leader learns its peers' progress from scratch.
    vote: Vote,
    last: Option<LogId>,
    is_reverted: bool,
}

impl Acknowledgement {
    fn new(vote: &Vote) -> Self {
        Self {
            vote: *vote,
            last: None,
            is_reverted: false,
        }
    }
}

impl AckTracker {
    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Acknowledgement>> {
        // No code panics while holding the lock.
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn forgotten_at(&self) -> MutexGuard<'_, BTreeMap<NodeId, Instant>> {
        self.forgotten_at.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that the peer has all entries up to `last`, according to its response to a request sent at `sent_at`.
    pub(crate) fn note(&self, peer: NodeId, vote: &Vote, last: Option<LogId>, sent_at: Instant) {
        let mut peers = self.peers();
        // openraft lets requests finish after a removal. Their responses describe the replica that the peer had then.
        if self.forgotten_at().get(&peer).is_some_and(|at| sent_at < *at) {
            return;
        }
        let ack = peers.entry(peer).or_insert_with(|| Acknowledgement::new(vote));
        // Responses to an older vote are stale.
        if ack.vote < *vote {
            *ack = Acknowledgement::new(vote);
        }
        if ack.vote == *vote {
            // A refusal may arrive after the acknowledgement of a later request.
            ack.is_reverted &= last < ack.last;
            ack.last = ack.last.max(last);
        }
    }

    /// Forgets a peer that is no member, because it may return with a new replica.
    pub(crate) fn forget(&self, peer: NodeId) {
        self.forgotten_at().insert(peer, Instant::now());
        self.peers().remove(&peer);
    }

    /// Returns the last log id that the peer acknowledged to the leader with this vote.
    pub(crate) fn last(&self, peer: NodeId, vote: &Vote) -> Option<LogId> {
        self.peers().get(&peer).filter(|ack| ack.vote == *vote)?.last
    }

    /// Returns the peers that lack what they acknowledged to this node, with its vote then and their last log id.
    pub(crate) fn reverted(&self) -> Vec<(NodeId, Vote, LogId)> {
        let peers = self.peers();
        let reverted = peers.iter().filter(|(_, ack)| ack.is_reverted);
        reverted
            .filter_map(|(peer, ack)| Some((*peer, ack.vote, ack.last?)))
            .collect()
    }

    /// Whether a peer that reports `missing` as absent had acknowledged it.
    pub(super) fn is_lost(&self, group: GroupId, peer: NodeId, vote: &Vote, missing: &LogId) -> bool {
        let mut peers = self.peers();
        let Some(ack) = peers.get_mut(&peer).filter(|ack| ack.vote == *vote) else {
            return false;
        };
        if ack.last.is_none_or(|last| last.index < missing.index) {
            return false;
        }
        if !ack.is_reverted {
            ack.is_reverted = true;
            tracing::error!(
                %group,
                node = %peer,
                "a node has lost entries that it had acknowledged; this leader stops replicating to it; \
                 replace it"
            );
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_late_response_from_a_removed_replica_does_not_count_for_its_successor() {
        let peer = NodeId(2);
        let vote = Vote::new_committed(1, 1);
        let last = LogId::new(vote.leader_id, 7);
        let tracker = AckTracker::default();
        let before_the_removal = Instant::now();
        tokio::time::advance(Duration::from_millis(1)).await;
        tracker.forget(peer);
        tracker.note(peer, &vote, Some(last), before_the_removal);
        assert!(!tracker.is_lost(GroupId(1), peer, &vote, &last));
        tracker.note(peer, &vote, Some(last), Instant::now());
        assert!(tracker.is_lost(GroupId(1), peer, &vote, &last));
    }
}
