//! How far away nodes were from each other at most, as they measured and signed it.

use std::collections::BTreeSet;

use super::{Residency, ResidencyError};
use crate::distance::reach_km;
use crate::leaf::{Answered, Leaf, RoundTrips};
use crate::node_keys::NodeKeys;

/// Milliseconds after which a word is none about now. A node says every day what it measured, whether or not it is the same.
const NEW_MS: u64 = 2 * 24 * 3_600_000;

/// What a node measured of another one: whoever answered with that one's key was so near, and so was its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Distance {
    /// Who asked.
    pub by: u64,
    /// Who answered.
    pub peer: u64,
    /// Microseconds from the question to the answer.
    pub round_trip_us: u64,
    /// When `by` said so, in milliseconds since 1970.
    pub time_ms: u64,
    /// From how many kilometres away the answer came at most.
    pub within_km: u64,
    /// The same of the answer that showed that the node has the cluster's data, too; none if there was no such answer.
    pub data: Option<DataDistance>,
    /// How many kilometres there are at least between the sites of the two, by the records of them; none if one has no record.
    pub apart_km: Option<u64>,
}

/// From how far away rows were shown that all nodes have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataDistance {
    /// Microseconds from the question to the answer.
    pub round_trip_us: u64,
    /// From how many kilometres away the answer came at most.
    pub within_km: u64,
}

/// Why measurements do not show what is asked of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotShown {
    /// An answer was there before light could have been.
    #[error(
        "node {peer} answered node {by} sooner than light goes between their sites: one of the two, or whoever has its key, is \
         elsewhere, or the record of a site is wrong"
    )]
    TooNear {
        /// Who asked.
        by: u64,
        /// Who answered.
        peer: u64,
    },
    /// No other node that is in no doubt had an answer so soon.
    #[error("no other node shows that node {node} is within {km} km of it")]
    TooFar {
        /// Which node.
        node: u64,
        /// What was asked for.
        km: u64,
    },
    /// The node's key is near, or what has it, and nothing shows that its data is there too.
    #[error(
        "no other node shows that the data of node {node} is within {km} km of it, where the node's key is"
    )]
    DataTooFar {
        /// Which node.
        node: u64,
        /// What was asked for.
        km: u64,
    },
    /// Both are near some node, and nothing says how far these are from each other.
    #[error(
        "nodes {one} and {other} do not hang together through nodes that are shown to be within {km} km of each other"
    )]
    Apart {
        /// The first node.
        one: u64,
        /// One that does not hang together with it.
        other: u64,
        /// What was asked for.
        km: u64,
    },
}

impl Distance {
    /// Whether the answer was there before light could have been, if both nodes are where the records of their sites say.
    pub fn is_too_near(&self) -> bool {
        self.apart_km.is_some_and(|apart| apart > self.within_km)
    }
}

impl Residency {
    /// Whether each node that is part of the cluster, and not suspended, is within `km` kilometres of another one, with its key and
    /// with its data, all of them hang together through such pairs, and none is nearer than its site can be.
    pub fn require_within(&self, km: u64) -> Result<(), NotShown> {
        let is_good = |id: &u64| {
            let node = self.nodes.get(id);
            node.is_some_and(|node| !node.is_removed && !node.is_suspended())
        };
        let known = self.distances.iter();
        let mut known: Vec<&Distance> = known
            .filter(|one| is_good(&one.by) && is_good(&one.peer))
            .collect();
        if let Some(Distance { by, peer, .. }) = known.iter().find(|one| one.is_too_near()) {
            return Err(NotShown::TooNear { by: *by, peer: *peer });
        }
        // What a node says of itself shows nothing, and neither does what was so before somebody moved it.
        known.retain(|one| one.by != one.peer && self.until_ms.abs_diff(one.time_ms) <= NEW_MS);
        let is_shown = |node: &u64| known.iter().any(|one| one.peer == *node && one.within_km <= km);
        if let Some(node) = self.nodes.keys().find(|node| is_good(node) && !is_shown(node)) {
            return Err(NotShown::TooFar { node: *node, km });
        }
        known.retain(|one| one.data.is_some_and(|data| data.within_km <= km));
        let has_data = |node: &u64| known.iter().any(|one| one.peer == *node);
        if let Some(node) = self.nodes.keys().find(|node| is_good(node) && !has_data(node)) {
            return Err(NotShown::DataTooFar { node: *node, km });
        }
        let Some(one) = self.nodes.keys().copied().find(|node| is_good(node)) else {
            return Ok(());
        };
        let together = together_with(one, &known);
        let other = self
            .nodes
            .keys()
            .find(|node| is_good(node) && !together.contains(node));
        other.map_or(Ok(()), |other| {
            Err(NotShown::Apart {
                one,
                other: *other,
                km,
            })
        })
    }

    fn distances_by(&self, said: &RoundTrips) -> Vec<Distance> {
        let place = |node: u64| {
            let site = &self.nodes.get(&node)?.site;
            Some(self.sites.get(site)?.coordinates)
        };
        let data = |round_trip_us: u64| DataDistance {
            round_trip_us,
            within_km: reach_km(round_trip_us),
        };
        let distance = |answer: &Answered| Distance {
            by: said.node,
            peer: answer.peer,
            round_trip_us: answer.micros,
            time_ms: said.time_ms,
            within_km: reach_km(answer.micros),
            data: answer.data_micros.map(data),
            apart_km: place(said.node)
                .zip(place(answer.peer))
                .map(|(one, other)| one.apart_km(other)),
        };
        said.answers.iter().map(distance).collect()
    }
}

/// The nodes that a node hangs together with through these pairs, itself among them.
fn together_with(node: u64, pairs: &[&Distance]) -> BTreeSet<u64> {
    let mut together = BTreeSet::from([node]);
    loop {
        let before = together.len();
        for Distance { by, peer, .. } in pairs {
            if together.contains(by) || together.contains(peer) {
                together.extend([*by, *peer]);
            }
        }
        if together.len() == before {
            return together;
        }
    }
}

/// What `words` say, if the nodes signed them: `entries` have their keys.
pub(super) fn distances(
    realm: &[u8; 16],
    residency: &Residency,
    entries: &[Vec<u8>],
    words: &[Vec<u8>],
) -> Result<Vec<Distance>, ResidencyError> {
    let mut keys = NodeKeys::default();
    let mut distances = Vec::new();
    for (place, entry) in entries.iter().chain(words).enumerate() {
        let leaf = Leaf::parse(entry).map_err(|error| ResidencyError::Entry { place, error })?;
        if let Some((node, signed)) = leaf.speaker() {
            let checked = keys.check(realm, node, &leaf, signed);
            checked.map_err(|error| ResidencyError::Word { node, error })?;
        }
        if let Leaf::RoundTrips(said) = &leaf {
            distances.extend(residency.distances_by(said));
        } else if place >= entries.len() {
            return Err(ResidencyError::Field("measured"));
        }
    }
    Ok(distances)
}
