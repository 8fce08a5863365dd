//! Lease expiry. A process without a lease holds no keys. If an unresponsive node blocks an erasure, the
//! control group's leader attests that the node's lease has expired
//! (docs/design/erasure.md#leases-and-unsealing, rule R3).

use eunoe_core::StateView;
use eunoe_core::control::{self, DestructionStatus, HolderRow, LeaseExpired};
use eunoe_types::{Fault, NodeId};

use crate::context::NodeContext;
use crate::env;
use crate::signing::attester::{KeyRegistration, UNSIGNED};

/// Returns a signed expiry attestation for a node whose memory blocks an erasure and whose lease has expired.
pub(crate) fn next_lease_expiry(
    view: &dyn StateView,
    shared: &NodeContext,
) -> Result<Option<LeaseExpired>, Fault> {
    let Some(epoch) = control::epoch(view)? else {
        return Ok(None);
    };
    let Some(group) = shared.group(eunoe_types::GroupId::CONTROL) else {
        return Ok(None);
    };
    let term = group.leadership().term;
    let now_ms = shared.keyring.lease().now_ms();
    // Evaluate this for every node, so that the term is recorded from its start.
    let unleased = |node: NodeId| shared.granted_leases.unleased_ms(node, term, now_ms);
    let held = control::holders(view)?.into_iter();
    let others = held.filter(|(node, _)| *node != shared.config.node_id);
    let unleased = others.map(|(node, holder)| (node, holder, unleased(node)));
    // Use the lease duration that the holder recorded in the log: this node's configuration may differ.
    let has_expired = |holder: &HolderRow, waited_ms: u64| waited_ms >= holder.lease_expiry_ms();
    let expired: Vec<_> = unleased
        .filter(|(_, holder, waited_ms)| has_expired(holder, *waited_ms) && holder.in_memory() < epoch.epoch)
        .collect();
    if expired.is_empty() || !is_destruction_pending(view, epoch.epoch)? {
        return Ok(None);
    }
    if shared.signer.registration_status(view)? != KeyRegistration::Own {
        return Ok(None);
    }
    Ok(expired.first().map(|(node, holder, waited_ms)| {
        shared.signer.sign(LeaseExpired {
            node: *node,
            boot: holder.boot,
            epoch: epoch.epoch,
            waited_ms: *waited_ms,
            time: env::now(),
            by: shared.config.node_id,
            signature: UNSIGNED,
        })
    }))
}

/// Returns whether an erasure is waiting for old roots to be destroyed.
fn is_destruction_pending(view: &dyn StateView, epoch: u64) -> Result<bool, Fault> {
    Ok(DestructionStatus::read(view)?.destroyed_before() < epoch)
}
