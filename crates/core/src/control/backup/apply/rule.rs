//! Enables backups when a node reports a destination, and disables them at an operator's request.

use eunoe_types::{Fault, NodeId};

use crate::control::backup::rule::{
    destination_key, enabled_key, nodes_by_destination, reported_destination,
};
use crate::control::backup::sets::ExportRow;
use crate::control::membership::recovery::is_recovery_holder;
use crate::control::query::{admitted, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::{Capability, Txn};

/// Records whether a node has a backup destination. Removing a destination never disables backups, because it
/// may be a mistake.
pub(crate) fn report(txn: &mut Txn<'_>, node: NodeId, has_destination: bool) -> Result<Answer, Fault> {
    if !Capability::BackupRule.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    // A recovery holder exports nothing.
    if !is_admitted(txn, node)? || is_recovery_holder(txn, node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    txn.put(destination_key(node), vec![u8::from(has_destination)]);
    if has_destination {
        txn.put(enabled_key(), Vec::new());
    } else if !txn.contains(&enabled_key())? && all_have_reported(txn)? {
        // No node has had a destination at version 7. Backups were turned off under an earlier release, which
        // did that by configuration alone and left its last export on record.
        txn.delete(ExportRow::key());
    }
    Ok(Ok(Reply::Done))
}

fn all_have_reported(txn: &Txn<'_>) -> Result<bool, Fault> {
    for node in admitted(txn)? {
        if !is_recovery_holder(txn, node)? && reported_destination(txn, node)?.is_none() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Disables backups. Holders then destroy the shares that the last exported key trees need.
pub(crate) fn disable(txn: &mut Txn<'_>) -> Result<Answer, Fault> {
    if !Capability::BackupRule.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    if !nodes_by_destination(txn, true)?.is_empty() {
        return Ok(Err(Rejection::DestinationConfigured));
    }
    txn.delete(enabled_key());
    txn.delete(ExportRow::key());
    Ok(Ok(Reply::Done))
}
