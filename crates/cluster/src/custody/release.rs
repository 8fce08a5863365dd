//! Releases this node's share of a root, or the whole root, to another node.

use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_core::control::{self, EpochRow};
use eunoe_crypto::SecretBytes;
use eunoe_types::{BootId, Fault, NodeId};
use eunoe_vault::Slot;

use super::custodian::{pending_slot, slot_of};
use super::reconstruction::{own_deferred_share, own_share};
use crate::context::NodeContext;
use crate::node_error::NodeError;
use crate::peer::outcome::{RefusedGrant, RootPart};

/// How long a holder may take to catch up with the control group before it releases a share.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(3);

/// Releases this node's part of a root to a process that has a grant in the up-to-date log. A partitioned
/// holder releases nothing.
#[boxed]
pub async fn release(
    shared: &Arc<NodeContext>,
    node: NodeId,
    part: RootPart,
    slot: Slot,
    boot: BootId,
) -> Result<SecretBytes, RefusedGrant> {
    let groups = shared.groups().map_err(|_| RefusedGrant::NotRecorded)?;
    let confirmed = groups.control().read_barrier(BARRIER_TIMEOUT).await;
    confirmed.map_err(|_| RefusedGrant::NotRecorded)?;
    let oldest_epoch = groups.control().with_view(|view| {
        let Some(epoch) = control::epoch(view)? else {
            return Ok(None);
        };
        // If an attempt fails, its root can unwrap every key that is live now.
        let is_current_or_pending = pending_slot(&epoch) == Some(slot) || slot == slot_of(&epoch)?;
        let is_granted = control::was_granted(view, slot.epoch, node, &boot)?;
        let may_have = is_current_or_pending
            && is_granted
            && control::is_admitted(view, node)?
            && control::suspension(view, node)?.is_none()
            && !control::is_sealed(view)?;
        Ok::<_, Fault>(may_have.then_some(epoch.epoch))
    });
    let oldest_epoch = match oldest_epoch {
        Ok(Ok(Some(epoch))) => epoch,
        Ok(Ok(None)) => return Err(RefusedGrant::NotAdmitted),
        Ok(Err(_)) | Err(_) => return Err(RefusedGrant::NotRecorded),
    };
    // The requester has the node's certificate but may be an impostor. The real node runs as one process and
    // knows its boot id.
    if let Ok(state) = shared.peers.ping(node).await
        && state.boot != boot
        && state.lease_left_ms > 0
    {
        tracing::error!(
            %node,
            "two processes claim to be the same node; the later one gets no root. An attacker may have the \
             node's certificate and key"
        );
        return Err(RefusedGrant::NotAdmitted);
    }
    // The part counts as held until it is passed to the transport, which wipes its copy after sending.
    // Nothing is released if another epoch has started and this node is about to attest that it holds nothing
    // older; the requester then retries.
    let held = shared.keyring.expect_root(oldest_epoch);
    let _held = held.map_err(|_| RefusedGrant::NotRecorded)?;
    let own = match &part {
        RootPart::Share => own_share(shared, slot).await,
        RootPart::Deferred(deferred) => own_deferred_share(shared, slot, deferred).await,
        RootPart::Whole => own_root(shared, slot),
    };
    match own {
        Ok(Some(share)) => {
            tracing::info!(%node, ?part, "released a part of the root to a node");
            Ok(share)
        }
        Ok(None) => Err(RefusedGrant::Sealed),
        Err(error) => {
            tracing::error!(%error, "failed to release the part of the root");
            Err(RefusedGrant::NotRecorded)
        }
    }
}

/// Returns the root of `slot` from memory, if it is the current one and this node holds it.
fn own_root(shared: &NodeContext, slot: Slot) -> Result<Option<SecretBytes>, NodeError> {
    let Ok(keys) = shared.keyring.unsealed() else {
        return Ok(None);
    };
    let (root, commitment) = keys.root();
    let epoch = shared.groups()?.control().with_view(control::epoch)??;
    let is_current = |epoch: &EpochRow| epoch.root_commit == commitment && slot_of(epoch).ok() == Some(slot);
    Ok(epoch.as_ref().is_some_and(is_current).then_some(root))
}
