//! Round-trip times from a node to its peers, as attested by that node.

use super::{Signed, Statement, type_error};
use crate::json::{JsonError, Object};

/// A peer's round-trip times, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerRoundTrip {
    pub(crate) peer: u64,
    /// Time for the response that only the holder of the peer's key can give.
    pub(crate) micros: u64,
    /// Time for the response that only a holder of the peer's data can give, or `None` if there was none.
    pub(crate) data_micros: Option<u64>,
}

/// A node's attestation of the round-trip time to each of these peers, in microseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RoundTrips {
    pub(crate) node: u64,
    pub(crate) answers: Vec<PeerRoundTrip>,
    pub(crate) time_ms: u64,
    pub(crate) signed: Signed,
}

impl RoundTrips {
    pub(super) fn read(leaf: &Object<'_>) -> Result<Self, JsonError> {
        leaf.expect_only(&["data", "micros", "node", "peers", "sig", "t", "time"])?;
        let peers = leaf.numbers("peers")?;
        let micros = leaf.numbers("micros")?;
        let data = leaf.numbers("data")?;
        for (name, numbers) in [("micros", &micros), ("data", &data)] {
            if peers.len() != numbers.len() {
                return Err(type_error(name, "a number for each of the peers"));
            }
        }
        let round_trip = |((peer, micros), data): ((u64, u64), u64)| PeerRoundTrip {
            peer,
            micros,
            data_micros: (data > 0).then_some(data),
        };
        Ok(Self {
            node: leaf.number("node")?,
            answers: peers.into_iter().zip(micros).zip(data).map(round_trip).collect(),
            time_ms: leaf.number("time")?,
            signed: Signed::read(Statement::RoundTrips, leaf)?,
        })
    }
}
