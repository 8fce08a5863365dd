//! Which entries of the transparency log say where nodes and copies of the data stand. They are a tree of their own, too: an
//! entry that sums it up shows whoever is given them that none is missing.

use eunoe_evidence::RESIDENCY_ENTRIES_MAX;
use eunoe_merkle::{Frontier, leaf_hash};
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs, limits};

use super::apply::Answer;
use super::event::Event;
use super::query::{genesis, is_admitted};
use super::reply::{Rejection, Reply};
use super::{measuring, outside};
use crate::placement::Country;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, Txn, known_format, table};

/// Entries that say where something stands and that a report has room for: it must have all of them. Nothing keeps the log from having
/// more, so that operators are warned before.
pub const PLACES_MAX: usize = RESIDENCY_ENTRIES_MAX;
/// A summary is as good for so long, if nothing changed.
const SUMMARY_MS: u64 = 600_000;

/// What is said of a node beside where it stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Declare {
    /// Which node.
    pub node: NodeId,
    /// The country whose law whoever operates it is under.
    pub operator: Country,
    /// The country whose law the provider of its machine is under.
    pub provider: Country,
    /// SHA-256 of what shows both and the site, which whoever says so keeps.
    pub evidence: [u8; 32],
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

impl Declare {
    fn claims(&self) -> [&[u8]; 3] {
        [
            self.operator.code().as_bytes(),
            self.provider.code().as_bytes(),
            &self.evidence,
        ]
    }

    pub(super) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0);
        e.text(self.operator.code()).text(self.provider.code());
        e.fixed(&self.evidence).varint(self.time.0);
    }

    pub(super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            operator: country(d)?,
            provider: country(d)?,
            evidence: d.array()?,
            time: TimeMs(d.varint()?),
        })
    }
}

pub(super) fn country(d: &mut Decoder<'_>) -> Result<Country, DecodeError> {
    Country::from_code(d.text()?).ok_or(DecodeError::Range)
}

/// The tree of those entries, and the last summary of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PlacesRow {
    pub(super) tree: Frontier,
    summary: Option<Summary>,
}

/// An entry that sums the tree up.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Summary {
    /// Where it is in the log.
    leaf: u64,
    /// How many entries the tree had.
    size: u64,
    time: TimeMs,
    /// Where the log has what nodes had measured last.
    measured: Vec<u64>,
}

impl PlacesRow {
    pub(super) fn key() -> Vec<u8> {
        table::key(table::PLACES, &[])
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(128);
        e.u8(FORMAT).bytes(&self.tree.encode());
        match &self.summary {
            None => drop(e.u8(0)),
            Some(summary) => {
                e.u8(1).varint(summary.leaf).varint(summary.size);
                e.varint(summary.time.0).varint(summary.measured.len() as u64);
                for index in &summary.measured {
                    e.varint(*index);
                }
            }
        }
        e.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let tree = Frontier::decode(d.bytes()?).map_err(|_| DecodeError::Range)?;
        let summary = match d.flag()? {
            false => None,
            true => Some(Summary {
                leaf: d.varint()?,
                size: d.varint()?,
                time: TimeMs(d.varint()?),
                measured: d.list(limits::HOLDERS_MAX, Decoder::varint)?,
            }),
        };
        d.finish()?;
        Ok(Self { tree, summary })
    }
}

fn places(txn: &Txn<'_>) -> Result<PlacesRow, Fault> {
    let known = txn.decoded(&PlacesRow::key(), PlacesRow::decode)?;
    Ok(known.unwrap_or(PlacesRow {
        tree: Frontier::new(),
        summary: None,
    }))
}

pub(super) fn place_event_key(number: u64) -> Vec<u8> {
    table::key(table::PLACE_EVENT, &[&number.to_be_bytes()])
}

/// Notes that an entry of the log says where something stands.
pub(super) fn note(txn: &mut Txn<'_>, index: u64, leaf: &[u8]) -> Result<(), Fault> {
    let mut row = places(txn)?;
    txn.put(place_event_key(row.tree.size()), index.to_be_bytes().to_vec());
    row.tree.append(leaf_hash(leaf));
    txn.put(PlacesRow::key(), row.encode());
    Ok(())
}

pub(super) fn sink_key(kind: &str, site: &str) -> Vec<u8> {
    table::key(table::SINK, &[kind.as_bytes(), b"/", site.as_bytes()])
}

/// Notes where something is sent, the first time that it is.
pub(super) fn note_sink(txn: &mut Txn<'_>, kind: &str, site: &str, time: TimeMs) -> Result<(), Fault> {
    let key = sink_key(kind, site);
    if txn.contains(&key)? {
        return Ok(());
    }
    txn.put(key, Vec::new());
    Event::new()
        .text("kind", kind)
        .text("site", site)
        .text("t", "eunoe/sink@v1")
        .number("time", time.0)
        .record_of_place(txn)?;
    Ok(())
}

/// Records what is said of a node beside its site.
pub(super) fn declare(txn: &mut Txn<'_>, said: &Declare) -> Result<Answer, Fault> {
    if !is_admitted(txn, said.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    let (key, claims) = (
        table::key(table::CLAIMS, &[&said.node.0.to_be_bytes()]),
        said.claims().concat(),
    );
    if txn.get(&key)?.as_ref() == Some(&claims) {
        return Ok(Ok(Reply::Done));
    }
    txn.put(key, claims);
    Event::new()
        .bytes("evidence", &said.evidence)
        .number("node", said.node.0)
        .text("operator", said.operator.code())
        .text("provider", said.provider.code())
        .text("t", "eunoe/node-claims@v1")
        .number("time", said.time.0)
        .record_of_place(txn)?;
    Ok(Ok(Reply::Done))
}

/// Sums up, unless that was just done.
pub(super) fn sum_up(txn: &mut Txn<'_>, time: TimeMs) -> Result<Answer, Fault> {
    if genesis(txn)?.is_none() {
        return Ok(Err(Rejection::NoGenesis));
    }
    let mut row = places(txn)?;
    let (size, measured) = (row.tree.size(), measuring::words(txn)?);
    let is_new = |summary: &Summary| {
        // One that a wrong clock dated far ahead is no more use than an old one.
        let is_young = time.0.abs_diff(summary.time.0) < SUMMARY_MS;
        is_young && summary.size == size && summary.measured == measured
    };
    if row.summary.as_ref().is_some_and(is_new) {
        return Ok(Ok(Reply::Done));
    }
    let mut event = Event::new().number("count", size);
    if !measured.is_empty() {
        event = event.bytes("measured", &measuring::root(txn, &measured)?);
    }
    let (readers, reads): (Vec<&str>, Vec<u64>) = outside::reads(txn)?.into_iter().unzip();
    if !reads.is_empty() {
        event = event.text("readers", &readers.join(" ")).numbers("reads", &reads);
    }
    let leaf = event
        .bytes("root", &row.tree.root())
        .text("t", "eunoe/residency@v1")
        .number("time", time.0)
        .record(txn)?;
    row.summary = Some(Summary {
        leaf,
        size,
        time,
        measured,
    });
    txn.put(PlacesRow::key(), row.encode());
    Ok(Ok(Reply::Done))
}

/// Entries that say where something stands, and the one that sums them up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Places {
    /// How many there are.
    pub count: u64,
    /// Where they are in the log, in its order: the first [`PLACES_MAX`].
    pub entries: Vec<u64>,
    /// Where in the log is what each node had measured last, in the order of their ids.
    pub measured: Vec<u64>,
    /// Where the last summary is, which is of exactly them.
    pub summary: u64,
}

/// How many entries of the log say where something stands.
pub fn place_count(view: &dyn StateView) -> Result<u64, Fault> {
    let row = decoded(view, &PlacesRow::key(), PlacesRow::decode)?;
    Ok(row.map_or(0, |row| row.tree.size()))
}

/// The entries of the last summary; none before the first one.
pub fn summed_places(view: &dyn StateView) -> Result<Option<Places>, Fault> {
    let row = decoded(view, &PlacesRow::key(), PlacesRow::decode)?;
    let Some(summary) = row.and_then(|row| row.summary) else {
        return Ok(None);
    };
    let count = usize::try_from(summary.size)
        .unwrap_or(usize::MAX)
        .min(PLACES_MAX);
    let rows = super::erasure_query::prefixed(view, &[table::PLACE_EVENT], count)?;
    let entries = rows.iter().map(|(_, index)| index_of(index));
    Ok(Some(Places {
        count: summary.size,
        entries: entries.collect::<Result<_, DecodeError>>()?,
        measured: summary.measured,
        summary: summary.leaf,
    }))
}

/// The entry that a row of the list names.
pub(super) fn index_of(value: &[u8]) -> Result<u64, DecodeError> {
    let index = value.try_into().map(u64::from_be_bytes);
    index.map_err(|_| DecodeError::Truncated)
}
