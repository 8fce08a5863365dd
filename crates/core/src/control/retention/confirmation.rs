//! Confirmations of the time: the only way in which the stored time goes back.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs};

use super::command::{decode_clocks, encode_clocks};
use crate::control::query::index_of;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Sets the stored time to what a majority of the clocks show, whether that is later or earlier. It changes
/// no key, so a fenced or erased key stays so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmTime {
    /// The number of confirmations before this one. A delayed or repeated command therefore has no effect.
    pub after: u64,
    /// Clock readings of nodes.
    pub clocks: Vec<(NodeId, TimeMs)>,
}

impl ConfirmTime {
    pub(in super::super) fn encode(&self, e: &mut Encoder) {
        encode_clocks(&self.clocks, e.varint(self.after));
    }

    pub(in super::super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            after: d.varint()?,
            clocks: decode_clocks(d)?,
        })
    }
}

/// Returns how many times the time has been confirmed.
pub fn time_confirmations(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(decoded(view, &confirmations_key(), index_of)?.unwrap_or_default())
}

pub(super) fn confirmations_key() -> Vec<u8> {
    table::key(table::TIME_CONFIRMATIONS, &[])
}
