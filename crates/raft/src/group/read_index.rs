//! A leader's candidate read position, and the quorum needed to confirm it (ADR 0015).
//!
//! ReadIndex (Ongaro's dissertation, §6.4) needs a majority in which each voter knew of no newer leader at
//! some time after the read started. The leader counts itself by reading its own state. No clock is involved.

use std::sync::Arc;

use eunoe_types::NodeId;
use openraft::async_runtime::watch::WatchReceiver as _;

use super::RoundError;
use crate::Node;
use crate::state::machine::GroupRaft;
use crate::types::{LogId, StoredMembership, Vote};

/// Returns this node's current vote, or `None` if it is stopped. The vote in the metrics may be stale.
pub(crate) async fn current_vote(raft: &GroupRaft) -> Option<Vote> {
    raft.with_raft_state(|state| *state.vote_ref()).await.ok()
}

/// A leader's vote, commit position and membership at one instant.
pub(super) struct ReadIndexCandidate {
    pub(super) vote: Vote,
    pub(super) committed: LogId,
    members: Arc<StoredMembership>,
}

impl ReadIndexCandidate {
    /// Captures this node's current candidate, if it is the leader.
    pub(super) async fn of(raft: &GroupRaft) -> Result<Self, RoundError> {
        // Read everything in one step in openraft's core: the metrics may lag behind a vote that it has
        // granted.
        let captured = raft.with_raft_state(|state| {
            let committed = state
                .local_committed()
                .filter(|_| state.server_state.is_leader())?;
            let members = Arc::clone(state.membership_state.effective());
            Self::new(*state.vote_ref(), *committed, members)
        });
        let candidate = captured.await.map_err(|_| RoundError::Stopped)?;
        candidate.ok_or(RoundError::NoLeader)
    }

    /// Returns `None` until the leader has committed an entry of its own, because until then it does not know
    /// how far its predecessors committed.
    pub(super) fn new(vote: Vote, committed: LogId, members: Arc<StoredMembership>) -> Option<Self> {
        (committed.leader_id == vote.leader_id).then_some(Self {
            vote,
            committed,
            members,
        })
    }

    /// Whether these followers and the leader form a majority. During a membership change, both the old and
    /// the new voters need one.
    pub(super) fn is_confirmed_by(&self, followers: &[NodeId]) -> bool {
        let agrees =
            |voter: &&u64| **voter == self.vote.leader_id.node_id || followers.contains(&NodeId(**voter));
        let mut configs = self.members.membership().get_joint_config().iter();
        configs.all(|voters| 2 * voters.iter().filter(agrees).count() > voters.len())
    }

    /// Waits until this node knows that it is not the leader with this vote any more.
    pub(super) async fn lapsed(&self, raft: &GroupRaft) {
        let mut metrics = raft.server_metrics();
        while metrics.borrow_watched().vote == self.vote && metrics.changed().await.is_ok() {}
    }

    /// Returns the voters other than the leader.
    pub(super) fn voters(&self) -> impl Iterator<Item = (NodeId, &Node)> {
        let others = self
            .members
            .voter_ids()
            .filter(|id| *id != self.vote.leader_id.node_id);
        others.filter_map(|id| Some((NodeId(id), self.members.get_node(&id)?)))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::types::Membership;

    /// Returns the candidate of node 1 in term 5, with these voters among five members.
    pub(crate) fn candidate(configs: &[&[u64]]) -> ReadIndexCandidate {
        let configs = configs.iter().map(|voters| voters.iter().copied().collect());
        let members = StoredMembership::new(None, Membership::new_with_defaults(configs.collect(), 1..=5));
        let vote = Vote::new_committed(5, 1);
        ReadIndexCandidate::new(vote, LogId::new(vote.leader_id, 20), Arc::new(members)).unwrap()
    }

    #[test]
    fn confirmation_requires_a_majority_of_voters() {
        let confirms = |configs: &[&[u64]], follower| candidate(configs).is_confirmed_by(&[NodeId(follower)]);
        assert!(confirms(&[&[1, 2, 3]], 2));
        assert!(confirms(&[&[1, 2, 3], &[1, 2, 4]], 2));
        assert!(!confirms(&[&[1, 2, 3]], 1), "the leader counts once");
        assert!(!confirms(&[&[1, 2, 3]], 4), "a learner");
        assert!(!confirms(&[&[2, 3, 4]], 2), "a leader that does not vote");
        assert!(!confirms(&[&[1, 2, 3, 4]], 2));
        assert!(
            !confirms(&[&[1, 2, 3], &[1, 3, 4]], 2),
            "only one configuration of a joint membership"
        );
    }

    #[test]
    fn a_new_leader_has_no_candidate() {
        let before = candidate(&[&[1, 2, 3]]);
        assert!(
            ReadIndexCandidate::new(Vote::new_committed(6, 1), before.committed, before.members).is_none()
        );
    }
}
