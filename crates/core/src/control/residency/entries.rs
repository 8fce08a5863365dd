//! Which entries of the transparency log say where nodes and copies of the data stand. They are a tree of their own, too: an
//! entry that sums it up shows whoever is given them that none is missing.

use eunoe_evidence::RESIDENCY_ENTRIES_MAX;
use eunoe_merkle::Frontier;
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs, limits};

use crate::control::query::index_of;
use crate::placement::Country;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// Entries that say where something stands and that a report has room for: it must have all of them. Nothing keeps the log from having
/// more, so that operators are warned before.
pub const PLACES_MAX: usize = RESIDENCY_ENTRIES_MAX;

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
    pub(crate) fn claims(&self) -> [&[u8]; 3] {
        [
            self.operator.code().as_bytes(),
            self.provider.code().as_bytes(),
            &self.evidence,
        ]
    }

    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0);
        e.text(self.operator.code()).text(self.provider.code());
        e.fixed(&self.evidence).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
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
pub(crate) struct PlacesRow {
    pub(crate) tree: Frontier,
    pub(crate) summary: Option<Summary>,
}

/// An entry that sums the tree up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// Where it is in the log.
    pub(crate) leaf: u64,
    /// How many entries the tree had.
    pub(crate) size: u64,
    pub(crate) time: TimeMs,
    /// Where the log has what nodes had measured last.
    pub(crate) measured: Vec<u64>,
}

impl PlacesRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::PLACES, &[])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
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

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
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

pub(crate) fn place_event_key(number: u64) -> Vec<u8> {
    table::key(table::PLACE_EVENT, &[&number.to_be_bytes()])
}

pub(super) fn sink_key(kind: &str, site: &str) -> Vec<u8> {
    table::key(table::SINK, &[kind.as_bytes(), b"/", site.as_bytes()])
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
    let rows = crate::control::scan::prefixed(view, &[table::PLACE_EVENT], count)?;
    let entries = rows.iter().map(|(_, index)| index_of(index));
    Ok(Some(Places {
        count: summary.size,
        entries: entries.collect::<Result<_, DecodeError>>()?,
        measured: summary.measured,
        summary: summary.leaf,
    }))
}
