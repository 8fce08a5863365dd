//! Upper bounds on the distances between nodes, from their signed round-trip measurements.

use std::collections::BTreeSet;

use super::{Residency, ResidencyError};
use crate::distance::reach_km;
use crate::leaf::{Leaf, PeerRoundTrip, RoundTrips};
use crate::node_keys::NodeKeys;

/// The age in milliseconds after which a measurement is stale. A node attests its measurements daily, even if
/// they are unchanged.
const MAX_AGE_MS: u64 = 2 * 24 * 3_600_000;

/// One node's measurement of a peer, which bounds the distance to the holder of the peer's key and to its
/// data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Distance {
    /// The measuring node.
    pub by: u64,
    /// The responding node.
    pub peer: u64,
    /// The round-trip time in microseconds.
    pub round_trip_us: u64,
    /// When `by` attested the measurement, in milliseconds since the Unix epoch.
    pub time_ms: u64,
    /// The maximum distance of the responder, in kilometres.
    pub within_km: u64,
    /// The bound for the response that also proved possession of the cluster's data; `None` if there was no
    /// such response.
    pub data: Option<DataDistance>,
    /// The minimum distance in kilometres between the two nodes' recorded sites; `None` if either has no
    /// record.
    pub apart_km: Option<u64>,
}

/// The distance bound for a proof of possession of rows that all nodes store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataDistance {
    /// The round-trip time in microseconds.
    pub round_trip_us: u64,
    /// The maximum distance of the responder, in kilometres.
    pub within_km: u64,
}

/// Why the measurements do not prove the required distance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotShown {
    /// A response arrived faster than light could travel between the sites.
    #[error(
        "node {peer} responded to node {by} faster than light travels between their sites: one of the \
         nodes, or a holder of its key, is elsewhere, or a site record is wrong"
    )]
    TooNear {
        /// The measuring node.
        by: u64,
        /// The responding node.
        peer: u64,
    },
    /// No other active node measured a short enough round trip.
    #[error("no other node shows that node {node} is within {km} km of it")]
    TooFar {
        /// The node.
        node: u64,
        /// The required distance.
        km: u64,
    },
    /// The node's key is within the distance, but nothing shows that its data is too.
    #[error(
        "no other node shows that the data of node {node} is within {km} km of it, although the node's key \
         is"
    )]
    DataTooFar {
        /// The node.
        node: u64,
        /// The required distance.
        km: u64,
    },
    /// Each of two nodes is close to some node, but nothing bounds the distance between their groups.
    #[error(
        "nodes {one} and {other} are not connected by a chain of nodes shown to be within {km} km of each \
         other"
    )]
    Apart {
        /// The first node.
        one: u64,
        /// A node that is not connected to it.
        other: u64,
        /// The required distance.
        km: u64,
    },
}

impl Distance {
    /// Whether the response arrived faster than light could travel between the two nodes' recorded sites.
    pub fn is_too_near(&self) -> bool {
        self.apart_km.is_some_and(|apart| apart > self.within_km)
    }
}

impl Residency {
    /// Checks that each member that is not suspended has its key and its data within `km` kilometres of
    /// another, that such pairs connect all of them, and that none is closer than its site allows.
    pub fn require_within(&self, km: u64) -> Result<(), NotShown> {
        let is_active = |id: &u64| {
            let node = self.nodes.get(id);
            node.is_some_and(|node| !node.is_removed && !node.is_suspended())
        };
        let known = self.distances.iter();
        let mut known: Vec<&Distance> = known
            .filter(|one| is_active(&one.by) && is_active(&one.peer))
            .collect();
        if let Some(Distance { by, peer, .. }) = known.iter().find(|one| one.is_too_near()) {
            return Err(NotShown::TooNear { by: *by, peer: *peer });
        }
        // Ignore a node's measurements of itself, and stale ones, which may predate a relocation.
        known.retain(|one| one.by != one.peer && self.until_ms.abs_diff(one.time_ms) <= MAX_AGE_MS);
        let is_shown = |node: &u64| known.iter().any(|one| one.peer == *node && one.within_km <= km);
        if let Some(node) = self.nodes.keys().find(|node| is_active(node) && !is_shown(node)) {
            return Err(NotShown::TooFar { node: *node, km });
        }
        known.retain(|one| one.data.is_some_and(|data| data.within_km <= km));
        let has_data = |node: &u64| known.iter().any(|one| one.peer == *node);
        if let Some(node) = self.nodes.keys().find(|node| is_active(node) && !has_data(node)) {
            return Err(NotShown::DataTooFar { node: *node, km });
        }
        let Some(one) = self.nodes.keys().copied().find(|node| is_active(node)) else {
            return Ok(());
        };
        let connected = connected_nodes(one, &known);
        let other = self
            .nodes
            .keys()
            .find(|node| is_active(node) && !connected.contains(node));
        other.map_or(Ok(()), |other| {
            Err(NotShown::Apart {
                one,
                other: *other,
                km,
            })
        })
    }

    fn distances_by(&self, round_trips: &RoundTrips) -> Vec<Distance> {
        let location = |node: u64| {
            let site = &self.nodes.get(&node)?.site;
            Some(self.sites.get(site)?.coordinates)
        };
        let data = |round_trip_us: u64| DataDistance {
            round_trip_us,
            within_km: reach_km(round_trip_us),
        };
        let distance = |answer: &PeerRoundTrip| Distance {
            by: round_trips.node,
            peer: answer.peer,
            round_trip_us: answer.micros,
            time_ms: round_trips.time_ms,
            within_km: reach_km(answer.micros),
            data: answer.data_micros.map(data),
            apart_km: location(round_trips.node)
                .zip(location(answer.peer))
                .map(|(one, other)| one.apart_km(other)),
        };
        round_trips.answers.iter().map(distance).collect()
    }
}

/// Returns the nodes that these pairs connect to `node`, including itself.
fn connected_nodes(node: u64, pairs: &[&Distance]) -> BTreeSet<u64> {
    let mut connected = BTreeSet::from([node]);
    loop {
        let before = connected.len();
        for Distance { by, peer, .. } in pairs {
            if connected.contains(by) || connected.contains(peer) {
                connected.extend([*by, *peer]);
            }
        }
        if connected.len() == before {
            return connected;
        }
    }
}

/// Verifies the signatures of `measurements` with the node keys in `entries`, and returns the distances.
pub(super) fn distances(
    realm: &[u8; 16],
    residency: &Residency,
    entries: &[Vec<u8>],
    measurements: &[Vec<u8>],
) -> Result<Vec<Distance>, ResidencyError> {
    let mut keys = NodeKeys::default();
    let mut distances = Vec::new();
    for (place, entry) in entries.iter().chain(measurements).enumerate() {
        let leaf = Leaf::parse(entry).map_err(|error| ResidencyError::Entry { place, error })?;
        if let Some((node, signed)) = leaf.signer() {
            let checked = keys.check(realm, node, &leaf, signed);
            checked.map_err(|error| ResidencyError::Word { node, error })?;
        }
        if let Leaf::RoundTrips(round_trips) = &leaf {
            distances.extend(residency.distances_by(round_trips));
        } else if place >= entries.len() {
            return Err(ResidencyError::Field("measured"));
        }
    }
    Ok(distances)
}
