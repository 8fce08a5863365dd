//! Admits nodes, marks them as leaving, and removes them.

use eunoe_types::{Fault, NodeId, TimeMs};

use super::approval;
use crate::control::query::{genesis, is_admitted, node};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::apply::{latency, suspension};
use crate::control::residency::placement::judge_place;
use crate::control::row::{NODES_MAX, NodeRow, NodeState};
use crate::control::transparency::apply::log_key;
use crate::control::transparency::event::Event;
use crate::{Txn, table};

/// Admits a node; `judges` is of how many nodes it took the verdicts, if it did.
pub(crate) fn admit(
    txn: &mut Txn<'_>,
    new: &NodeRow,
    time: TimeMs,
    judges: Option<u64>,
) -> Result<Answer, Fault> {
    let row = NodeRow {
        state: NodeState::Admitted,
        ..new.clone()
    };
    match node(txn, new.id)? {
        // The same admission again, after an answer that got lost.
        Some(known) if known == row => return Ok(Ok(Reply::Done)),
        // It was about to leave, and stays after all.
        Some(known) if known.state == NodeState::Leaving && known.is_as(&row) => {}
        Some(_) => return Ok(Err(Rejection::NodeIdUsed)),
        None => {}
    }
    txn.put(NodeRow::key(new.id), row.encode());
    let event = match judges {
        Some(judges) => Event::new().number("judges", judges),
        None => Event::new(),
    };
    event
        .number("node", new.id.0)
        .text("site", &new.site)
        .bytes("spki_sha256", &new.spki_sha256)
        .text("t", "eunoe/node-admitted@v1")
        .number("time", time.0)
        .record_of_place(txn)?;
    Ok(Ok(Reply::Done))
}

/// Nodes leave one after the other: of those that leave none gets a share, and two could leave too few others.
pub(crate) fn let_leave(txn: &mut Txn<'_>, id: NodeId) -> Result<Answer, Fault> {
    for (_, row) in txn.scan_prefix(&[table::NODE], None, NODES_MAX)? {
        let other = NodeRow::decode(&row)?;
        if other.id != id && other.state == NodeState::Leaving {
            return Ok(Err(Rejection::AnotherLeaves));
        }
    }
    go_on(txn, id, NodeState::Leaving, "eunoe/node-leaving@v1")
}

pub(crate) fn remove(txn: &mut Txn<'_>, id: NodeId) -> Result<Answer, Fault> {
    if is_admitted(txn, id)? {
        log_key::retire(txn)?;
    }
    go_on(txn, id, NodeState::Removed, "eunoe/node-removed@v1")
}

/// Takes a node to a later state of its life. One that is removed stays so.
fn go_on(txn: &mut Txn<'_>, id: NodeId, state: NodeState, event: &str) -> Result<Answer, Fault> {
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
    }
    Event::new()
        .number("node", id.0)
        .text("t", event)
        .record_of_place(txn)?;
    Ok(Ok(Reply::Done))
}

/// Admits a node, if the policy allows its site and most nodes speak for its certificate.
///
/// The day is the proposer's, but none before the realm began: a clock that is behind opens no old border.
pub(super) fn admit_allowed(txn: &mut Txn<'_>, new: &NodeRow, time: TimeMs) -> Result<Answer, Fault> {
    if genesis(txn)?.is_none() {
        return Ok(Err(Rejection::NoGenesis));
    }
    // What was admitted is not judged again: the same call may come a second time.
    if node(txn, new.id)?.is_none()
        && let Err(rejection) = judge_place(txn, &new.site, time)?
    {
        return Ok(Err(rejection));
    }
    match approval::approve(txn, new, time)? {
        Ok(judges) => admit(txn, new, time, judges),
        Err(rejection) => Ok(Err(rejection)),
    }
}
