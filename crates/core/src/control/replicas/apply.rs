//! Changes the replica table.

use eunoe_types::limits::VOTERS_MAX;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, GroupId, NodeId};

use super::apply_recovery;
use super::command::{ReplicaCommand, ReplicaReport};
use super::table::{
    GroupPhase, GroupReplicas, NodeSet, ReplicaSettings, ReplicaTable, ReplicaTarget, RestoreSource,
    replica_table,
};
use crate::control::erasure::apply::purge;
use crate::control::membership::recovery::storing_nodes;
use crate::control::query::genesis;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::suspension::suspended;
use crate::{Capability, ShardMap, Txn};

/// The nodes that a command may name.
struct Nodes {
    /// The admitted nodes without the recovery holders.
    storing: NodeSet,
    suspended: Vec<NodeId>,
}

pub(crate) fn apply(txn: &mut Txn<'_>, command: &ReplicaCommand) -> Result<Answer, Fault> {
    let (Some(genesis), true) = (genesis(txn)?, Capability::ReplicaTable.is_enabled(txn)?) else {
        return Ok(Err(Rejection::WrongVersion));
    };
    let nodes = Nodes {
        storing: storing_nodes(txn)?.into_iter().collect(),
        suspended: suspended(txn)?,
    };
    let before = replica_table(txn)?;
    let after = match (command, &before) {
        (
            ReplicaCommand::Create {
                settings,
                sets,
                targets,
            },
            None,
        ) => match targets.len() == genesis.data_groups as usize {
            true => create(&nodes, *settings, sets, targets),
            false => Err(Rejection::BadReplicas),
        },
        (
            ReplicaCommand::Restore {
                node,
                parents,
                source,
            },
            None,
        ) => {
            let shards = ShardMap::after(genesis.data_groups, parents.iter().copied());
            let shards = shards.filter(|_| nodes.storing.contains(node));
            shards
                .map(|shards| restored(*node, &shards, source.clone()))
                .ok_or(Rejection::BadReplicas)
        }
        (_, None) => Err(Rejection::ReplicasChanged),
        (
            &ReplicaCommand::Recover {
                group,
                version,
                source,
            },
            Some(table),
        ) => apply_recovery::start(
            txn,
            genesis,
            table.clone(),
            group,
            version,
            source,
            &nodes.storing,
        )?,
        (ReplicaCommand::Unpurged(report, ids), Some(table)) => {
            return apply_recovery::reset_purged(txn, table, *report, ids);
        }
        (_, Some(table)) => change(&nodes, table.clone(), command),
    };
    match after {
        Ok(after) => commit(txn, command, &nodes, before.as_ref(), after),
        Err(rejection) => Ok(Err(rejection)),
    }
}

fn commit(
    txn: &mut Txn<'_>,
    command: &ReplicaCommand,
    nodes: &Nodes,
    before: Option<&ReplicaTable>,
    after: ReplicaTable,
) -> Result<Answer, Fault> {
    if matches!(command, ReplicaCommand::Drain(_, true))
        && Capability::CheckedDrains.is_enabled(txn)?
        && nodes.storing.difference(&after.drained).count() < after.settings.replicas.into()
    {
        return Ok(Err(Rejection::BadReplicas));
    }
    // Files may go to a node that has attested, or stay on one that has lost the group.
    let files = |table: &ReplicaTable| {
        Vec::from_iter(table.groups.iter().map(|it| (it.holders(), it.deleting.clone())))
    };
    if before.map(files) != Some(files(&after)) && !sabotage::is(Sabotage::MoveWithoutRound) {
        purge::start_round(txn)?;
    }
    store(txn, after);
    Ok(Ok(Reply::Done))
}

/// Stops waiting for a removed node to delete its copies. It stays a replica until its groups have removed it.
pub(crate) fn forget(txn: &mut Txn<'_>, node: NodeId) -> Result<(), Fault> {
    let Some(mut table) = replica_table(txn)? else {
        return Ok(());
    };
    table.drained.remove(&node);
    for group in &mut table.groups {
        group.version += u64::from(group.deleting.remove(&node));
    }
    store(txn, table);
    Ok(())
}

/// Removes the table, because a restored cluster has other nodes, and the groups of its backup set of data.
pub(crate) fn reset(txn: &mut Txn<'_>) -> Result<(), Fault> {
    if txn.contains(&ReplicaTable::key())? {
        txn.delete(ReplicaTable::key());
    }
    Ok(())
}

fn store(txn: &mut Txn<'_>, mut table: ReplicaTable) {
    table.version += 1;
    txn.put(ReplicaTable::key(), table.encode());
}

fn create(
    nodes: &Nodes,
    settings: ReplicaSettings,
    sets: &[NodeSet],
    targets: &[ReplicaTarget],
) -> Result<ReplicaTable, Rejection> {
    let group = |target| {
        let mut group = GroupReplicas {
            replicas: nodes.storing.clone(),
            ..GroupReplicas::default()
        };
        place(nodes, &mut group, target).map(|()| group)
    };
    Ok(ReplicaTable {
        version: 0,
        settings: checked(settings)?,
        drained: NodeSet::new(),
        sets: checked_sets(nodes, sets)?,
        groups: targets.iter().map(group).collect::<Result<_, _>>()?,
        source: None,
    })
}

fn restored(node: NodeId, shards: &ShardMap, source: Option<RestoreSource>) -> ReplicaTable {
    let (replicas, phase) = match source {
        Some(_) => (NodeSet::new(), GroupPhase::Unloaded),
        None => (NodeSet::from([node]), GroupPhase::Running),
    };
    let group = |id| GroupReplicas {
        replicas: replicas.clone(),
        leader: node,
        parent: shards.parent(GroupId(id)),
        phase,
        ..GroupReplicas::default()
    };
    ReplicaTable {
        groups: (1..=shards.count()).map(group).collect(),
        source,
        ..ReplicaTable::default()
    }
}

fn change(
    nodes: &Nodes,
    mut table: ReplicaTable,
    command: &ReplicaCommand,
) -> Result<ReplicaTable, Rejection> {
    match command {
        ReplicaCommand::Create { .. }
        | ReplicaCommand::Restore { .. }
        | ReplicaCommand::Recover { .. }
        | ReplicaCommand::Unpurged(..) => {
            return Err(Rejection::ReplicasChanged);
        }
        ReplicaCommand::Configure(settings) => {
            table.settings = checked(*settings)?;
            table
                .source
                .iter_mut()
                .for_each(|source| source.is_started = true);
        }
        ReplicaCommand::Drain(node, _) if !nodes.storing.contains(node) => return Err(Rejection::NoSuchNode),
        ReplicaCommand::Drain(node, true) => drop(table.drained.insert(*node)),
        ReplicaCommand::Drain(node, false) => drop(table.drained.remove(node)),
        ReplicaCommand::Arrange(sets) => table.sets = checked_sets(nodes, sets)?,
        ReplicaCommand::Place {
            group,
            version,
            target,
        } => place(nodes, next_version(&mut table, *group, *version)?, target)?,
        ReplicaCommand::Split { group, version } => {
            next_version(&mut table, *group, *version)?;
            table.split(*group).ok_or(Rejection::BadReplicas)?;
        }
        ReplicaCommand::PhaseEnded(report) => end_phase(&mut table, *report)?,
        ReplicaCommand::Moved(ReplicaReport { node, group, version }) => {
            let group = next_version(&mut table, *group, *version)?;
            if !group.target().contains(node) || group.phase == GroupPhase::Unloaded {
                return Err(Rejection::BadReplicas);
            }
            group.finish_move();
            group.deleting.retain(|node| nodes.storing.contains(node));
        }
        ReplicaCommand::Deleted(ReplicaReport { node, group, version }) => {
            if !next_version(&mut table, *group, *version)?.deleting.remove(node) {
                return Err(Rejection::BadReplicas);
            }
        }
    }
    Ok(table)
}

fn end_phase(table: &mut ReplicaTable, report: ReplicaReport) -> Result<(), Rejection> {
    let child = table.child_of(report.group);
    let group = next_version(table, report.group, report.version)?;
    if !group.is_holder(report.node) {
        return Err(Rejection::BadReplicas);
    }
    group.phase = match group.phase {
        GroupPhase::Splitting if child.is_some() => GroupPhase::Trimming,
        GroupPhase::Trimming => GroupPhase::Running,
        GroupPhase::Unloaded if group.replicas.contains(&report.node) => GroupPhase::Running,
        GroupPhase::Running | GroupPhase::Splitting | GroupPhase::Unloaded => {
            return Err(Rejection::BadReplicas);
        }
    };
    if let Some(child) = child.and_then(|child| table.group_mut(child)) {
        child.version += 1;
        child.phase = GroupPhase::Trimming;
    }
    if !table.has_phase(GroupPhase::Unloaded) {
        table.source = None;
    }
    Ok(())
}

fn next_version(
    table: &mut ReplicaTable,
    group: GroupId,
    replaced: u64,
) -> Result<&mut GroupReplicas, Rejection> {
    let group = table.group_mut(group).ok_or(Rejection::BadReplicas)?;
    if group.version != replaced {
        return Err(Rejection::ReplicasChanged);
    }
    group.version += 1;
    Ok(group)
}

fn place(nodes: &Nodes, group: &mut GroupReplicas, target: &ReplicaTarget) -> Result<(), Rejection> {
    let may_join = |node: &NodeId| {
        nodes.storing.contains(node) && !nodes.suspended.contains(node) && !group.deleting.contains(node)
    };
    let is_allowed = match group.phase {
        GroupPhase::Running | GroupPhase::Trimming => true,
        // The child starts with the parent's members.
        GroupPhase::Splitting => false,
        // No other node has the replica to recover from.
        GroupPhase::Unloaded if group.is_recovering() && group.recovery.source.backup.is_none() => false,
        // A node that has loaded the group would run it alone, so it cannot join under another.
        GroupPhase::Unloaded => (&group.replicas & &target.nodes)
            .iter()
            .all(|node| *node == target.leader),
    };
    let is_valid = target.nodes.len() <= VOTERS_MAX
        && target.nodes.contains(&target.leader)
        && target
            .nodes
            .iter()
            .all(|node| group.is_holder(*node) || may_join(node));
    if !(is_allowed && is_valid) {
        return Err(Rejection::BadReplicas);
    }
    group.place(target);
    if group.phase == GroupPhase::Unloaded {
        group.deleting.retain(|node| nodes.storing.contains(node));
    }
    Ok(())
}

fn checked(settings: ReplicaSettings) -> Result<ReplicaSettings, Rejection> {
    let is_valid = ReplicaSettings::REPLICAS.contains(&settings.replicas) && settings.replace_after_s > 0;
    is_valid.then_some(settings).ok_or(Rejection::BadReplicas)
}

fn checked_sets(nodes: &Nodes, sets: &[NodeSet]) -> Result<Vec<NodeSet>, Rejection> {
    let mut unused = nodes.storing.clone();
    let is_valid = sets
        .iter()
        .all(|set| !set.is_empty() && set.iter().all(|node| unused.remove(node)));
    is_valid.then(|| sets.to_vec()).ok_or(Rejection::BadReplicas)
}
