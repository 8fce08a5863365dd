//! Stops a node whose leader contradicts its committed log. That follows only from a rolled-back majority, and this
//! node may have the last copy of what they lost. openraft assumes that it cannot happen.

use eunoe_types::GroupId;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::AppendEntriesRequest;

use super::RaftNode;
use crate::group::GroupFailure;
use crate::state::machine::GroupRaft;
use crate::types::{LogId, TypeConfig};
use crate::{GroupHandle, ServeError, watch};

/// Checks the appends of one group.
pub(super) struct ForkCheck {
    group: GroupId,
    raft: GroupRaft,
    failure: watch::Sender<Option<GroupFailure>>,
}

impl ForkCheck {
    pub(super) fn new(node: &RaftNode, handle: &GroupHandle) -> Self {
        Self {
            group: handle.id(),
            raft: handle.inner.raft.clone(),
            failure: node.inner.failure.clone(),
        }
    }

    /// Fails the node instead of letting the request change its log.
    pub(super) async fn check(&self, request: &AppendEntriesRequest<TypeConfig>) -> Result<(), ServeError> {
        let fits = |committed: LogId| {
            let entries = request.entries.iter().map(|entry| &entry.log_id);
            request
                .prev_log_id
                .iter()
                .chain(entries)
                .all(|id| fit_one_log(id, &committed))
        };
        let published = self.raft.metrics().borrow_watched().local_committed;
        if published.is_some_and(fits) {
            return Ok(());
        }
        // The metrics are empty just after a start.
        let own = self
            .raft
            .with_raft_state(|state| (*state.vote_ref(), state.local_committed().copied()));
        let (vote, committed) = own.await.map_err(|_| ServeError::Stopped)?;
        // A deposed leader may lack a committed entry, and openraft rejects it.
        if committed.is_none_or(fits) || request.vote.leader_id < vote.leader_id {
            return Ok(());
        }
        let group = self.group;
        let leader = request.vote.leader_id.node_id;
        let what = format!(
            "node {leader} leads group {group} without entries that this node has committed, so one of the two \
             follows a history that was rolled back; keep all disks, and see \"A rolled-back cluster\" in the manual"
        );
        self.failure.send_replace(Some(GroupFailure { group, what }));
        Err(ServeError::Stopped)
    }
}

/// A leader's id, which is its term and then its node, never falls within a log.
fn fit_one_log(one: &LogId, other: &LogId) -> bool {
    one.leader_id == other.leader_id || one.leader_id.cmp(&other.leader_id) == one.index.cmp(&other.index)
}
