//! What bounds where nodes can be: how soon they answer each other, by the word of whoever asked, and where on the ground the sites
//! are that they name.
//!
//! Nothing is allowed or refused by it, unless an operator said which nodes are too far away (`nearness.rs`).

use std::num::NonZeroU64;

use eunoe_evidence::{Coordinates, Object, Statement};
use eunoe_merkle::{Hash, leaf_hash, root_of};
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs, limits};

use super::apply::Answer;
use super::event::{Event, record_word};
use super::log_query::event;
use super::nearness;
use super::placement::judge_place;
use super::query::is_admitted;
use super::reply::{Rejection, Reply};
use super::residency::index_of;
use super::signing;
use super::word::{Word, signature};
use crate::placement::SITE_BYTES_MAX;
use crate::state_view::decoded;
use crate::{StateView, Txn, table};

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
    fn claims(&self) -> Vec<u8> {
        [&self.evidence[..], self.coordinates.to_string().as_bytes()].concat()
    }

    pub(super) fn encode(&self, e: &mut Encoder) {
        e.text(&self.site).text(&self.coordinates.to_string());
        e.fixed(&self.evidence).varint(self.time.0);
    }

    pub(super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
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
    pub(super) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).varint(self.answers.len() as u64);
        for answer in &self.answers {
            e.varint(answer.peer.0).varint(answer.micros);
            e.varint(answer.data_us());
        }
        e.varint(self.time.0).fixed(&self.signature);
    }

    pub(super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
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

fn site_key(site: &str) -> Vec<u8> {
    table::key(table::SITE, &[site.as_bytes()])
}

pub(super) fn coordinates_of(row: &[u8]) -> Result<Coordinates, DecodeError> {
    let text = row.get(32..).and_then(|text| std::str::from_utf8(text).ok());
    let coordinates = Coordinates::parse(text.ok_or(DecodeError::Truncated)?);
    coordinates.map_err(|_| DecodeError::Range)
}

/// Where a site is, if that was recorded.
pub fn coordinates(view: &dyn StateView, site: &str) -> Result<Option<Coordinates>, Fault> {
    decoded(view, &site_key(site), coordinates_of)
}

/// Records where a site is.
pub(super) fn record_site(txn: &mut Txn<'_>, new: &RecordSite) -> Result<Answer, Fault> {
    if let Err(rejection) = judge_place(txn, &new.site, new.time)? {
        return Ok(Err(rejection));
    }
    let (key, claims) = (site_key(&new.site), new.claims());
    if txn.get(&key)?.as_ref() == Some(&claims) {
        return Ok(Ok(Reply::Done));
    }
    txn.put(key, claims);
    Event::new()
        .text("coordinates", &new.coordinates.to_string())
        .bytes("evidence", &new.evidence)
        .text("site", &new.site)
        .text("t", "eunoe/site@v1")
        .number("time", new.time.0)
        .record_of_place(txn)?;
    Ok(Ok(Reply::Done))
}

fn measured_key(node: NodeId) -> Vec<u8> {
    table::key(table::MEASURED, &[&node.0.to_be_bytes()])
}

/// Takes a node's word in the place of its last one.
pub(super) fn measured(txn: &mut Txn<'_>, said: &RoundTrips) -> Result<Answer, Fault> {
    for node in said.answers.iter().map(|answer| answer.peer).chain([said.node]) {
        if !is_admitted(txn, node)? {
            return Ok(Err(Rejection::NoSuchNode));
        }
    }
    if !signing::is_own(txn, said)? {
        return Ok(Err(Rejection::NotSigned));
    }
    let key = measured_key(said.node);
    if let Some(last) = txn.decoded(&key, index_of)?
        && event(txn, last)? == Some(said.leaf(Some(&said.signature)))
    {
        return Ok(Ok(Reply::Done));
    }
    let index = record_word(txn, said)?;
    txn.put(key, index.to_be_bytes().to_vec());
    nearness::suspend_far(txn, said.time)?;
    Ok(Ok(Reply::Done))
}

/// A node that is removed is nowhere any more.
pub(super) fn forget(txn: &mut Txn<'_>, node: NodeId) {
    txn.delete(measured_key(node));
}

/// Where the log has the last word of each node, in the order of their ids.
pub(super) fn words(view: &dyn StateView) -> Result<Vec<u64>, Fault> {
    let rows = super::erasure_query::prefixed(view, &[table::MEASURED], limits::HOLDERS_MAX)?;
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
