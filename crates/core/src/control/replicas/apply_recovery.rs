//! Recovers a data group that has lost its quorum (ADR 0051).

use eunoe_types::{ErasureId, Fault, GroupId, Incarnation};

use super::command::ReplicaReport;
use super::recovery::{Recovery, RecoverySource};
use super::table::{GroupPhase, NodeSet, ReplicaTable};
use crate::control::erasure::apply::purge;
use crate::control::reply::{Answer, Rejection};
use crate::control::rights::changes;
use crate::control::row::GenesisRow;
use crate::control::transparency::event::Event;
use crate::{Capability, Txn};

/// Takes a group from all of its nodes but the survivor, and marks it as unloaded.
pub(super) fn start(
    txn: &mut Txn<'_>,
    mut genesis: GenesisRow,
    mut table: ReplicaTable,
    id: GroupId,
    version: u64,
    source: RecoverySource,
    storing: &NodeSet,
) -> Result<Result<ReplicaTable, Rejection>, Fault> {
    if !Capability::GroupRecovery.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    let Some(group) = table.group_mut(id).filter(|group| group.version == version) else {
        return Ok(Err(Rejection::ReplicasChanged));
    };
    let has_source = match source.survivor {
        Some(node) => group.is_holder(node) && storing.contains(&node),
        None => source.backup.is_some(),
    };
    if !(has_source && group.is_recoverable() && genesis.recoveries < Incarnation::RECOVERIES_MAX) {
        return Ok(Err(Rejection::BadReplicas));
    }
    genesis.recoveries += 1;
    let number = genesis.recoveries;
    let kept = NodeSet::from_iter(source.survivor);
    let dropped = Vec::from_iter(&group.holders() - &kept);
    group
        .deleting
        .extend(dropped.iter().filter(|node| storing.contains(node)));
    group.replicas = kept;
    group.joining = NodeSet::new();
    group.leaving = NodeSet::new();
    group.leader = source.survivor.unwrap_or(group.leader);
    group.version = version + 1;
    group.phase = GroupPhase::Unloaded;
    group.recovery = Recovery { number, source };

    txn.put(GenesisRow::key(), genesis.encode());
    // Every tenant with rules now awaits its DPO's confirmation.
    changes::note_all(txn)?;
    purge::start_round(txn)?;
    let mut event = Event::new();
    if let Some(manifest) = &source.backup {
        purge::reset_settled(txn)?;
        event = event.bytes("data_sha256", manifest);
    }
    event
        .nodes("dropped", &dropped)
        .number("group", id.0.into())
        .number("recovery", number.into())
        .text("t", "eunoe/group-recovered@v1")
        .record(txn)?;
    Ok(Ok(table))
}

/// Marks erasures as unpurged, for the node that is about to load a group from a backup.
pub(super) fn reset_purged(
    txn: &mut Txn<'_>,
    table: &ReplicaTable,
    report: ReplicaReport,
    erasures: &[ErasureId],
) -> Result<Answer, Fault> {
    let group = table.group(report.group).filter(|it| it.is_recovering());
    match group.is_some_and(|it| it.replicas.contains(&report.node) && it.version == report.version) {
        true => purge::reset_purged(txn, erasures),
        false => Ok(Err(Rejection::ReplicasChanged)),
    }
}
