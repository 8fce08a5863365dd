//! Suspends and readmits nodes.

use eunoe_types::{Fault, NodeId};

use super::distance_limit;
use crate::Txn;
use crate::control::membership::apply::approval;
use crate::control::query::{is_admitted, node};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::placement::check_site;
use crate::control::residency::suspension::{Readmit, Suspend, SuspensionRow, is_suspended};
use crate::control::transparency::event::Event;

/// Suspends a node. One that is already suspended keeps its original reason.
pub(crate) fn suspend(txn: &mut Txn<'_>, request: &Suspend) -> Result<Answer, Fault> {
    if !is_admitted(txn, request.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if is_suspended(txn, request.node)? {
        return Ok(Ok(Reply::Done));
    }
    let row = SuspensionRow {
        reason: request.reason,
        evidence: request.evidence,
        since: request.time,
    };
    txn.put(SuspensionRow::key(request.node), row.encode());
    approval::forget(txn, request.node)?;
    Event::new()
        .bytes("evidence", &request.evidence)
        .number("node", request.node.0)
        .text("reason", request.reason.name())
        .text("t", "eunoe/node-suspended@v1")
        .number("time", request.time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

/// Ends a node's suspension, if the placement policy still allows its site.
pub(crate) fn readmit(txn: &mut Txn<'_>, request: &Readmit) -> Result<Answer, Fault> {
    let Some(node) = node(txn, request.node)?.filter(|node| node.state.is_admitted()) else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    if !is_suspended(txn, request.node)? {
        return Ok(Ok(Reply::Done));
    }
    if let Err(rejection) = check_site(txn, &node.site, request.time)? {
        return Ok(Err(rejection));
    }
    if distance_limit::is_far(txn, request.node)? {
        return Ok(Err(Rejection::NodeTooFar));
    }
    forget(txn, request.node);
    Event::new()
        .bytes("evidence", &request.evidence)
        .number("node", request.node.0)
        .text("t", "eunoe/node-readmitted@v1")
        .number("time", request.time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

/// Deletes a node's suspension, on readmission or removal.
pub(crate) fn forget(txn: &mut Txn<'_>, node: NodeId) {
    txn.delete(SuspensionRow::key(node));
}
