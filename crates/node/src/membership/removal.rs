//! Removes a node. A leaving node attests that it destroyed its keys before its admission ends, and only once
//! the other nodes hold the root without it. A lost node attests nothing.
//!
//! The request is recorded first and every step can be repeated, so any node can complete a removal.

use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::peer::outcome::GroupChange;
use eunoe_core::control::{self, Command, Rejection, RemovalCommand, RemovalRequest, Reply};
use eunoe_raft::{GroupHandle, Removal};
use eunoe_types::{Fault, NodeId, Retry};
use futures::future::join_all;
use tokio::time::Instant;

use super::changes::{CHANGE_TIMEOUT, change_all, check_quorum, may_remove, running};
use super::emptying;

/// How long the other nodes may take to reshare the root without the leaving node.
const RESHARE_TIMEOUT: Duration = Duration::from_secs(30);
const RESHARE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Removes a node at an operator's request.
///
/// # Errors
///
/// Those of [`check_request`] and [`start`].
#[boxed]
pub async fn remove(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    check_request(shared, request).await?;
    start(shared, request).await
}

/// Checks an operator's request, and changes nothing.
///
/// # Errors
///
/// FAILED_PRECONDITION if the removal is unsafe.
#[boxed]
pub async fn check_request(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    if request.lost && responds(shared, request.node).await {
        // A node that the others no longer listen to still answers itself.
        check_quorum(shared).await?;
        return Err(ApiError::precondition(
            "NODE_ANSWERS",
            "the node is reachable, so it is not lost: remove it gracefully, or stop it first",
        ));
    }
    check(shared, request).await
}

/// Records a checked request and completes it.
///
/// # Errors
///
/// A partial outcome if it started and is not complete. Retrying is safe.
#[boxed]
pub async fn start(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    record(shared, request).await?;
    finish(shared, request).await.map_err(|error| {
        error.partial(match request.lost {
            true => "the removal has started; repeat the call to wait for its end",
            false => "the node is LEAVING; repeat the call to wait for its removal",
        })
    })
}

/// Continues a recorded removal, with the checks of [`remove`].
pub(super) async fn resume(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    if request.lost && responds(shared, request.node).await {
        // If the request stayed, the node would be removed during its next restart.
        propose(shared, &Command::Removal(RemovalCommand::NotLost(request.node))).await?;
        tracing::warn!(node = %request.node, "the node responds, so its removal as lost is withdrawn");
        return Ok(());
    }
    check(shared, request).await?;
    finish(shared, request).await
}

/// Returns whether a node is this one or answers a call.
pub(super) async fn responds(shared: &NodeContext, id: NodeId) -> bool {
    id == shared.config.node_id || shared.peers.ping(id).await.is_ok()
}

fn control_group(shared: &NodeContext) -> ApiResult<GroupHandle> {
    Ok(running(shared)?.control().clone())
}

fn from_groups(request: RemovalRequest) -> Removal {
    Removal {
        id: request.node,
        allow_no_spare: request.allow_no_spare,
    }
}

/// Checks whether a node can be removed, as far as is known before anything is changed.
async fn check(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    let id = request.node;
    may_remove(shared, from_groups(request)).await?;
    emptying::check(shared, request).await?;
    if request.lost || !needs_attestation(shared, id)? {
        return Ok(());
    }
    if id == shared.config.node_id {
        return Err(ApiError {
            retry: Retry::OtherNode,
            ..ApiError::unavailable(
                "ASK_ANOTHER_NODE",
                "a node cannot remove itself; use another node",
            )
        });
    }
    let Ok(state) = shared.peers.ping(id).await else {
        return Err(ApiError::precondition(
            "NODE_SILENT",
            "the node is unreachable, so it cannot attest that it destroyed its share; start it, or remove \
             it as lost: erasures of keys from its time as a holder then reach DESTROYED on the other \
             holders' attestations, and never with grade FULL",
        ));
    };
    // A missing vault file is not a destroyed share: a copy may exist.
    if state.vault_unresponsive {
        return Err(ApiError::precondition(
            "VAULT_SILENT",
            "the node's vault is unresponsive or its file is missing, so the node cannot attest that it \
             destroyed its share; try again when the vault is back. If it is lost, stop the node and \
             remove it as lost (`eunoe cluster remove --lost`), as described in docs/operations/vaults.md \
             under \"A vault is lost\"",
        ));
    }
    check_others_hold_root(shared, id).await
}

/// Records that the removal has started. The root is then reshared without a node that is not lost, while
/// its share is still reachable.
async fn record(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    let control = control_group(shared)?;
    control.read_barrier(CHANGE_TIMEOUT).await?;
    propose(shared, &Command::Removal(RemovalCommand::Start(request))).await
}

/// Runs the remaining steps. The node first leaves every group, so that it receives nothing more. Then it
/// destroys its keys, and finally its TLS key is rejected.
async fn finish(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    let id = request.node;
    if !request.lost {
        emptying::await_empty(shared, id).await?;
        await_reshare(shared, id).await?;
    }
    check_not_cancelled(shared, request).await?;
    change_all(shared, &GroupChange::Remove(from_groups(request))).await?;
    check_not_cancelled(shared, request).await?;
    if !request.lost {
        retire(shared, id).await?;
    }
    propose(shared, &Command::RemoveNode(id)).await
}

/// Passes a barrier, and fails if the node is admitted and no longer to be removed in this way.
async fn check_not_cancelled(shared: &NodeContext, request: RemovalRequest) -> ApiResult<()> {
    let control = control_group(shared)?;
    control.read_barrier(CHANGE_TIMEOUT).await?;
    let is_wanted = control.with_view(|view| {
        let is_pending =
            control::pending_removal(view, request.node)?.is_some_and(|now| now.lost == request.lost);
        Ok::<_, Fault>(is_pending || !control::is_admitted(view, request.node)?)
    })??;
    if !is_wanted {
        return Err(ApiError::precondition(
            "REMOVAL_CANCELLED",
            "the removal was cancelled or replaced while it ran; see `eunoe cluster status`",
        ));
    }
    Ok(())
}

/// Makes a node that has left every group destroy its roots and attest to that.
async fn retire(shared: &NodeContext, id: NodeId) -> ApiResult<()> {
    if !needs_attestation(shared, id)? {
        return Ok(());
    }
    check_others_hold_root(shared, id).await?;
    // The call also fails if another node has just completed the removal.
    if shared.peers.retire(id).await.is_err() && needs_attestation(shared, id)? {
        return Err(ApiError::unknown(
            "the node has not yet attested that it destroyed its keys; retrying is safe",
        ));
    }
    Ok(())
}

/// Returns whether a node may hold roots and has not attested that it holds none.
fn needs_attestation(shared: &NodeContext, id: NodeId) -> ApiResult<bool> {
    let row = control_group(shared)?.with_view(|view| control::holder(view, id))??;
    Ok(row.is_some_and(|row| !row.retired))
}

/// Waits until neither the current root nor a re-key in progress counts on `id`. Once that node leaves the control
/// group, its share is unreachable and it then destroys it. The control group's leader reshares for a leaving node.
async fn await_reshare(shared: &NodeContext, id: NodeId) -> ApiResult<()> {
    let control = control_group(shared)?;
    let deadline = Instant::now() + RESHARE_TIMEOUT;
    while control.with_view(|view| control::shares_root(view, id))?? {
        if Instant::now() >= deadline {
            return Err(ApiError::unknown(
                "the root is not yet reshared among the other nodes, so the node must keep its share; \
                 retrying is safe",
            ));
        }
        tokio::time::sleep(RESHARE_POLL_INTERVAL).await;
    }
    Ok(())
}

/// Checks that a majority of the voters other than `id` hold the root, so that they can reshare it without
/// `id`. Nodes leave the control group one at a time, so two leaving nodes never rely on each other.
async fn check_others_hold_root(shared: &NodeContext, id: NodeId) -> ApiResult<()> {
    let mut others = control_group(shared)?.leadership().members.voters;
    others.retain(|voter| *voter != id);
    let mut states = Vec::new();
    for voter in &others {
        states.push(holds_root(shared, *voter));
    }
    let unsealed = join_all(states)
        .await
        .into_iter()
        .filter(|unsealed| *unsealed)
        .count();
    if 2 * unsealed <= others.len() {
        return Err(ApiError::precondition(
            "TOO_FEW_HOLDERS",
            "most of the other voters do not hold the root key now; without this node it could be lost",
        ));
    }
    Ok(())
}

async fn holds_root(shared: &NodeContext, id: NodeId) -> bool {
    if id == shared.config.node_id {
        return shared.keyring.unsealed().is_ok();
    }
    shared.peers.ping(id).await.is_ok_and(|state| state.unsealed)
}

/// Proposes a command, and waits until this node has applied it.
async fn propose(shared: &NodeContext, command: &Command<'_>) -> ApiResult<()> {
    let groups = running(shared)?;
    let reply = groups.propose_control(command.encode().into()).await?;
    match Reply::decode(&reply).map_err(Fault::from)? {
        Reply::Done => {}
        Reply::Rejected(Rejection::AnotherLeaving) => {
            return Err(ApiError::precondition(
                "REMOVAL_UNDER_WAY",
                "another node is being removed: wait for that, repeat that removal to see what blocks it, \
                 or add that node again unchanged to keep it",
            ));
        }
        Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => {
            return Err(ApiError::internal("the log did not accept a step of the removal"));
        }
    }
    let confirmed = groups.control().read_barrier(CHANGE_TIMEOUT).await;
    confirmed
        .map(drop)
        .map_err(|error| ApiError::from(error).after_the_effect())
}
