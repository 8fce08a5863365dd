//! The rows of batches, and of each node's last one.

use eunoe_types::{DecodeError, Fault, NodeId, TimeMs};

use crate::control::query::index_of;
use crate::encoding::{AtMost, row};
use crate::state_view::decoded;
use crate::{ScanRange, StateView, table};

/// The most bytes of a batch's events.
pub const AUDIT_BATCH_BYTES_MAX: usize = 128 << 10;

/// The events that a node has anchored together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditBatch {
    /// The time from which its retention counts.
    pub time: TimeMs,
    /// An `eunoe.record.v1.AuditBatch`.
    pub events: Vec<u8>,
}

row! { AuditBatch { time, events: AtMost(AUDIT_BATCH_BYTES_MAX) } }

impl AuditBatch {
    pub(super) fn key(leaf: u64) -> Vec<u8> {
        table::key(table::AUDIT_BATCH, &[&leaf.to_be_bytes()])
    }

    /// Decodes a row into the index of its leaf and its batch.
    pub(crate) fn of_row(key: &[u8], value: &[u8]) -> Result<(u64, Self), DecodeError> {
        let batch = Self::decode(value)?;
        Ok((index_of(&key[1..])?, batch))
    }
}

/// A node's last batch. The default stands for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AuditHead {
    /// Its number among the node's batches, from 1.
    pub number: u64,
    /// Its digest.
    pub digest: [u8; 32],
}

row! { AuditHead { number, digest } }

impl AuditHead {
    pub(super) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::AUDIT_HEAD, &[&node.0.to_be_bytes()])
    }
}

/// Returns a node's last batch.
pub fn audit_head(view: &dyn StateView, node: NodeId) -> Result<AuditHead, Fault> {
    Ok(decoded(view, &AuditHead::key(node), AuditHead::decode)?.unwrap_or_default())
}

/// Returns batches with their leaves, from the leaf `from` on, until they exceed [`AUDIT_BATCH_BYTES_MAX`].
pub fn audit_batches(
    view: &dyn StateView,
    from: u64,
    rows_max: usize,
) -> Result<Vec<(u64, AuditBatch)>, Fault> {
    let rows = view.scan(&ScanRange {
        from: &AuditBatch::key(from),
        to: &table::after_prefix(&[table::AUDIT_BATCH]),
        backward: false,
        rows_max,
        bytes_max: AUDIT_BATCH_BYTES_MAX,
    })?;
    rows.iter()
        .map(|(key, value)| Ok(AuditBatch::of_row(key, value)?))
        .collect()
}
