//! Checks that the cluster could be unsealed before it is sealed. A sealed cluster has the root in no node's
//! memory, so all data is lost if the vaults then fail to release their shares.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_core::control::{self, RootRow};
use eunoe_types::{ErrorCode, Fault, NodeId};
use eunoe_vault::Slot;

use super::custodian::slot_of;
use super::reconstruction::request_shares;
use crate::api_error::{ApiError, ApiResult};
use crate::context::NodeContext;
use crate::node_error::NodeError;

/// Reconstructs the root from the vaults, as an unseal would have to.
///
/// # Errors
///
/// FAILED_PRECONDITION `TOO_FEW_SHARES`, listing the nodes whose vaults do not release their shares.
/// UNAVAILABLE `NODE_SEALED` if this node receives no shares because it has no root itself.
#[boxed]
pub async fn check_vaults(shared: &Arc<NodeContext>) -> ApiResult<()> {
    match missing_shares(shared).await {
        Ok(ReconstructionResult::Complete) => Ok(()),
        Ok(ReconstructionResult::Missing(nodes, threshold)) => Err(too_few(&nodes, threshold)),
        Ok(ReconstructionResult::NotGranted) => Err(ApiError::unavailable(
            "NODE_SEALED",
            "this node has no root key, so other nodes do not release their shares to it; try another node",
        )),
        Err(error) => {
            shared.fail(error);
            Err(ApiError::stopping())
        }
    }
}

enum ReconstructionResult {
    /// The vaults' shares reconstruct the root.
    Complete,
    /// The holders that released no share, and the threshold.
    Missing(Vec<NodeId>, u8),
    /// The log has no grant of the current root to this process.
    NotGranted,
}

async fn missing_shares(shared: &Arc<NodeContext>) -> Result<ReconstructionResult, NodeError> {
    while let Some((slot, root)) = own_root(shared)? {
        // It counts like any other root in memory until it is dropped.
        let Ok(_held) = shared.keyring.expect_root(slot.epoch) else {
            continue;
        };
        match request_shares(shared, slot, &root).await? {
            Ok(_shares) => return Ok(ReconstructionResult::Complete),
            // No holder releases a share of a root that has been replaced in the meantime.
            Err(_) if own_root(shared)?.is_some_and(|(now, _)| now != slot) => {}
            Err(missing) => return Ok(ReconstructionResult::Missing(missing, root.sharing.threshold)),
        }
    }
    Ok(ReconstructionResult::NotGranted)
}

/// Returns the current root's slot and row, if the root is granted to this process.
fn own_root(shared: &NodeContext) -> Result<Option<(Slot, RootRow)>, NodeError> {
    let node = shared.config.node_id;
    let current = shared.groups()?.control().with_view(|view| {
        let Some(epoch) = control::epoch(view)? else {
            return Ok(None);
        };
        let is_granted = control::was_granted(view, epoch.epoch, node, &shared.boot)?;
        let root = control::current_root(view, &epoch)?.filter(|_| is_granted);
        Ok::<_, Fault>(root.zip(Some(slot_of(&epoch)?)))
    })??;
    Ok(current.map(|(root, slot)| (slot, root)))
}

fn too_few(missing: &[NodeId], threshold: u8) -> ApiError {
    let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
    let message = format!(
        "the cluster could not be unsealed again: that requires {threshold} shares of the root key, and \
         the vaults of nodes {} do not release theirs; start or replace these nodes first",
        missing.join(", ")
    );
    ApiError::new(ErrorCode::FailedPrecondition, "TOO_FEW_SHARES", message)
}
