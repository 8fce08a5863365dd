//! Raft groups as they are reported to operators.

use eunoe_core::control::NodeSet;
use eunoe_proto::cluster as proto;
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, GroupId, LogPosition, NodeId};
use futures::future::join_all;

use crate::context::NodeContext;
use crate::groups::Groups;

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
    let (own, mut all) = (shared.config.node_id, local.collect::<Result<Vec<_>, _>>()?);
    if let Some(table) = groups.table() {
        let others = table.groups.iter().filter(|nodes| !nodes.is_settled_on(own));
        let asked: NodeSet = others
            .flat_map(|nodes| nodes.holders())
            .filter(|node| *node != own && is_reachable(*node))
            .collect();
        let answers = join_all(asked.into_iter().map(|node| shared.peers.describe_replicas(node))).await;
        let mut views = all.split_off(1);
        views.extend(answers.into_iter().flatten().flat_map(|answer| answer.groups));
        for (id, nodes) in table.by_id() {
            let best = views.iter().filter(|view| view.id == id.0).max_by_key(|view| {
                let is_own = view.reported_by == own.0 && nodes.is_settled_on(own);
                (
                    is_own,
                    view.term,
                    view.leader == Some(view.reported_by),
                    view.applied,
                )
            });
            all.push(proto::Group {
                id: id.0,
                kind: kind(id),
                replicas: ids(&nodes.replicas),
                joining: ids(&nodes.joining),
                leaving: ids(&nodes.leaving),
                deleting: ids(&nodes.deleting),
                preferred_leader: Some(nodes.leader.0),
                ..best.cloned().unwrap_or_default()
            });
        }
    }
    for group in &mut all {
        group.leader = group.leader.filter(|leader| is_reachable(NodeId(*leader)));
    }
    Ok(all)
}
