//! Raft groups as they are reported to operators.

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::Groups;
use eunoe_core::control::{GroupPhase, GroupReplicas, NodeSet};
use eunoe_proto::cluster as proto;
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, GroupId, LogPosition, NodeId};
use futures::future::join_all;

fn ids<'a>(nodes: impl IntoIterator<Item = &'a NodeId>) -> Vec<u64> {
    nodes.into_iter().map(|node| node.0).collect()
}

fn kind(id: GroupId) -> String {
    if id.is_control() { "control" } else { "data" }.into()
}

/// Describes a group as this node's replica sees it.
pub fn describe(shared: &NodeContext, handle: &GroupHandle) -> Result<proto::Group, Fault> {
    let status = handle.status();
    let members = &status.leadership.members;
    let index = |position: Option<LogPosition>| position.map_or(0, |at| at.index);
    Ok(proto::Group {
        id: handle.id().0,
        kind: kind(handle.id()),
        leader: shared.leader_of(handle).map(|leader| leader.0),
        voters: ids(&members.voters),
        joint: members
            .joint
            .iter()
            .map(|side| proto::Voters { node_ids: ids(side) })
            .collect(),
        learners: members.learners().map(|learner| learner.0).collect(),
        membership_index: members.index.unwrap_or_default(),
        term: status.leadership.term,
        last_log: status.last_log.unwrap_or_default(),
        applied: index(status.applied),
        snapshot: index(status.snapshot),
        purged: index(status.purged),
        log_bytes: status.live_log_bytes,
        state_bytes: handle.state_bytes()?,
        replicas: ids(members.nodes.keys()),
        reported_by: handle.node_id().0,
        ..proto::Group::default()
    })
}

/// Describes all groups: as this node sees them, or else as their leader or another replica does. Only the nodes
/// that `is_reachable` are asked, or reported as leaders. An unreachable one remains the known leader for an
/// election timeout.
pub async fn all(
    shared: &NodeContext,
    groups: &Groups,
    is_reachable: impl Fn(NodeId) -> bool,
) -> Result<Vec<proto::Group>, Fault> {
    let local = groups.local().into_iter().map(|handle| describe(shared, &handle));
    let own = shared.config.node_id;
    let mut all = local.collect::<Result<Vec<_>, _>>()?;
    if let Some(table) = groups.table() {
        let others = table.groups.iter().filter(|nodes| !nodes.is_settled_on(own));
        let asked: NodeSet = others
            .flat_map(|nodes| nodes.holders())
            .filter(|node| *node != own && is_reachable(*node))
            .collect();
        let answers = join_all(asked.into_iter().map(|node| shared.peers.describe_replicas(node))).await;
        let mut views = all.split_off(1);
        views.extend(answers.into_iter().flatten().flat_map(|answer| answer.groups));
        all.extend(table.by_id().map(|(id, nodes)| placed(id, nodes, &views, own)));
    }
    hide_unreachable_leaders(&mut all, is_reachable);
    Ok(all)
}

/// Combines a group's row of the table with the best description of it among `views`.
fn placed(id: GroupId, nodes: &GroupReplicas, views: &[proto::Group], own: NodeId) -> proto::Group {
    let best = views.iter().filter(|view| view.id == id.0).max_by_key(|view| {
        let is_own = view.reported_by == own.0 && nodes.is_settled_on(own);
        let is_leader = view.leader == Some(view.reported_by);
        (is_own, view.term, is_leader, view.applied)
    });
    proto::Group {
        id: id.0,
        kind: kind(id),
        replicas: ids(&nodes.replicas),
        joining: ids(&nodes.joining),
        leaving: ids(&nodes.leaving),
        deleting: ids(&nodes.deleting),
        preferred_leader: Some(nodes.leader.0),
        recovering: nodes.is_recovering(),
        phase: match nodes.phase {
            GroupPhase::Running => proto::GroupPhase::Unspecified,
            GroupPhase::Splitting => proto::GroupPhase::Splitting,
            GroupPhase::Trimming => proto::GroupPhase::Trimming,
            GroupPhase::Unloaded => proto::GroupPhase::Unloaded,
        }
        .into(),
        ..best.cloned().unwrap_or_default()
    }
}

fn hide_unreachable_leaders(groups: &mut [proto::Group], is_reachable: impl Fn(NodeId) -> bool) {
    for group in groups {
        group.leader = group.leader.filter(|leader| is_reachable(NodeId(*leader)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn view(reported_by: u64, term: u64, leader: Option<u64>) -> proto::Group {
        proto::Group {
            id: 1,
            reported_by,
            term,
            leader,
            ..proto::Group::default()
        }
    }

    #[test]
    fn unreachable_node_is_not_reported_as_leader() {
        let mut groups = [Some(1), Some(2), None].map(|leader| view(1, 1, leader));
        hide_unreachable_leaders(&mut groups, |node| node == NodeId(1));
        assert_eq!(groups.map(|group| group.leader), [Some(1), None, None]);
    }

    #[test]
    fn own_replica_describes_a_group_or_else_the_newest_leader() {
        let nodes = GroupReplicas {
            replicas: (1..=4).map(NodeId).collect(),
            leaving: [NodeId(4)].into(),
            ..GroupReplicas::default()
        };
        let views = [
            view(1, 5, Some(1)),
            view(2, 6, Some(2)),
            view(3, 6, Some(2)),
            view(4, 5, Some(1)),
        ];
        let reporter = |own| placed(GroupId(1), &nodes, &views, NodeId(own)).reported_by;
        assert_eq!([1, 3, 4, 9].map(reporter), [1, 3, 2, 2]);
        let undescribed = placed(GroupId(2), &nodes, &views, NodeId(9));
        assert_eq!(
            (undescribed.leader, undescribed.replicas),
            (None, vec![1, 2, 3, 4])
        );
    }
}
