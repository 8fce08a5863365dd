//! Records and withdraws requests to remove a node.

use eunoe_types::{Fault, NodeId};

use super::lifecycle::mark_leaving;
use crate::control::membership::removal::{RemovalCommand, RemovalRequest, pending_removal};
use crate::control::query::node;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::{Capability, Txn};

pub(crate) fn apply(txn: &mut Txn<'_>, command: RemovalCommand) -> Result<Answer, Fault> {
    if !Capability::RecordedRemovals.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    match command {
        RemovalCommand::Start(request) => start(txn, request),
        RemovalCommand::NotLost(id) => withdraw_lost(txn, id),
    }
}

fn start(txn: &mut Txn<'_>, request: RemovalRequest) -> Result<Answer, Fault> {
    let Some(row) = node(txn, request.node)? else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    if !row.state.is_admitted() {
        return Ok(Ok(Reply::Done));
    }
    // A lost node may be removed while another is leaving, because it may block that removal.
    if !request.lost
        && let Err(rejection) = mark_leaving(txn, request.node)?
    {
        return Ok(Err(rejection));
    }
    txn.put(RemovalRequest::key(request.node), request.encode());
    Ok(Ok(Reply::Done))
}

fn withdraw_lost(txn: &mut Txn<'_>, id: NodeId) -> Result<Answer, Fault> {
    if pending_removal(txn, id)?.is_some_and(|request| request.lost) {
        txn.delete(RemovalRequest::key(id));
    }
    Ok(Ok(Reply::Done))
}
