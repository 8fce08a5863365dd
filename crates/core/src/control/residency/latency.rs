//! Bounds on node locations: round-trip times, attested by the measuring node, and the coordinates of sites.
//!
//! These allow or reject nothing unless an operator has set a distance limit
//! ([`LimitDistance`](crate::control::LimitDistance)).

use std::num::NonZeroU64;

use eunoe_evidence::{Coordinates, Object, Statement};
use eunoe_merkle::{Hash, leaf_hash, root_of};
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs, limits};

use crate::control::custody::attestation::{NodeAttestation, signature};
use crate::control::query::index_of;
use crate::control::transparency::event::Event;
use crate::control::transparency::query::event;
use crate::encoding::{AtMost, Form, List, fields, value};
use crate::placement::SITE_BYTES_MAX;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Fault message for an attestation that the state refers to but the transparency log lacks.
const MISSING: &str = "a node's attestation is missing from the transparency log";

/// Records the coordinates of a site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordSite {
    /// The site.
    pub site: String,
    /// Its geographic coordinates.
    pub coordinates: Coordinates,
    /// SHA-256 of the supporting document, which the submitter keeps.
    pub evidence: [u8; 32],
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

value! {
    Coordinates: |it, e| e.text(&it.to_string()),
    |d| Self::parse(d.text()?).map_err(|_| DecodeError::Range),
}

fields! { RecordSite { site: AtMost(SITE_BYTES_MAX), coordinates, evidence, time } }

/// Round-trip times to one peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerLatency {
    /// The peer.
    pub peer: NodeId,
    /// Microseconds until the peer proved possession of its key.
    pub micros: u64,
    /// Microseconds until the peer proved possession of its data, or `None` if it did not.
    pub data_micros: Option<NonZeroU64>,
}

/// The form of a duration that may be missing.
struct ZeroIsNotMeasured;

impl Form<'_, Option<NonZeroU64>> for ZeroIsNotMeasured {
    fn put_as(&self, micros: &Option<NonZeroU64>, e: &mut Encoder) {
        e.varint(micros.map_or(0, NonZeroU64::get));
    }

    fn take_as(&self, d: &mut Decoder<'_>) -> Result<Option<NonZeroU64>, DecodeError> {
        d.varint().map(NonZeroU64::new)
    }
}

fields! { PeerLatency { peer, micros, data_micros: ZeroIsNotMeasured } }

/// A node's attestation of its round-trip times to other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoundTrips {
    /// The measuring node.
    pub node: NodeId,
    /// The peers that replied, with their round-trip times.
    pub answers: Vec<PeerLatency>,
    /// Time on the node's clock.
    pub time: TimeMs,
    /// The node's signature.
    pub signature: [u8; 64],
}

fields! { RoundTrips { node, answers: List(limits::HOLDERS_MAX), time, signature } }

impl RecordSite {
    pub(crate) fn claims(&self) -> Vec<u8> {
        [&self.evidence[..], self.coordinates.to_string().as_bytes()].concat()
    }
}

impl PeerLatency {
    fn data_us(&self) -> u64 {
        self.data_micros.map_or(0, NonZeroU64::get)
    }
}

impl NodeAttestation for RoundTrips {
    signature!();

    fn signer(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::RoundTrips
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let numbers = |of: fn(&PeerLatency) -> u64| self.answers.iter().map(of).collect::<Vec<u64>>();
        let event = Event::new()
            .numbers("data", &numbers(PeerLatency::data_us))
            .numbers("micros", &numbers(|answer| answer.micros))
            .number("node", self.node.0)
            .numbers("peers", &numbers(|answer| answer.peer.0));
        let event = event.signed(signature).statement_type(self.statement());
        event.number("time", self.time.0).finish()
    }
}

pub(super) fn site_key(site: &str) -> Vec<u8> {
    table::key(table::SITE, &[site.as_bytes()])
}

pub(crate) fn coordinates_of(row: &[u8]) -> Result<Coordinates, DecodeError> {
    let text = row.get(32..).and_then(|text| std::str::from_utf8(text).ok());
    let coordinates = Coordinates::parse(text.ok_or(DecodeError::Truncated)?);
    coordinates.map_err(|_| DecodeError::Range)
}

/// Returns the coordinates of a site, if recorded.
pub fn coordinates(view: &dyn StateView, site: &str) -> Result<Option<Coordinates>, Fault> {
    decoded(view, &site_key(site), coordinates_of)
}

pub(super) fn round_trips_key(node: NodeId) -> Vec<u8> {
    table::key(table::ROUND_TRIPS, &[&node.0.to_be_bytes()])
}

/// Returns the leaf index of each node's latest attestation, ordered by node id.
pub(super) fn attestation_indexes(view: &dyn StateView) -> Result<Vec<u64>, Fault> {
    let rows = crate::control::scan::prefixed(view, &[table::ROUND_TRIPS], limits::HOLDERS_MAX)?;
    let indexes = rows.iter().map(|(_, index)| index_of(index));
    Ok(indexes.collect::<Result<_, DecodeError>>()?)
}

/// Parses the attestation at a leaf index.
pub(super) fn attestation_at(view: &dyn StateView, index: u64) -> Result<(NodeId, Vec<PeerLatency>), Fault> {
    let malformed = |_| Fault::broken("a node's attestation in the transparency log is malformed");
    let leaf = event(view, index)?.ok_or_else(|| Fault::broken(MISSING))?;
    let object = Object::parse(&leaf).map_err(malformed)?;
    let numbers = |name| object.numbers(name).map_err(malformed);
    let answers = (numbers("peers")?.into_iter())
        .zip(numbers("micros")?)
        .zip(numbers("data")?);
    let answers = answers.map(|((peer, micros), data)| PeerLatency {
        peer: NodeId(peer),
        micros,
        data_micros: NonZeroU64::new(data),
    });
    Ok((
        NodeId(object.number("node").map_err(malformed)?),
        answers.collect(),
    ))
}

/// Returns the root of a Merkle tree over only these attestations.
pub(super) fn root(view: &dyn StateView, indexes: &[u64]) -> Result<Hash, Fault> {
    let missing = || Fault::broken(MISSING);
    let hash = |index: &u64| Ok(leaf_hash(&event(view, *index)?.ok_or_else(missing)?));
    let hashes = indexes.iter().map(hash).collect::<Result<Vec<_>, Fault>>()?;
    Ok(root_of(hashes))
}
