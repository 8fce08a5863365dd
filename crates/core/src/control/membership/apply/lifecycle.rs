//! Admits nodes, marks them as leaving, and removes them.

use eunoe_types::{Fault, NodeId, TimeMs};

use super::approval;
use crate::control::erasure::apply::epoch::abort_if_shared_with;
use crate::control::erasure::apply::purge;
use crate::control::membership::removal::RemovalRequest;
use crate::control::membership::revocation::revoked_key;
use crate::control::query::{genesis, is_admitted, node};
use crate::control::replicas;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::apply::{latency, suspension};
use crate::control::residency::placement::check_site;
use crate::control::row::{NODES_MAX, NodeRow, NodeState};
use crate::control::transparency::apply::log_key;
use crate::control::transparency::event::Event;
use crate::{Txn, table};

/// Admits a node. `approvers` is the number of nodes entitled to approve it, if approval was required.
pub(crate) fn admit(
    txn: &mut Txn<'_>,
    new: &NodeRow,
    time: TimeMs,
    approvers: Option<u64>,
) -> Result<Answer, Fault> {
    let row = NodeRow {
        state: NodeState::Admitted,
        ..new.clone()
    };
    match node(txn, new.id)? {
        // A retry of the same admission after a lost reply. It also cancels a removal as lost.
        Some(known) if known == row => return forget_removal(txn, new.id).map(|()| Ok(Reply::Done)),
        // The node was marked as leaving; admitting it again cancels that.
        Some(known) if known.state == NodeState::Leaving && known.eq_ignoring_state(&row) => {
            forget_removal(txn, new.id)?;
        }
        Some(_) => return Ok(Err(Rejection::NodeIdUsed)),
        None => {}
    }
    txn.put(NodeRow::key(new.id), row.encode());
    let event = match approvers {
        Some(approvers) => Event::new().number("judges", approvers),
        None => Event::new(),
    };
    event
        .number("node", new.id.0)
        .text("site", &new.site)
        .bytes("spki_sha256", &new.spki_sha256)
        .text("t", "eunoe/node-admitted@v1")
        .number("time", time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

/// Marks a node as leaving. Only one node may be leaving at a time: a leaving node gets no shares, so two
/// could leave too few holders.
pub(crate) fn mark_leaving(txn: &mut Txn<'_>, id: NodeId) -> Result<Answer, Fault> {
    for (_, row) in txn.scan_prefix(&[table::NODE], None, NODES_MAX)? {
        let other = NodeRow::decode(&row)?;
        if other.id != id && other.state == NodeState::Leaving {
            return Ok(Err(Rejection::AnotherLeaving));
        }
    }
    advance_node(txn, id, NodeState::Leaving, "eunoe/node-leaving@v1")
}

pub(crate) fn remove(txn: &mut Txn<'_>, id: NodeId) -> Result<Answer, Fault> {
    if is_admitted(txn, id)? {
        abort_if_shared_with(txn, id)?;
        log_key::retire(txn)?;
        replicas::apply::forget(txn, id)?;
        // The node may have sent unpurged files to others, and can no longer report that.
        purge::start_round(txn)?;
    }
    advance_node(txn, id, NodeState::Removed, "eunoe/node-removed@v1")
}

fn forget_removal(txn: &mut Txn<'_>, id: NodeId) -> Result<(), Fault> {
    let key = RemovalRequest::key(id);
    if txn.contains(&key)? {
        txn.delete(key);
    }
    Ok(())
}

/// Advances a node to a later lifecycle state. A removed node stays removed.
fn advance_node(txn: &mut Txn<'_>, id: NodeId, state: NodeState, event: &str) -> Result<Answer, Fault> {
    let Some(mut row) = node(txn, id)? else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    if row.state == state || row.state == NodeState::Removed {
        return Ok(Ok(Reply::Done));
    }
    row.state = state;
    txn.put(NodeRow::key(id), row.encode());
    if state == NodeState::Removed {
        suspension::forget(txn, id);
        latency::forget(txn, id);
        approval::forget(txn, id)?;
        forget_removal(txn, id)?;
    }
    Event::new()
        .number("node", id.0)
        .text("t", event)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

/// Admits a node if the policy allows its site and a majority approved its certificate.
///
/// The date is the proposer's, but no earlier than genesis, so that a slow clock cannot admit a country that
/// has since left.
pub(super) fn admit_allowed(txn: &mut Txn<'_>, new: &NodeRow, time: TimeMs) -> Result<Answer, Fault> {
    if genesis(txn)?.is_none() {
        return Ok(Err(Rejection::NoGenesis));
    }
    if revoked_key(txn, &new.spki_sha256)?.is_some() {
        return Ok(Err(Rejection::KeyRevoked));
    }
    // A known node is not checked again, because the command may be a retry.
    if node(txn, new.id)?.is_none()
        && let Err(rejection) = check_site(txn, &new.site, time)?
    {
        return Ok(Err(rejection));
    }
    match approval::consume_approvals(txn, new, time)? {
        Ok(approvers) => admit(txn, new, time, approvers),
        Err(rejection) => Ok(Err(rejection)),
    }
}
