//! Chooses the group to split.

use eunoe_core::control::{GroupReplicas, NodeSet, ReplicaCommand, ReplicaTable};
use eunoe_proto::cluster as proto;
use eunoe_types::GroupId;

use super::nodes::Candidates;

/// A larger group is split, so that a move or a repair copies no more than this at a time.
const GROUP_BYTES_MAX: u64 = 64 << 30;

/// Whether more groups would spread the data over more nodes.
pub(crate) fn has_too_few_groups(table: &ReplicaTable) -> bool {
    let nodes: usize = table.sets.iter().map(NodeSet::len).sum();
    nodes > table.settings.replicas.into() && table.groups.len() < nodes
}

/// Returns the split of a group that has been halved least often, unless none of those can split now.
pub(crate) fn of_widest(table: &ReplicaTable, nodes: &Candidates) -> Option<ReplicaCommand> {
    let shards = table.shards();
    let least = table.by_id().map(|(id, _)| shards.depth(id)).min()?;
    let mut widest = table.by_id().filter(|(id, _)| shards.depth(*id) == least);
    widest.find_map(|(id, _)| split(table, nodes, id))
}

/// Returns the split of a group that is too large.
pub(super) fn of_oversized(
    table: &ReplicaTable,
    nodes: &Candidates,
    described: &[proto::Group],
) -> Option<ReplicaCommand> {
    let is_oversized = |group: &&proto::Group| {
        // The size of a group that is being trimmed includes the other half.
        group.state_bytes > GROUP_BYTES_MAX && group.phase() == proto::GroupPhase::Unspecified
    };
    let mut oversized = described.iter().filter(is_oversized);
    oversized.find_map(|group| split(table, nodes, GroupId(group.id)))
}

/// A split needs a majority of the group's nodes, and space on them to rewrite both halves.
fn split(table: &ReplicaTable, nodes: &Candidates, group: GroupId) -> Option<ReplicaCommand> {
    let GroupReplicas {
        replicas, version, ..
    } = table.group(group)?;
    let responding = Vec::from_iter(
        replicas
            .iter()
            .filter_map(|id| nodes.0.get(id))
            .filter(|it| it.responds),
    );
    let is_possible = 2 * responding.len() > replicas.len() && responding.iter().all(|it| it.has_space);
    (is_possible && table.may_split(group)).then_some(ReplicaCommand::Split {
        group,
        version: *version,
    })
}
