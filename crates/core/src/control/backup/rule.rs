//! Whether the cluster uses backups, and which nodes can export its key trees (docs/design/erasure.md, rule
//! R20). This is replicated, so that a node retains its share for a restore whatever its own configuration.

use eunoe_types::{DecodeError, Decoder, Fault, NodeId};

use super::sets::last_export;
use crate::control::erasure::query::holder;
use crate::control::query::{admitted, epoch};
use crate::state_view::decoded;
use crate::{StateView, table};

pub(crate) fn enabled_key() -> Vec<u8> {
    table::key(table::BACKUPS_ENABLED, &[])
}

pub(crate) fn destination_key(node: NodeId) -> Vec<u8> {
    table::key(table::DESTINATION, &[&node.0.to_be_bytes()])
}

pub(crate) fn decode_destination(value: &[u8]) -> Result<bool, DecodeError> {
    let mut d = Decoder::new(value);
    let has_destination = d.flag()?;
    d.finish()?;
    Ok(has_destination)
}

/// Returns whether a node last reported a backup destination, or `None` if it has not reported.
pub fn reported_destination(view: &dyn StateView, node: NodeId) -> Result<Option<bool>, Fault> {
    decoded(view, &destination_key(node), decode_destination)
}

/// Returns the admitted nodes whose last report equals `has_destination`, ordered by id.
pub fn nodes_by_destination(view: &dyn StateView, has_destination: bool) -> Result<Vec<NodeId>, Fault> {
    let mut found = Vec::new();
    for node in admitted(view)? {
        if reported_destination(view, node)? == Some(has_destination) {
            found.push(node);
        }
    }
    Ok(found)
}

/// Whether the cluster uses backups. Before cluster version 7, an export is the only record of that.
pub fn uses_backups(view: &dyn StateView) -> Result<bool, Fault> {
    Ok(view.get(&enabled_key())?.is_some() || last_export(view)?.is_some())
}

/// Whether a restore would still need an earlier root: backups are in use, and the current epoch's key trees
/// have not been exported yet. A node passes `has_destination` because its report may not be recorded yet.
pub fn awaits_export(view: &dyn StateView, has_destination: bool) -> Result<bool, Fault> {
    let Some(now) = epoch(view)? else {
        return Ok(false);
    };
    match last_export(view)? {
        Some(last) => Ok(last.epoch < now.epoch),
        None => Ok(has_destination || uses_backups(view)?),
    }
}

/// Returns the oldest epoch whose share of a former root `node` may retain, or `None` if it retains none. A
/// share from before the last export is not needed. One that the node attested as destroyed has reappeared
/// through a rollback and is always destroyed.
pub fn oldest_retained_epoch(
    view: &dyn StateView,
    node: NodeId,
    has_destination: bool,
) -> Result<Option<u64>, Fault> {
    if !awaits_export(view, has_destination)? {
        return Ok(None);
    }
    let attested = holder(view, node)?.map_or(0, |held| held.share);
    let exported = last_export(view)?.map_or(0, |last| last.epoch);
    Ok(Some(attested.max(exported)))
}
