//! What follows from the end of a lease: the memory of a process that has none holds no key. Whoever grants leases says so
//! of a node that stands in the way of an erasure and does not speak itself (erasure.md §4.6, R3).

use eunoe_core::StateView;
use eunoe_core::control::{self, HolderRow, LeaseOver, Standing};
use eunoe_types::{Fault, NodeId};

use super::attester::{Registered, UNSIGNED};
use crate::context::Shared;
use crate::env;

/// A node whose memory stands in the way of an erasure, and whose lease is over.
pub(crate) fn to_say(view: &dyn StateView, shared: &Shared) -> Result<Option<LeaseOver>, Fault> {
    let Some(epoch) = control::epoch(view)? else {
        return Ok(None);
    };
    let Some(group) = shared.group(eunoe_types::GroupId::CONTROL) else {
        return Ok(None);
    };
    let (term, now_ms) = (group.leadership().term, shared.keyring.lease().now_ms());
    // Asked of every node, so that the term is known from its beginning on.
    let silent = |node: NodeId| shared.granted.silent_ms(node, term, now_ms);
    let held = control::holders(view)?.into_iter();
    let others = held.filter(|(node, _)| *node != shared.config.node_id);
    let silent = others.map(|(node, holder)| (node, holder, silent(node)));
    // How long its lease may last says the holder itself, in the log: this node's configuration may be another one.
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

/// Whether an erasure waits for old roots to be gone.
fn is_waited_for(view: &dyn StateView, epoch: u64) -> Result<bool, Fault> {
    Ok(Standing::read(view)?.destroyed_before() < epoch)
}
