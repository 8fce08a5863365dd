//! What bounds where nodes can be: how soon they answer each other, by the word of whoever asked, and where on the ground the sites
//! are that they name.
//!
//! Nothing is allowed or refused by it, unless an operator said which nodes are too far away (`nearness.rs`).

use std::num::NonZeroU64;

use eunoe_evidence::{Coordinates, Object, Statement};
use eunoe_merkle::{Hash, leaf_hash, root_of};
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs, limits};

use crate::control::custody::attestation::{Word, signature};
use crate::control::query::index_of;
use crate::control::transparency::event::Event;
use crate::control::transparency::query::event;
use crate::placement::SITE_BYTES_MAX;
use crate::state_view::decoded;
use crate::{StateView, table};

/// A word that the state names and the log lacks.
const MISSING: &str = "a node's word is missing in the transparency log";

/// Where a site is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordSite {
    /// Which.
    pub site: String,
    /// Its place on the ground.
    pub coordinates: Coordinates,
    /// SHA-256 of what shows it, which whoever says so keeps.
    pub evidence: [u8; 32],
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

/// How soon a node answered another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answered {
    /// Which node.
    pub peer: NodeId,
    /// Microseconds until it had shown that it has its key.
    pub micros: u64,
    /// The same until it had shown that it has its data; none if it did not.
    pub data_micros: Option<NonZeroU64>,
}

/// A node's word of how soon others answered it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoundTrips {
    /// Who asked.
    pub node: NodeId,
    /// Who answered, and how soon.
    pub answers: Vec<Answered>,
    /// When, as the node saw it.
    pub time: TimeMs,
    /// The node's.
    pub signature: [u8; 64],
}

impl RecordSite {
    pub(crate) fn claims(&self) -> Vec<u8> {
        [&self.evidence[..], self.coordinates.to_string().as_bytes()].concat()
    }

    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.text(&self.site).text(&self.coordinates.to_string());
        e.fixed(&self.evidence).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            site: match d.text()? {
                site if site.len() <= SITE_BYTES_MAX => site.to_owned(),
                _ => return Err(DecodeError::Range),
            },
            coordinates: Coordinates::parse(d.text()?).map_err(|_| DecodeError::Range)?,
            evidence: d.array()?,
            time: TimeMs(d.varint()?),
        })
    }
}

impl Answered {
    fn data_us(&self) -> u64 {
        self.data_micros.map_or(0, NonZeroU64::get)
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            peer: NodeId(d.varint()?),
            micros: d.varint()?,
            data_micros: NonZeroU64::new(d.varint()?),
        })
    }
}

impl RoundTrips {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).varint(self.answers.len() as u64);
        for answer in &self.answers {
            e.varint(answer.peer.0).varint(answer.micros);
            e.varint(answer.data_us());
        }
        e.varint(self.time.0).fixed(&self.signature);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            answers: d.list(limits::HOLDERS_MAX, Answered::decode)?,
            time: TimeMs(d.varint()?),
            signature: d.array()?,
        })
    }
}

impl Word for RoundTrips {
    signature!();

    fn speaker(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::RoundTrips
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let numbers = |of: fn(&Answered) -> u64| self.answers.iter().map(of).collect::<Vec<u64>>();
        let event = Event::new()
            .numbers("data", &numbers(Answered::data_us))
            .numbers("micros", &numbers(|answer| answer.micros))
            .number("node", self.node.0)
            .numbers("peers", &numbers(|answer| answer.peer.0));
        let event = event.signed(signature).of(self.statement());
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

/// Where a site is, if that was recorded.
pub fn coordinates(view: &dyn StateView, site: &str) -> Result<Option<Coordinates>, Fault> {
    decoded(view, &site_key(site), coordinates_of)
}

pub(super) fn measured_key(node: NodeId) -> Vec<u8> {
    table::key(table::MEASURED, &[&node.0.to_be_bytes()])
}

/// Where the log has the last word of each node, in the order of their ids.
pub(super) fn words(view: &dyn StateView) -> Result<Vec<u64>, Fault> {
    let rows = crate::control::scan::prefixed(view, &[table::MEASURED], limits::HOLDERS_MAX)?;
    let indexes = rows.iter().map(|(_, index)| index_of(index));
    Ok(indexes.collect::<Result<_, DecodeError>>()?)
}

/// What a node said there.
pub(super) fn word(view: &dyn StateView, index: u64) -> Result<(NodeId, Vec<Answered>), Fault> {
    let malformed = |_| Fault::broken("a node's word in the transparency log is malformed");
    let leaf = event(view, index)?.ok_or_else(|| Fault::broken(MISSING))?;
    let said = Object::parse(&leaf).map_err(malformed)?;
    let numbers = |name| said.numbers(name).map_err(malformed);
    let answers = (numbers("peers")?.into_iter())
        .zip(numbers("micros")?)
        .zip(numbers("data")?);
    let answers = answers.map(|((peer, micros), data)| Answered {
        peer: NodeId(peer),
        micros,
        data_micros: NonZeroU64::new(data),
    });
    Ok((NodeId(said.number("node").map_err(malformed)?), answers.collect()))
}

/// The root of a tree of these words alone.
pub(super) fn root(view: &dyn StateView, words: &[u64]) -> Result<Hash, Fault> {
    let missing = || Fault::broken(MISSING);
    let hash = |index: &u64| Ok(leaf_hash(&event(view, *index)?.ok_or_else(missing)?));
    let hashes = words.iter().map(hash).collect::<Result<Vec<_>, Fault>>()?;
    Ok(root_of(hashes))
}
