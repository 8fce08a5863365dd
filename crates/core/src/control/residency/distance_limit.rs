//! Nodes that are suspended because others no longer show them to be near, in clusters whose operator wants that (ADR 14).
//!
//! One late answer proves nothing, and one node's word is no verdict. So a node is far by the words of more than half of all nodes,
//! who are shown to be near each other. Where the network is slow everywhere nobody is, and then nobody is far.

use eunoe_evidence::reach_km;
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, TimeMs};

use super::latency::Answered;
use crate::control::query::index_of;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Has nodes suspended that are too far from most others, or ends that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitDistance {
    /// How many kilometres are too far; 0 ends it.
    pub km: u64,
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

impl LimitDistance {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.km).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            km: d.varint()?,
            time: TimeMs(d.varint()?),
        })
    }
}

impl Answered {
    /// Whether this shows that the node's data is within so many kilometres. Its key alone can be anywhere.
    pub fn shows_within(&self, km: u64) -> bool {
        self.data_micros
            .is_some_and(|micros| reach_km(micros.get()) <= km)
    }
}

/// How many kilometres from most others are too far for a node, if an operator said so.
pub fn distance_limit(view: &dyn StateView) -> Result<Option<u64>, Fault> {
    decoded(view, &[table::DISTANCE_LIMIT], index_of)
}
