//! Graceful removal. The leaving node attests that it destroyed its keys before its admission ends, and only
//! once the other nodes hold the root without it.

use std::time::Duration;

use eunoe_core::control;
use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_types::{NodeId, Retry};
use futures::future::join_all;
use tokio::time::Instant;

use super::cluster::{CHANGE_TIMEOUT, ClusterContext};

/// How long the other nodes may take to reshare the root without the leaving node.
const RESHARE_TIMEOUT: Duration = Duration::from_secs(30);
const RESHARE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Checks whether a node can be removed gracefully, as far as is known before anything is changed.
///
/// # Errors
///
/// FAILED_PRECONDITION if its attestation is required and it is unreachable (`NODE_SILENT`) or cannot attest
/// (`VAULT_SILENT`), or if the other nodes do not hold the root (`TOO_FEW_HOLDERS`). UNAVAILABLE if the node
/// is this one, so the call must go to another node.
pub(super) async fn check(context: &ClusterContext, id: NodeId) -> ApiResult<()> {
    if !needs_attestation(context, id)? {
        return Ok(());
    }
    if id == context.groups.control().node_id() {
        return Err(ApiError {
            retry: Retry::OtherNode,
            ..ApiError::unavailable(
                "ASK_ANOTHER_NODE",
                "a node cannot remove itself; use another node",
            )
        });
    }
    let Ok(state) = context.peers.ping(id).await else {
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
    check_others_hold_root(context, id).await
}

/// Makes a node that has left every group destroy its roots and attest to that.
///
/// # Errors
///
/// As for [`check`]. The outcome is unknown if the node does not attest in time. Retrying is safe.
pub(super) async fn retire(context: &ClusterContext, id: NodeId) -> ApiResult<()> {
    // Pass a barrier to see the remaining voters and the node's earlier attestations.
    context.groups.control().read_barrier(CHANGE_TIMEOUT).await?;
    if !needs_attestation(context, id)? {
        return Ok(());
    }
    check_others_hold_root(context, id).await?;
    if context.peers.retire(id).await.is_err() {
        return Err(ApiError::unknown(
            "the node has not yet attested that it destroyed its keys; retrying is safe",
        ));
    }
    Ok(())
}

/// Returns whether a node may hold roots and has not attested that it holds none.
fn needs_attestation(context: &ClusterContext, id: NodeId) -> ApiResult<bool> {
    let control = context.groups.control();
    let row = control.with_view(|view| control::holder(view, id))??;
    Ok(row.is_some_and(|row| !row.retired))
}

/// Waits until the current root is reshared without `id`. Once that node leaves the control group, its share
/// is unreachable and it then destroys it. The control group's leader reshares for a leaving node.
///
/// # Errors
///
/// An unknown outcome on timeout. Retrying is safe.
pub(super) async fn await_reshare(context: &ClusterContext, id: NodeId) -> ApiResult<()> {
    let control = context.groups.control();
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
async fn check_others_hold_root(context: &ClusterContext, id: NodeId) -> ApiResult<()> {
    let control = context.groups.control();
    let voters = control.leadership().members.voters.into_iter();
    let others: Vec<NodeId> = voters.filter(|voter| *voter != id).collect();
    let states = join_all(others.iter().map(async |voter| {
        if *voter == control.node_id() {
            return (context.own_state)().unsealed;
        }
        let state = context.peers.ping(*voter).await;
        state.is_ok_and(|state| state.unsealed)
    }));
    let unsealed = states.await.into_iter().filter(|unsealed| *unsealed).count();
    if 2 * unsealed <= others.len() {
        return Err(ApiError::precondition(
            "TOO_FEW_HOLDERS",
            "most of the other voters do not hold the root key now; without this node it could be lost",
        ));
    }
    Ok(())
}
