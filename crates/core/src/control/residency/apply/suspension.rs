//! Suspends and readmits nodes.

use eunoe_types::{Fault, NodeId};

use super::distance_limit;
use crate::Txn;
use crate::control::membership::apply::approval;
use crate::control::query::{is_admitted, node};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::placement::judge_place;
use crate::control::residency::suspension::{Readmit, Suspend, SuspensionRow, is_suspended};
use crate::control::transparency::event::Event;

/// Suspends a node. One that is already suspended keeps its original reason.
pub(crate) fn suspend(txn: &mut Txn<'_>, said: &Suspend) -> Result<Answer, Fault> {
    if !is_admitted(txn, said.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if is_suspended(txn, said.node)? {
        return Ok(Ok(Reply::Done));
    }
    let row = SuspensionRow {
        reason: said.reason,
        evidence: said.evidence,
        since: said.time,
    };
    txn.put(SuspensionRow::key(said.node), row.encode());
    approval::forget(txn, said.node)?;
    Event::new()
        .bytes("evidence", &said.evidence)
        .number("node", said.node.0)
        .text("reason", said.reason.name())
        .text("t", "eunoe/node-suspended@v1")
        .number("time", said.time.0)
        .record_of_place(txn)?;
    Ok(Ok(Reply::Done))
}

/// Ends a node's suspension, if the placement policy still allows its site.
pub(crate) fn readmit(txn: &mut Txn<'_>, said: &Readmit) -> Result<Answer, Fault> {
    let Some(node) = node(txn, said.node)?.filter(|node| node.state.is_admitted()) else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    if !is_suspended(txn, said.node)? {
        return Ok(Ok(Reply::Done));
    }
    if let Err(rejection) = judge_place(txn, &node.site, said.time)? {
        return Ok(Err(rejection));
    }
    if distance_limit::is_far(txn, said.node)? {
        return Ok(Err(Rejection::NodeFar));
    }
    forget(txn, said.node);
    Event::new()
        .bytes("evidence", &said.evidence)
        .number("node", said.node.0)
        .text("t", "eunoe/node-readmitted@v1")
        .number("time", said.time.0)
        .record_of_place(txn)?;
    Ok(Ok(Reply::Done))
}

/// Deletes a node's suspension, on readmission or removal.
pub(crate) fn forget(txn: &mut Txn<'_>, node: NodeId) {
    txn.delete(SuspensionRow::key(node));
}
