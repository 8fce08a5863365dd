//! Stops a node whose leader contradicts what it has applied. Only a majority that was rolled back elects such a
//! leader, and this node may have the last copy of what they lost. openraft assumes that this cannot happen.

use eunoe_types::{GroupId, LogPosition};
use openraft::raft::AppendEntriesRequest;

use super::RaftNode;
use crate::group::GroupFailure;
use crate::state::machine::GroupRaft;
use crate::types::{TypeConfig, position};
use crate::{GroupHandle, ServeError, watch};

/// Checks the appends of one group.
pub(super) struct ForkCheck {
    group: GroupId,
    raft: GroupRaft,
    applied: watch::Receiver<Option<LogPosition>>,
    failure: watch::Sender<Option<GroupFailure>>,
}

impl ForkCheck {
    pub(super) fn new(node: &RaftNode, handle: &GroupHandle) -> Self {
        Self {
            group: handle.id(),
            raft: handle.inner.raft.clone(),
            applied: handle.watch_applied(),
            failure: node.inner.failure.clone(),
        }
    }

    /// Fails the node instead of letting the request change its log.
    pub(super) async fn check(&self, request: &AppendEntriesRequest<TypeConfig>) -> Result<(), ServeError> {
        let Some(applied) = *self.applied.borrow() else {
            return Ok(());
        };
        let is_consistent = {
            let entries = request.entries.iter().map(|entry| &entry.log_id);
            request
                .prev_log_id
                .iter()
                .chain(entries)
                .all(|id| fit_one_log(position(id), applied))
        };
        if is_consistent {
            return Ok(());
        }
        // A deposed leader may lack a committed entry, and openraft rejects it.
        let own = self.raft.with_raft_state(|state| *state.vote_ref()).await;
        if request.vote.leader_id < own.map_err(|_| ServeError::Stopped)?.leader_id {
            return Ok(());
        }
        let (group, leader) = (self.group, request.vote.leader_id.node_id);
        let what = format!(
            "node {leader} leads group {group} without entries that were committed, so other nodes were rolled back; \
             keep this node's disk, which has those entries, and see \"A rolled-back cluster\" in the manual"
        );
        self.failure.send_replace(Some(GroupFailure { group, what }));
        Err(ServeError::Stopped)
    }
}

/// Terms never fall within a log.
fn fit_one_log(one: LogPosition, other: LogPosition) -> bool {
    one.term == other.term || one.term.cmp(&other.term) == one.index.cmp(&other.index)
}
