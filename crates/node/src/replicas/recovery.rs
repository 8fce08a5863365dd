//! An operator's recovery of a data group that has lost its quorum (ADR 0051).

use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::backup::{Backups, SavedPart};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::{Groups, RemoteError};
use eunoe_core::control::{
    self, Command, GroupPhase, GroupReplicas, LedgerCommand, NodeSet, RecoverySource, ReplicaCommand,
};
use eunoe_raft::LogEnd;
use eunoe_types::{ErrorCode, GroupId, NodeId, Retry};

use super::balancer::nodes::{Absences, Candidates};
use super::operator::{caught_up, in_progress, propose, table};

/// How long a group may take to confirm its quorum. It allows for one election.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(5);

/// What to recover from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Choice {
    /// The furthest replica or the furthest backup set, whichever has more.
    #[default]
    Furthest,
    /// The furthest replica.
    Replica,
    /// The backup set with this name.
    Backup(String),
}

/// An operator's request.
#[derive(Clone, Debug)]
pub struct Request {
    /// The group.
    pub group: GroupId,
    /// The nodes that the operator gives up.
    pub lost: NodeSet,
    /// The source.
    pub choice: Choice,
    /// Without it, nothing is changed.
    pub accepts_loss: bool,
}

/// What a recovery starts from.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The group's nodes that do not respond.
    pub absent: NodeSet,
    /// The node with the furthest replica.
    pub survivor: Option<NodeId>,
    /// The furthest or the chosen part.
    pub backup: Option<SavedPart>,
    /// Whether that part is the source.
    pub uses_backup: bool,
}

/// The state of a group after a request.
#[derive(Clone, Debug)]
pub enum Stage {
    /// It needs no recovery.
    HasQuorum,
    /// Nothing was changed.
    Planned(Plan),
    /// The request has started a recovery.
    Started(Plan),
    /// An earlier request has started one, which this node loads.
    Loading(Option<NodeId>),
}

fn refusal(reason: &'static str, message: String) -> ApiError {
    ApiError::new(ErrorCode::FailedPrecondition, reason, message)
}

/// Plans a recovery, and starts it if the request accepts the loss. It can be repeated.
#[boxed]
pub async fn recover(shared: &NodeContext, backups: Option<&Backups>, request: &Request) -> ApiResult<Stage> {
    let groups = caught_up(shared).await?;
    let id = request.group;
    let table = table(&groups)?;
    let nodes = table.group(id).ok_or_else(|| {
        ApiError::not_found("group", "no such data group; the control group needs a restore")
    })?;
    if nodes.phase != GroupPhase::Unloaded && groups.with_id(id).barrier(QUORUM_TIMEOUT).await.is_ok() {
        return Ok(Stage::HasQuorum);
    }
    if nodes.phase == GroupPhase::Splitting {
        let message = "the group is in the middle of a split: start its nodes, or restore the cluster";
        return Err(ApiError::precondition("SPLIT_IN_PROGRESS", message));
    }
    nodes
        .is_recoverable()
        .then_some(())
        .ok_or(RemoteError::Unloaded)?;
    let candidates = Absences::default()
        .survey(shared, &groups, table.settings)
        .await?;
    let loading = Stage::Loading(nodes.replicas.first().copied());
    let is_whole = nodes.holders().iter().all(|node| candidates.responds(*node));
    if is_whole && !nodes.is_recovering() {
        return Err(in_progress(
            "all nodes of the group respond, so it should elect a leader; see their logs",
        ));
    } else if is_whole && request.choice == Choice::Furthest {
        return Ok(loading);
    }
    let plan = plan(&groups, backups, request, nodes, &candidates).await?;
    let source = RecoverySource {
        survivor: plan.survivor,
        backup: plan
            .backup
            .as_ref()
            .filter(|_| plan.uses_backup)
            .map(|part| part.manifest),
    };
    if is_whole && source.backup == nodes.recovery.source.backup {
        return Ok(loading);
    }
    check_lost(request, &plan, &candidates)?;
    if !request.accepts_loss {
        return Ok(Stage::Planned(plan));
    }
    // The replica may be behind by any time, but it is only used if it has more than the backup set.
    let saved = plan.backup.as_ref().map(|part| part.saved).unwrap_or_default();
    let loss = LedgerCommand::loss_after(saved, groups.clock().start_of_wait());
    groups
        .propose_control(Command::Ledger(loss).encode().into())
        .await?;
    let group = id;
    let version = nodes.version;
    propose(
        &groups,
        ReplicaCommand::Recover {
            group,
            version,
            source,
        },
    )
    .await?;
    tracing::warn!(%group, lost = ?plan.absent, from_backup = plan.uses_backup, "an operator recovers a group");
    Ok(Stage::Started(plan))
}

async fn plan(
    groups: &Groups,
    backups: Option<&Backups>,
    request: &Request,
    nodes: &GroupReplicas,
    candidates: &Candidates,
) -> ApiResult<Plan> {
    let present = candidates.filter(|node| nodes.is_holder(node) && candidates.responds(node));
    let furthest = match nodes.is_recovering() {
        // It has stopped its replica.
        true => Some(LogEnd::default()).zip(nodes.recovery.source.survivor.filter(|it| present.contains(it))),
        false => match groups.furthest_replica(request.group, &present).await {
            (furthest, unanswered) if unanswered.is_empty() => furthest,
            _ => return Err(in_progress("a node has not described its replica; try again")),
        },
    };
    let backup = find_part(groups, backups, request).await?;
    let uses_backup = match (&backup, furthest) {
        (None, None) => {
            let message = "no replica and no backup set has this group with its current shards";
            return Err(ApiError::precondition("NO_SOURCE", message));
        }
        (Some(part), Some((end, _))) => part.end > end || request.choice != Choice::Furthest,
        (backup, _) => backup.is_some(),
    };
    Ok(Plan {
        absent: &nodes.holders() - &present,
        survivor: furthest.map(|(_, node)| node),
        backup,
        uses_backup,
    })
}

async fn find_part(
    groups: &Groups,
    backups: Option<&Backups>,
    request: &Request,
) -> ApiResult<Option<SavedPart>> {
    match (&request.choice, backups) {
        (Choice::Replica, _) => Ok(None),
        (Choice::Furthest, Some(backups)) => {
            backups
                .find_part(request.group, None)
                .await
                .map_err(|error| ApiError {
                    message: format!("{}; `--from replica` needs no backup set", error.message).into(),
                    retry: Retry::Never,
                    ..error
                })
        }
        (_, None) if groups.control().with_view(control::uses_backups)?? => Err(ApiError {
            retry: Retry::OtherNode,
            ..ApiError::unavailable(
                "ASK_ANOTHER_NODE",
                "this node has no backup destination; use another node",
            )
        }),
        (Choice::Furthest, None) => Ok(None),
        (Choice::Backup(name), backups) => {
            let found = match backups {
                Some(backups) => backups.find_part(request.group, Some(name)).await?,
                None => None,
            };
            let message = "no complete backup set of that name has this group with its current shards";
            found
                .map(Some)
                .ok_or_else(|| ApiError::not_found("backup_set", message))
        }
    }
}

/// The operator must name exactly the nodes that do not respond, so that a short outage of another one costs no data.
fn check_lost(request: &Request, plan: &Plan, candidates: &Candidates) -> ApiResult<()> {
    if let Some(node) = request.lost.iter().find(|node| candidates.responds(**node)) {
        return Err(refusal(
            "NODE_ANSWERS",
            format!("node {node} responds, so it is not lost"),
        ));
    }
    let is_unnamed = |node: &&NodeId| !request.lost.contains(node) && candidates.0.contains_key(node);
    match plan
        .absent
        .iter()
        .find(is_unnamed)
        .filter(|_| request.accepts_loss)
    {
        Some(node) => Err(refusal(
            "NODE_SILENT",
            format!("node {node} has a replica and does not respond: start it, or add it to `--lost`"),
        )),
        None => Ok(()),
    }
}
