//! The rows of batches, and of each node's last one.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs};

use crate::control::query::index_of;
use crate::state_view::decoded;
use crate::{FORMAT, ScanRange, StateView, known_format, table};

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

impl AuditBatch {
    pub(super) fn key(leaf: u64) -> Vec<u8> {
        table::key(table::AUDIT_BATCH, &[&leaf.to_be_bytes()])
    }

    pub(super) fn encode_into(&self, e: &mut Encoder) {
        e.varint(self.time.0).bytes(&self.events);
    }

    pub(super) fn decode_from(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let time = TimeMs(d.varint()?);
        let events = Some(d.bytes()?).filter(|events| events.len() <= AUDIT_BATCH_BYTES_MAX);
        let events = events.ok_or(DecodeError::Range)?.to_vec();
        Ok(Self { time, events })
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        self.encode_into(e.u8(FORMAT));
        e.finish()
    }

    /// Decodes a row into the index of its leaf and its batch.
    pub(crate) fn of_row(key: &[u8], value: &[u8]) -> Result<(u64, Self), DecodeError> {
        let mut d = Decoder::new(value);
        known_format(&mut d)?;
        let batch = Self::decode_from(&mut d)?;
        d.finish()?;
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

impl AuditHead {
    pub(super) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::AUDIT_HEAD, &[&node.0.to_be_bytes()])
    }

    pub(super) fn encode(self) -> Vec<u8> {
        let mut e = Encoder::new();
        e.u8(FORMAT).varint(self.number).fixed(&self.digest);
        e.finish()
    }

    pub(crate) fn decode(value: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(value);
        known_format(&mut d)?;
        let number = d.varint()?;
        let digest = d.array()?;
        d.finish().map(|()| Self { number, digest })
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
