//! The command and query for the optional distance limit. A node is suspended if its round-trip times do not
//! show it to be within the limit (ADR 0014).
//!
//! One slow reply proves nothing, and neither does one node's attestation. A node is beyond the limit only if
//! a majority of all nodes attest so, and each of them is itself shown to be within the limit of a majority.
//! If the whole network is slow, no node qualifies, so none is suspended.

use eunoe_evidence::reach_km;
use eunoe_types::{Fault, TimeMs};

use super::latency::PeerLatency;
use crate::control::query::index_of;
use crate::encoding::fields;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Sets or removes the limit on a node's distance from the majority. Nodes beyond it are suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LimitDistance {
    /// The limit in kilometres; 0 removes it.
    pub km: u64,
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

fields! { LimitDistance { km, time } }

impl PeerLatency {
    /// Whether this shows that the peer's data is within `km` kilometres. A proof of its key alone is not
    /// enough, because the key could be anywhere.
    pub fn shows_within(&self, km: u64) -> bool {
        self.data_micros
            .is_some_and(|micros| reach_km(micros.get()) <= km)
    }
}

/// Returns the distance limit in kilometres, if an operator has set one.
pub fn distance_limit(view: &dyn StateView) -> Result<Option<u64>, Fault> {
    decoded(view, &[table::DISTANCE_LIMIT], index_of)
}
