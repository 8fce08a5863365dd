//! Lease expiry. A process without a lease holds no keys. If an unresponsive node blocks an erasure, the
//! control group's leader attests that the node's lease has expired
//! (docs/design/erasure.md#leases-and-unsealing, rule R3).

use eunoe_core::StateView;
use eunoe_core::control::{self, HolderRow, LeaseOver, Standing};
use eunoe_types::{Fault, NodeId};

use super::attester::{Registered, UNSIGNED};
use crate::context::Shared;
use crate::env;

/// Returns a signed expiry attestation for a node whose memory blocks an erasure and whose lease has expired.
pub(crate) fn to_say(view: &dyn StateView, shared: &Shared) -> Result<Option<LeaseOver>, Fault> {
    let Some(epoch) = control::epoch(view)? else {
        return Ok(None);
    };
    let Some(group) = shared.group(eunoe_types::GroupId::CONTROL) else {
        return Ok(None);
    };
    let (term, now_ms) = (group.leadership().term, shared.keyring.lease().now_ms());
    // Evaluate this for every node, so that the term is recorded from its start.
    let silent = |node: NodeId| shared.granted.silent_ms(node, term, now_ms);
    let held = control::holders(view)?.into_iter();
    let others = held.filter(|(node, _)| *node != shared.config.node_id);
    let silent = others.map(|(node, holder)| (node, holder, silent(node)));
    // Use the lease duration that the holder recorded in the log: this node's configuration may differ.
    let is_over = |holder: &HolderRow, waited_ms: u64| waited_ms >= holder.dark_after_ms();
    let over: Vec<_> = silent
        .filter(|(_, holder, waited_ms)| is_over(holder, *waited_ms) && holder.in_memory() < epoch.epoch)
        .collect();
    if over.is_empty() || !is_waited_for(view, epoch.epoch)? {
        return Ok(None);
    }
    if shared.signer.standing(view)? != Registered::Own {
        return Ok(None);
    }
    Ok(over.first().map(|(node, holder, waited_ms)| {
        shared.signer.sign(LeaseOver {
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
fn is_waited_for(view: &dyn StateView, epoch: u64) -> Result<bool, Fault> {
    Ok(Standing::read(view)?.destroyed_before() < epoch)
}
