//! Converts openraft's metrics into the leadership state that upper layers watch.

use eunoe_types::{GroupId, NodeId};
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;

use super::{Leadership, Members};
use crate::state::machine::GroupRaft;
use crate::types::{LogId, StoredMembership, TypeConfig, Vote};
use crate::watch;

/// The failure of a group. This node is faulted and must shut down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupFailure {
    /// The group.
    pub group: GroupId,
    /// openraft's description of the failure.
    pub what: String,
}

/// Follows openraft's metrics until the group stops. Returns the failure, if there was one.
pub(crate) async fn watch_leadership(
    group: GroupId,
    raft: GroupRaft,
    tx: watch::Sender<Leadership>,
) -> Option<GroupFailure> {
    let mut metrics = raft.server_metrics();
    let mut last_source = None;
    loop {
        // Keep the borrow in its own statement: openraft's core blocks while it is held.
        let changed = changed_leadership(&metrics.borrow_watched(), &mut last_source);
        if let Some(now) = changed {
            tx.send_if_modified(|old| {
                let changed = *old != now;
                *old = now;
                changed
            });
        }
        if metrics.changed().await.is_err() {
            break;
        }
    }
    failure(group, &raft)
}

fn failure(group: GroupId, raft: &GroupRaft) -> Option<GroupFailure> {
    let state = raft.metrics().borrow_watched().running_state.clone();
    match state {
        Ok(()) | Err(openraft::errors::Fatal::Stopped) => None,
        Err(fatal) => Some(GroupFailure {
            group,
            what: fatal.to_string(),
        }),
    }
}

/// What a [`Leadership`] is derived from.
#[derive(PartialEq)]
struct Source {
    vote: Vote,
    state: ServerState,
    leader: Option<u64>,
    membership: Option<LogId>,
}

/// Returns the leadership unless it is the same as last time. A follower's metrics change with every message from
/// the leader, and copying the members each time would be wasteful.
fn changed_leadership(
    metrics: &RaftServerMetrics<TypeConfig>,
    last: &mut Option<Source>,
) -> Option<Leadership> {
    let source = Some(Source {
        vote: metrics.vote,
        state: metrics.state,
        leader: metrics.current_leader,
        membership: *metrics.membership_config.log_id(),
    });
    let before = std::mem::replace(last, source);
    (before != *last).then(|| leadership(metrics))
}

fn leadership(metrics: &RaftServerMetrics<TypeConfig>) -> Leadership {
    Leadership {
        term: metrics.vote.leader_id.term,
        leader: metrics.current_leader.map(NodeId),
        is_leader: metrics.state.is_leader(),
        members: members(&metrics.membership_config),
    }
}

pub(super) fn members(stored: &StoredMembership) -> Members {
    Members {
        index: stored.log_id().as_ref().map(|id| id.index),
        voters: stored.voter_ids().map(NodeId).collect(),
        joint: joint(stored),
        nodes: stored
            .nodes()
            .map(|(id, node)| (NodeId(*id), node.clone()))
            .collect(),
    }
}

/// Returns the old and new voter sets during a membership change, and nothing otherwise.
fn joint(stored: &StoredMembership) -> Vec<Vec<NodeId>> {
    let configs = stored.membership().get_joint_config();
    if configs.len() < 2 {
        return Vec::new();
    }
    let voters = |config: &std::collections::BTreeSet<u64>| config.iter().copied().map(NodeId).collect();
    configs.iter().map(voters).collect()
}
