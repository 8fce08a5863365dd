//! An operator's changes of the replica table. Each can be repeated, and returns before the replicas have moved.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_core::control::{
    Command, GroupPhase, GroupReplicas, Rejection, ReplicaCommand, ReplicaSettings, ReplicaTable,
    ReplicaTarget, Reply,
};
use eunoe_types::limits::DATA_GROUPS_MAX;
use eunoe_types::{ErrorCode, Fault, GroupId, NodeId, Retry};

pub use super::balancer::nodes::domain;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{Groups, RemoteError};

use super::balancer::nodes::{Absences, Candidates, Status};
use super::balancer::{plan, splits};
use crate::membership::changes::{CHANGE_TIMEOUT, check_may_change, check_quorum, running};

/// Changes the number of replicas and the other choices. The first call creates the table.
pub async fn set_replicas(
    shared: &NodeContext,
    change: impl FnOnce(ReplicaSettings) -> ReplicaSettings,
) -> ApiResult<()> {
    let groups = caught_up(shared).await?;
    let settings = change(groups.table().map(|table| table.settings).unwrap_or_default());
    let nodes = Absences::default().survey(shared, &groups, settings).await?;
    let table = groups.table();
    if table.as_ref().is_none_or(|table| {
        table.settings.replicas < settings.replicas || table.source.as_ref().is_some_and(|it| !it.is_started)
    }) {
        check_enough(nodes.filter(|node| nodes.stays(node)).len(), settings)?;
    }
    let command = match table {
        Some(_) => ReplicaCommand::Configure(settings),
        None => first_table(groups.data().len(), &nodes, settings)?,
    };
    propose(&groups, command).await
}

/// Every node has every group, so any targets are reached without a copy.
fn first_table(groups: usize, nodes: &Candidates, settings: ReplicaSettings) -> ApiResult<ReplicaCommand> {
    if nodes.0.values().any(|node| node.status == Status::Leaves) {
        return Err(ApiError::precondition(
            "REMOVAL_UNDER_WAY",
            "a node is being removed; wait for that first",
        ));
    }
    if let Some((id, _)) = nodes.0.iter().find(|(_, node)| !node.responds) {
        let message = format!("node {id} is unreachable or suspended; start, readmit or remove it first");
        return Err(ApiError::new(
            ErrorCode::FailedPrecondition,
            "NODE_SILENT",
            message,
        ));
    }
    let mut nodes = nodes.clone();
    nodes.0.values_mut().for_each(|node| node.has_space = true);
    let replicas = nodes.filter(|_| true);
    let group = GroupReplicas {
        leader: replicas.first().copied().unwrap_or_default(),
        replicas,
        ..GroupReplicas::default()
    };
    let mut table = ReplicaTable {
        settings: ReplicaSettings {
            is_manual: false,
            ..settings
        },
        groups: vec![group; groups],
        ..ReplicaTable::default()
    };
    plan::settle(&mut table, &nodes);
    let targets = table.groups.into_iter().map(|group| ReplicaTarget {
        nodes: group.replicas,
        leader: group.leader,
    });
    Ok(ReplicaCommand::Create {
        settings,
        sets: table.sets,
        targets: targets.collect(),
    })
}

/// Keeps a node free of replicas from now on, or ends that.
#[boxed]
pub async fn drain(shared: &NodeContext, node: NodeId, is_drained: bool) -> ApiResult<()> {
    let groups = caught_up(shared).await?;
    let table = table(&groups)?;
    if table.drained.contains(&node) == is_drained {
        return Ok(());
    }
    if is_drained {
        let nodes = Absences::default()
            .survey(shared, &groups, table.settings)
            .await?;
        check_enough(
            nodes.filter(|other| other != node && nodes.stays(other)).len(),
            table.settings,
        )?;
    }
    propose(&groups, ReplicaCommand::Drain(node, is_drained)).await
}

/// Moves a group's replica from one node to another.
#[boxed]
pub async fn move_replica(shared: &NodeContext, id: GroupId, from: NodeId, to: NodeId) -> ApiResult<()> {
    if from == to {
        return Err(ApiError::invalid("to_node_id", "must differ from from_node_id"));
    }
    let groups = caught_up(shared).await?;
    let table = table(&groups)?;
    let group = table
        .group(id)
        .ok_or_else(|| ApiError::not_found("group", "no such data group"))?;
    if !table.settings.is_manual {
        return Err(ApiError::precondition(
            "BALANCER_ON",
            "the balancer would move the replica back; turn it off with `eunoe cluster set-replicas --manual`",
        ));
    }
    if matches!(group.phase, GroupPhase::Splitting | GroupPhase::Unloaded) {
        return Err(in_progress("the group is being split or loaded; try again"));
    }
    let mut nodes = group.target();
    match (nodes.remove(&from), nodes.insert(to)) {
        (false, false) => return Ok(()),
        (false, true) => {
            return Err(ApiError::invalid(
                "from_node_id",
                "must have a replica of the group",
            ));
        }
        (true, false) => {
            return Err(ApiError::invalid(
                "to_node_id",
                "must not have a replica of the group",
            ));
        }
        (true, true) => {}
    }
    if group.deleting.contains(&to) {
        return Err(in_progress(
            "the node has not deleted its former copy of the group yet; try again",
        ));
    }
    if !Absences::default()
        .survey(shared, &groups, table.settings)
        .await?
        .accepts(to)
    {
        return Err(ApiError::precondition(
            "NODE_NOT_ELIGIBLE",
            "the node cannot take a replica: it is unknown, unreachable, suspended, drained, being removed or a \
             recovery holder, or its disk is too full",
        ));
    }
    let leader = if group.leader == from { to } else { group.leader };
    let version = group.version;
    let target = ReplicaTarget { nodes, leader };
    propose(
        &groups,
        ReplicaCommand::Place {
            group: id,
            version,
            target,
        },
    )
    .await
}

/// Starts the next split unless there are `wanted` data groups or none can split now, and returns their number.
#[boxed]
pub async fn split_groups(shared: &NodeContext, wanted: u32) -> ApiResult<u32> {
    if !(1..=DATA_GROUPS_MAX).contains(&wanted) {
        return Err(ApiError::invalid(
            "groups",
            format!("must be 1 to {DATA_GROUPS_MAX}"),
        ));
    }
    let groups = caught_up(shared).await?;
    let table = table(&groups)?;
    if table.source.is_some() {
        return Err(RemoteError::Unloaded.into());
    }
    if table.shards().count() < wanted {
        let nodes = Absences::default()
            .survey(shared, &groups, table.settings)
            .await?;
        if let Some(command) = splits::of_widest(&table, &nodes) {
            propose(&groups, command).await?;
            failpoint::reached(Failpoint::SplitStarted);
        }
    }
    Ok(groups.shards().count())
}

pub(super) async fn caught_up(shared: &NodeContext) -> ApiResult<Arc<Groups>> {
    let groups = running(shared)?;
    check_quorum(shared).await?;
    check_may_change(shared, groups.control())?;
    if !groups
        .control()
        .leadership()
        .members
        .is_voter(shared.config.node_id)
    {
        return Err(ApiError {
            retry: Retry::OtherNode,
            ..ApiError::unavailable(
                "ASK_ANOTHER_NODE",
                "a learner cannot assign replicas; use a voter",
            )
        });
    }
    Ok(groups)
}

pub(super) fn table(groups: &Groups) -> ApiResult<Arc<ReplicaTable>> {
    groups.table().ok_or_else(|| {
        ApiError::precondition(
            "REPLICAS_NOT_SET",
            "every node stores every group; run `eunoe cluster set-replicas 3` first",
        )
    })
}

fn check_enough(nodes: usize, settings: ReplicaSettings) -> ApiResult<()> {
    if nodes >= settings.replicas.into() {
        return Ok(());
    }
    let message = format!(
        "{} replicas need as many nodes, but only {nodes} could store them; add nodes first",
        settings.replicas
    );
    Err(ApiError::new(
        ErrorCode::FailedPrecondition,
        "TOO_FEW_NODES",
        message,
    ))
}

pub(super) fn in_progress(message: &'static str) -> ApiError {
    ApiError {
        retry: Retry::AfterMs(1_000),
        ..ApiError::unavailable("CHANGE_UNDER_WAY", message)
    }
}

/// Proposes a change, and waits until this node has applied it.
pub(super) async fn propose(groups: &Groups, change: ReplicaCommand) -> ApiResult<()> {
    let reply = groups
        .propose_control(Command::Replicas(change).encode().into())
        .await?;
    match Reply::decode(&reply).map_err(Fault::from)? {
        Reply::Done => {}
        Reply::Rejected(Rejection::NoSuchNode) => {
            return Err(ApiError::not_found("node_id", "no such node stores data groups"));
        }
        Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => {
            return Err(in_progress(
                "the nodes or the replicas changed during the call; try again",
            ));
        }
    }
    let confirmed = groups.control().read_barrier(CHANGE_TIMEOUT).await;
    confirmed
        .map(drop)
        .map_err(|error| ApiError::from(error).after_the_effect())
}
