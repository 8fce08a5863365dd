//! Changes of the groups' members, with the errors that an operator sees. Each can be repeated.

use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::{self, ChangeError, Groups, SubmitError};
use eunoe_cluster::peer::outcome::{ChangeOutcome, ChangeRefusal, GroupChange};
use eunoe_core::control::{self, NodeRow};
use eunoe_raft::{GroupHandle, Node, Removal};
use eunoe_types::{ErrorCode, GroupId, NodeId, Outcome, Retry};
use futures::future::join_all;

/// How long a change or a read barrier may take to find a leader.
pub const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);
/// The same for a change of voters, which may wait for a node to catch up.
const VOTERS_TIMEOUT: Duration = Duration::from_secs(150);
/// A majority confirms a node's state promptly or not at all.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);
/// Describes a change that only some groups applied.
const SOME_GROUPS: &str = "the change is applied in some groups but not in all; repeat the call to continue";

/// Returns the groups, unless the node is shutting down.
pub(crate) fn running(shared: &NodeContext) -> ApiResult<Arc<Groups>> {
    shared.groups().map_err(|_| ApiError::stopping())
}

/// Catches up with the control group. A node that cannot must not decide from its state, so the error sends
/// the caller to another node.
#[boxed]
pub async fn check_quorum(shared: &NodeContext) -> ApiResult<()> {
    let confirmed = running(shared)?.control().read_barrier(QUORUM_TIMEOUT).await;
    Ok(confirmed.map(drop)?)
}

/// Fails if this node is suspended and does not lead `group`, because other nodes reject its requests. It
/// can still change a group that it leads.
pub fn check_may_change(shared: &NodeContext, group: &GroupHandle) -> ApiResult<()> {
    let groups = running(shared)?;
    let suspension = groups
        .control()
        .with_view(|view| control::suspension(view, group.node_id()))??;
    if group.leadership().is_leader || suspension.is_none() {
        return Ok(());
    }
    Err(SubmitError::OtherNode.into())
}

/// Applies a change on a group's leader, retrying until `within` has elapsed.
#[boxed]
pub async fn change(
    shared: &NodeContext,
    group: &GroupHandle,
    requested: &GroupChange,
    within: Duration,
) -> ApiResult<()> {
    check_may_change(shared, group)?;
    let changed = groups::change(group, &shared.peers, requested, within).await;
    changed.map_err(|error| change_error(group.id(), error))
}

/// Transfers the leadership of a group that this node need not store, through its current `leader`.
#[boxed]
pub async fn transfer_through(
    shared: &NodeContext,
    group: GroupId,
    leader: Option<NodeId>,
    to: NodeId,
) -> ApiResult<()> {
    let leader = leader.ok_or_else(|| change_error(group, ChangeError::NoLeader))?;
    let error = match shared
        .peers
        .change_group(leader, group, GroupChange::TransferLeader(to), CHANGE_TIMEOUT)
        .await
    {
        ChangeOutcome::Done => return Ok(()),
        ChangeOutcome::Refused(refusal) => ChangeError::Refused(refusal),
        ChangeOutcome::NotLeader(_) | ChangeOutcome::Unreachable => ChangeError::NoLeader,
        ChangeOutcome::Unknown => ChangeError::Unknown,
    };
    Err(change_error(group, error))
}

fn change_error(group: GroupId, error: ChangeError) -> ApiError {
    match error {
        ChangeError::Refused(refusal) => refused_by(group, refusal),
        ChangeError::RefusedAgain(refusal) => ApiError {
            outcome: Outcome::Unknown,
            ..refused_by(group, refusal)
        },
        ChangeError::NoLeader => ApiError::unavailable(
            "NO_LEADER",
            "a group has no leader: a majority of its voters may be down; try again once they are \
             running",
        ),
        ChangeError::Unknown => ApiError::unknown("the change may still complete; retrying is safe"),
    }
}

/// Changes all groups that every node is in, in parallel, so that a leader waiting for an unreachable node does not delay the
/// others. Each change runs to completion even if others fail.
pub async fn change_all(shared: &NodeContext, requested: &GroupChange) -> ApiResult<()> {
    combine_results(change_each(shared, requested, VOTERS_TIMEOUT).await?)
}

/// Checks that every group could lose the node: each has its own leader, which may reach different nodes.
/// Changes nothing.
pub(super) async fn may_remove(shared: &NodeContext, removal: Removal) -> ApiResult<()> {
    let results = change_each(shared, &GroupChange::MayRemove(removal), CHANGE_TIMEOUT).await?;
    let results: ApiResult<()> = results.into_iter().collect();
    results.map_err(|error| ApiError {
        outcome: Outcome::NoEffect,
        ..error
    })
}

async fn change_each(
    shared: &NodeContext,
    requested: &GroupChange,
    within: Duration,
) -> ApiResult<Vec<ApiResult<()>>> {
    let groups = running(shared)?.common();
    let mut changes = Vec::new();
    for group in &groups {
        changes.push(change(shared, group, requested, within));
    }
    let results = join_all(changes).await;
    Ok(results)
}

/// Makes an admitted node a learner of each group that it is not in. A recovery holder joins only the control
/// group.
#[boxed]
pub async fn add_to_groups(shared: &NodeContext, row: &NodeRow, is_recovery_holder: bool) -> ApiResult<()> {
    let groups = running(shared)?.common();
    let mut changes = Vec::new();
    for group in &groups {
        if group.id().is_control() || !is_recovery_holder {
            changes.push(add_learner(shared, group, row));
        }
    }
    let results = join_all(changes).await;
    combine_results(results)
}

/// Adds an admitted node to a group. A group keeps the address and key with which a member joined it and
/// refuses others, although only the control group's row is used to connect.
async fn add_learner(shared: &NodeContext, group: &GroupHandle, row: &NodeRow) -> ApiResult<()> {
    let known = group.leadership().members.nodes.get(&row.id).cloned();
    let node = known.unwrap_or_else(|| Node {
        address: row.peer_address.clone(),
        spki_sha256: row.spki_sha256,
    });
    let learner = GroupChange::AddLearner { id: row.id, node };
    change(shared, group, &learner, CHANGE_TIMEOUT).await
}

/// Combines the groups' results of a change into the worst of them.
fn combine_results(changes: Vec<ApiResult<()>>) -> ApiResult<()> {
    let is_done_somewhere = changes.iter().any(Result::is_ok);
    let failed = changes.into_iter().filter_map(Result::err);
    // Prefer an error that may have had an effect over one that had none.
    match failed.max_by_key(|error| error.outcome != Outcome::NoEffect) {
        None => Ok(()),
        Some(error) if is_done_somewhere => Err(error.partial(SOME_GROUPS)),
        Some(error) => Err(error),
    }
}

/// The error for a change that a group's leader refused, with advice on what to do.
fn refused_by(group: GroupId, refusal: ChangeRefusal) -> ApiError {
    let (reason, what_to_do) = match refusal {
        ChangeRefusal::NoMajority => (
            "NO_MAJORITY",
            "too few voters respond, and without this one the group would stop permanently: start the \
             unresponsive voters; if they will never run again, restore a backup",
        ),
        ChangeRefusal::NoSpare => (
            "NO_SPARE",
            "add and promote another node first, or accept that one more failure will stop the cluster",
        ),
        ChangeRefusal::Unresponsive => ("NODE_SILENT", "start it, and check the network between the nodes"),
        ChangeRefusal::LastVoter => ("LAST_VOTER", "add and promote another node first"),
        ChangeRefusal::TooManyVoters => (
            "TOO_MANY_VOTERS",
            "remove a voter first, or keep the node as a learner",
        ),
        ChangeRefusal::InProgress => {
            return ApiError {
                retry: Retry::AfterMs(1_000),
                ..ApiError::new(
                    ErrorCode::Unavailable,
                    "CHANGE_UNDER_WAY",
                    format!("group {group}: {refusal}; try again when it has finished"),
                )
            };
        }
        ChangeRefusal::Members => ("GROUP_REFUSED", "the node may have to be added first"),
    };
    let message = format!("group {group}: {refusal}; {what_to_do}");
    ApiError::new(ErrorCode::FailedPrecondition, reason, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(group: u32) -> ApiResult<()> {
        Err(refused_by(GroupId(group), ChangeRefusal::NoMajority))
    }

    #[test]
    fn change_applied_in_one_group_is_never_reported_as_no_effect() {
        let outcome = |changes| combine_results(changes).map_err(|error| (error.reason, error.outcome));
        let unknown = || Err(ApiError::unknown("no answer"));
        assert_eq!(outcome(vec![Ok(()), Ok(())]), Ok(()));
        assert_eq!(
            outcome(vec![refused(0), refused(1)]),
            Err(("NO_MAJORITY", Outcome::NoEffect))
        );
        assert_eq!(
            outcome(vec![refused(0), Ok(()), refused(2)]),
            Err(("NO_MAJORITY", Outcome::Partial))
        );
        assert_eq!(
            outcome(vec![unknown(), refused(1)]),
            Err(("OUTCOME_UNKNOWN", Outcome::Unknown))
        );
        let message = combine_results(vec![Ok(()), refused(2)]).unwrap_err().message;
        assert!(
            message.contains("in some groups") && message.contains("group 2:"),
            "{message}"
        );
    }
}
