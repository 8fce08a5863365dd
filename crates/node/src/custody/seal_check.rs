//! Whether a seal could be taken off again. A sealed cluster has the root in no memory, so that vaults which do not give their
//! shares then are the end of all data.

use std::sync::Arc;

use eunoe_core::control::{self, RootRow};
use eunoe_types::{ErrorCode, Fault, NodeId};
use eunoe_vault::Slot;

use super::custodian::slot_of;
use super::unseal;
use crate::api_error::{ApiError, ApiResult};
use crate::context::Shared;
use crate::error::NodeError;

/// Puts the root together from the vaults, as it would have to be after the seal.
///
/// # Errors
///
/// FAILED_PRECONDITION `TOO_FEW_SHARES` with the nodes whose vaults do not give their shares; UNAVAILABLE `NODE_SEALED` if this
/// node is given none, because it has no root itself.
pub async fn try_vaults(shared: &Arc<Shared>) -> ApiResult<()> {
    match missing_shares(shared).await {
        Ok(Tried::Whole) => Ok(()),
        Ok(Tried::Missing(nodes, threshold)) => Err(too_few(&nodes, threshold)),
        Ok(Tried::NotNamed) => Err(ApiError::unavailable(
            "NODE_SEALED",
            "this node has no root key, so the vaults of others do not answer it; ask another one",
        )),
        Err(error) => {
            shared.fail(error);
            Err(ApiError::stopping())
        }
    }
}

enum Tried {
    /// The vaults have the root.
    Whole,
    /// These holders gave no share, and it takes so many.
    Missing(Vec<NodeId>, u8),
    /// The log does not name this process for the current root.
    NotNamed,
}

async fn missing_shares(shared: &Arc<Shared>) -> Result<Tried, NodeError> {
    while let Some((slot, root)) = own_root(shared)? {
        // Counted like any other root in memory until it is dropped.
        let Ok(_held) = shared.keyring.expect_root(slot.epoch) else {
            continue;
        };
        match unseal::ask_holders(shared, slot, &root).await? {
            Ok(_whole) => return Ok(Tried::Whole),
            // Of a root that was replaced meanwhile nobody gives a share.
            Err(_) if own_root(shared)?.is_some_and(|(now, _)| now != slot) => {}
            Err(missing) => return Ok(Tried::Missing(missing, root.sharing.threshold)),
        }
    }
    Ok(Tried::NotNamed)
}

/// The current root as the log has it, if it names this process for it.
fn own_root(shared: &Shared) -> Result<Option<(Slot, RootRow)>, NodeError> {
    let process = (shared.config.node_id, &shared.boot);
    let current = shared.groups()?.control().with_view(|view| {
        let Some(epoch) = control::epoch(view)? else {
            return Ok(None);
        };
        let is_named = control::was_granted(view, epoch.epoch, process)?;
        let root = control::current_root(view, &epoch)?.filter(|_| is_named);
        Ok::<_, Fault>(root.zip(Some(slot_of(&epoch)?)))
    })??;
    Ok(current.map(|(root, slot)| (slot, root)))
}

fn too_few(missing: &[NodeId], threshold: u8) -> ApiError {
    let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
    let message = format!(
        "nobody could unseal the cluster again: that takes {threshold} shares of the root key, and the vaults of nodes {} do not \
         give theirs; start or replace these nodes first",
        missing.join(", ")
    );
    ApiError::new(ErrorCode::FailedPrecondition, "TOO_FEW_SHARES", message)
}
