//! Raft groups as reported to operators.

use eunoe_node::context::NodeContext;
use eunoe_proto::cluster as proto;
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, LogPosition, NodeId};

/// Describes a group as this node sees it. `nodes` holds the results of a fresh probe.
pub(super) fn group(
    shared: &NodeContext,
    handle: &GroupHandle,
    nodes: &[proto::Node],
) -> Result<proto::Group, Fault> {
    let status = handle.status();
    let members = &status.leadership.members;
    let index = |position: Option<LogPosition>| position.map_or(0, |at| at.index);
    Ok(proto::Group {
        id: handle.id().0,
        kind: if handle.id().is_control() {
            "control"
        } else {
            "data"
        }
        .into(),
        leader: leader(shared.leader_of(handle), nodes),
        voters: members.voters.iter().map(|voter| voter.0).collect(),
        joint: members.joint.iter().map(|side| voters(side)).collect(),
        learners: members.learners().map(|learner| learner.0).collect(),
        term: status.leadership.term,
        last_log: status.last_log.unwrap_or_default(),
        applied: index(status.applied),
        snapshot: index(status.snapshot),
        purged: index(status.purged),
        log_bytes: status.live_log_bytes,
        state_bytes: handle.state_bytes()?,
    })
}

/// Returns the leader unless it is unreachable. An unreachable node remains the known leader for an
/// election timeout.
fn leader(last_known: Option<NodeId>, nodes: &[proto::Node]) -> Option<u64> {
    let is_unreachable = |id: u64| nodes.iter().any(|node| node.id == id && !node.reachable);
    last_known
        .map(|leader| leader.0)
        .filter(|leader| !is_unreachable(*leader))
}

fn voters(side: &[NodeId]) -> proto::Voters {
    proto::Voters {
        node_ids: side.iter().map(|voter| voter.0).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreachable_node_is_not_reported_as_leader() {
        let node = |(id, reachable)| proto::Node {
            id,
            reachable,
            ..Default::default()
        };
        let nodes: Vec<_> = [(1, true), (2, false)].into_iter().map(node).collect();
        assert_eq!(leader(Some(NodeId(1)), &nodes), Some(1));
        assert_eq!(leader(Some(NodeId(2)), &nodes), None);
        assert_eq!(leader(None, &nodes), None);
        // Before bootstrap there are no node rows.
        assert_eq!(leader(Some(NodeId(2)), &[]), Some(2));
    }
}
