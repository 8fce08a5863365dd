//! A pure function from the table and the nodes to the next change. Each change strictly lowers a cost, so the
//! changes stop.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use eunoe_core::ShardMap;
use eunoe_core::control::{GroupPhase, GroupReplicas, NodeSet, ReplicaTable, ReplicaTarget};
use eunoe_types::{GroupId, NodeId};

use super::nodes::{Candidates, Status};
use super::sets;

/// A change of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Arrange(Vec<NodeSet>),
    Place(GroupId, ReplicaTarget),
}

/// What needs a repair in a group's nodes, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Damage {
    leaving: usize,
    /// The replicas that it lacks on nodes that stay.
    missing: usize,
    surplus: usize,
}

/// How bad a group's nodes are, the worst aspect first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Cost {
    damage: Damage,
    /// The pairs of replicas that share a failure domain.
    doubled: usize,
    spans_sets: bool,
    /// The weight of other groups on them.
    load: usize,
}

struct Planner<'a> {
    table: &'a ReplicaTable,
    nodes: &'a Candidates,
    replicas: usize,
    repairs_only: bool,
    shards: ShardMap,
    /// The weight of the groups that each node will have once the moves end.
    loads: BTreeMap<NodeId, usize>,
    /// The nodes that send or receive a copy.
    busy: NodeSet,
}

/// Returns the next change. While `is_paused`, only repairs move replicas.
pub(crate) fn next_change(table: &ReplicaTable, nodes: &Candidates, is_paused: bool) -> Option<Change> {
    let replicas = usize::from(table.settings.replicas);
    let is_in_set = |node| table.sets.iter().any(|set| set.contains(&node));
    let members = nodes.filter(|node| nodes.accepts(node) || (nodes.stays(node) && is_in_set(node)));
    let sets = sets::arrange(&table.sets, &members, nodes, replicas);
    if sets != table.sets {
        return Some(Change::Arrange(sets));
    }
    // A move that waits for an unreachable node must not delay the others.
    let copies = |group: &&GroupReplicas| {
        !group.joining.is_empty()
            && nodes.majority_responds(&group.replicas)
            && group.target().iter().all(|node| nodes.responds(*node))
    };
    let shards = table.shards();
    let mut loads = BTreeMap::new();
    for (id, group) in table.by_id() {
        group
            .target()
            .into_iter()
            .for_each(|node| *loads.entry(node).or_default() += weight(&shards, id));
    }
    let planner = Planner {
        table,
        nodes,
        replicas,
        repairs_only: is_paused || table.settings.is_manual,
        shards,
        loads,
        busy: table
            .groups
            .iter()
            .filter(copies)
            .flat_map(GroupReplicas::holders)
            .collect(),
    };
    let (group, target) = planner
        .next_load()
        .or_else(|| planner.next_move())
        .or_else(|| planner.next_leader())?;
    Some(Change::Place(group, target))
}

/// Makes the changes in `table` as if each took no time, until there are no more. Returns their number.
pub(crate) fn settle(table: &mut ReplicaTable, nodes: &Candidates) -> usize {
    let mut changes = 0;
    while let Some(change) = next_change(table, nodes, false) {
        changes += 1;
        match change {
            Change::Arrange(sets) => table.sets = sets,
            Change::Place(id, target) => table.group_mut(id).into_iter().for_each(|group| {
                group.place(&target);
                group.finish_move();
                group.deleting.clear();
            }),
        }
    }
    changes
}

/// Conversations are spread evenly over the shards. The first groups count the same, although some have one more.
fn weight(shards: &ShardMap, id: GroupId) -> usize {
    256 >> shards.depth(id)
}

fn count(nodes: impl Iterator<Item = NodeId>) -> BTreeMap<NodeId, usize> {
    let mut counts = BTreeMap::new();
    nodes.for_each(|node| *counts.entry(node).or_default() += 1);
    counts
}

impl Planner<'_> {
    /// Returns the nodes for a group that no node is loading from a backup.
    fn next_load(&self) -> Option<(GroupId, ReplicaTarget)> {
        let is_restoring = self.table.source.as_ref().is_some_and(|source| source.is_started);
        self.table.by_id().find_map(|(id, group)| {
            let has_backup = match group.is_recovering() {
                true => group.recovery.source.backup.is_some(),
                false => is_restoring,
            };
            if group.phase != GroupPhase::Unloaded
                || !has_backup
                || group.replicas.iter().any(|node| self.nodes.stays(*node))
            {
                return None;
            }
            let blank = GroupReplicas {
                deleting: group.deleting.clone(),
                ..GroupReplicas::default()
            };
            Some((id, self.with_leader(&blank, self.best_nodes(&blank, 0)?.1)?))
        })
    }

    /// The groups whose nodes can change.
    fn movable(&self) -> impl Iterator<Item = (GroupId, &GroupReplicas)> {
        let groups = self.table.by_id();
        groups.filter(|(_, group)| matches!(group.phase, GroupPhase::Running | GroupPhase::Trimming))
    }

    /// Whether a group has a quorum with which to change its members.
    fn has_quorum(&self, group: &GroupReplicas) -> bool {
        // During a move, its voters are anywhere between the two.
        self.nodes.majority_responds(&group.replicas) || self.nodes.majority_responds(&group.target())
    }

    /// Returns the move that repairs the worst damage, or else the cheapest one that helps most.
    fn next_move(&self) -> Option<(GroupId, ReplicaTarget)> {
        let moves = self
            .movable()
            .filter(|(_, group)| self.has_quorum(group))
            .filter_map(|(id, group)| {
                let weight = weight(&self.shards, id);
                let current = group.target();
                let (after, nodes) = self.best_nodes(group, weight)?;
                let before = self.cost(&current, &current, weight);
                let added = &nodes - &current;
                let is_quiet = !group.is_moving()
                    && group.phase == GroupPhase::Running
                    && !group.deleting.iter().any(|node| self.nodes.responds(*node))
                    && current.iter().all(|node| self.nodes.responds(*node));
                let helps =
                    after.damage < before.damage || (after < before && is_quiet && !self.repairs_only);
                let is_free = added.is_empty() || self.busy.is_disjoint(&(&nodes | &current));
                let rank = (
                    Reverse(before.damage),
                    Reverse(before.doubled),
                    added.len(),
                    Reverse(before.load.saturating_sub(after.load)),
                );
                (helps && is_free).then(|| Some((rank, id, self.with_leader(group, nodes)?)))?
            });
        moves
            .min_by_key(|(rank, ..)| *rank)
            .map(|(_, id, target)| (id, target))
    }

    /// `None` if too few nodes can take the group.
    fn best_nodes(&self, group: &GroupReplicas, weight: usize) -> Option<(Cost, NodeSet)> {
        let current = group.target();
        let all = self
            .nodes
            .filter(|node| self.nodes.status(node) != Status::Leaves);
        let sets = self.table.sets.iter().filter(|_| !self.table.settings.is_manual);
        let choices = sets
            .map(|set| self.choose(group, weight, set, false))
            .chain([self.choose(group, weight, &all, true)]);
        // It shrinks only if the cluster does.
        let choices = choices.filter(|nodes| nodes.len() >= self.replicas.min(all.len()).min(current.len()));
        choices
            .map(|nodes| (self.cost(&nodes, &current, weight), nodes))
            .min_by_key(|(cost, nodes)| (*cost, nodes.difference(&current).count()))
    }

    /// Chooses a group's nodes from `pool`. If they are too few, it keeps current ones from outside it.
    fn choose(&self, group: &GroupReplicas, weight: usize, pool: &NodeSet, keeps_current: bool) -> NodeSet {
        let current = group.target();
        let nodes = self.nodes;
        let mut chosen = NodeSet::new();
        let is_wanted = |node: NodeId| pool.contains(&node) && nodes.stays(node);
        let mut rest = nodes.filter(|node| match current.contains(&node) {
            true => nodes.status(node) != Status::Leaves,
            false => is_wanted(node) && nodes.accepts(node) && !group.deleting.contains(&node),
        });
        while chosen.len() < self.replicas {
            let rank = |node: &NodeId| {
                let doubled = chosen
                    .iter()
                    .filter(|it| nodes.domain(**it) == nodes.domain(*node))
                    .count();
                let is_new = !current.contains(node);
                let load = self.load(*node, &current, weight);
                (
                    !is_wanted(*node),
                    !nodes.stays(*node),
                    keeps_current && is_new,
                    doubled,
                    load,
                    is_new,
                )
            };
            let Some(best) = rest.iter().copied().min_by_key(rank) else {
                break;
            };
            rest.remove(&best);
            chosen.insert(best);
        }
        chosen
    }

    /// Returns a node's load without the group that is on the `current` nodes.
    fn load(&self, node: NodeId, current: &NodeSet, weight: usize) -> usize {
        self.loads.get(&node).copied().unwrap_or_default() - weight * usize::from(current.contains(&node))
    }

    fn cost(&self, nodes: &NodeSet, current: &NodeSet, weight: usize) -> Cost {
        let with = |status| {
            nodes
                .iter()
                .filter(|node| self.nodes.status(**node) == status)
                .count()
        };
        let earlier_in_domain = |node: &NodeId| {
            nodes
                .range(..node)
                .filter(|it| self.nodes.domain(**it) == self.nodes.domain(*node))
                .count()
        };
        Cost {
            damage: Damage {
                leaving: with(Status::Leaves),
                missing: self.replicas.saturating_sub(with(Status::Stays)),
                surplus: nodes.len().saturating_sub(self.replicas),
            },
            doubled: nodes.iter().map(earlier_in_domain).sum(),
            spans_sets: !self.table.sets.iter().any(|set| nodes.is_subset(set)),
            load: nodes.iter().map(|node| self.load(*node, current, weight)).sum(),
        }
    }

    /// Returns the next change of a preferred leader.
    fn next_leader(&self) -> Option<(GroupId, ReplicaTarget)> {
        let mut quiet = self.movable().filter(|(_, group)| !group.is_moving());
        quiet.find_map(|(id, group)| {
            Some((
                id,
                self.with_leader(group, group.target())
                    .filter(|target| target.leader != group.leader)?,
            ))
        })
    }

    /// Chooses the node that leads the fewest other groups. If all nodes store every group, one leads them all,
    /// because only the groups of one leader share a round.
    fn with_leader(&self, group: &GroupReplicas, nodes: NodeSet) -> Option<ReplicaTarget> {
        let spreads = self.table.sets.iter().map(NodeSet::len).sum::<usize>() > self.replicas;
        let leads = count(self.table.groups.iter().map(|group| group.leader));
        let rank = |node: &NodeId| {
            let is_new = *node != group.leader;
            let others = leads.get(node).copied().unwrap_or_default() - usize::from(!is_new);
            (
                !self.nodes.stays(*node),
                is_new && !self.nodes.responds(*node),
                spreads.then_some((others, is_new)),
            )
        };
        let leader = nodes.iter().copied().min_by_key(rank)?;
        Some(ReplicaTarget { nodes, leader })
    }
}
