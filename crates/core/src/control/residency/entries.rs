//! Residency entries: the transparency log entries that record where nodes and copies of the data are
//! located. They also form a separate Merkle tree, so a summary entry proves to a reader that none is
//! missing.

use eunoe_evidence::RESIDENCY_ENTRIES_MAX;
use eunoe_merkle::Frontier;
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs, limits};

use crate::control::query::index_of;
use crate::placement::Country;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// Maximum number of residency entries in a report, which must contain all of them. Nothing stops the
/// transparency log from exceeding this, so operators are warned in advance.
pub const RESIDENCY_REPORT_ENTRIES_MAX: usize = RESIDENCY_ENTRIES_MAX;

/// Declares the jurisdictions of a node, in addition to its site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Declare {
    /// The node.
    pub node: NodeId,
    /// The jurisdiction of the node's operator.
    pub operator: Country,
    /// The jurisdiction of the machine's provider.
    pub provider: Country,
    /// SHA-256 of the document that supports both claims and the site. The submitter keeps it.
    pub evidence: [u8; 32],
    /// Time on the proposer's clock.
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

/// The Merkle tree of residency entries, and its latest summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ResidencyRow {
    pub(crate) tree: Frontier,
    pub(crate) summary: Option<Summary>,
}

/// A residency summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// Its leaf index in the transparency log.
    pub(crate) leaf: u64,
    /// Number of entries in the tree at that time.
    pub(crate) size: u64,
    pub(crate) time: TimeMs,
    /// Leaf indexes of each node's latest round-trip attestation.
    pub(crate) measured: Vec<u64>,
}

impl ResidencyRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::RESIDENCY, &[])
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

pub(crate) fn residency_entry_key(number: u64) -> Vec<u8> {
    table::key(table::RESIDENCY_ENTRY, &[&number.to_be_bytes()])
}

pub(super) fn sink_key(kind: &str, site: &str) -> Vec<u8> {
    table::key(table::SINK, &[kind.as_bytes(), b"/", site.as_bytes()])
}

/// The residency entries and their summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResidencyEntries {
    /// Total number of entries.
    pub count: u64,
    /// Leaf indexes of the first [`RESIDENCY_REPORT_ENTRIES_MAX`] entries, in log order.
    pub entries: Vec<u64>,
    /// Leaf indexes of each node's latest round-trip attestation, ordered by node id.
    pub measured: Vec<u64>,
    /// Leaf index of the latest summary, which covers exactly these entries.
    pub summary: u64,
}

/// Returns the number of residency entries.
pub fn residency_entry_count(view: &dyn StateView) -> Result<u64, Fault> {
    let row = decoded(view, &ResidencyRow::key(), ResidencyRow::decode)?;
    Ok(row.map_or(0, |row| row.tree.size()))
}

/// Returns the entries covered by the latest summary, or `None` if there is no summary yet.
pub fn summarised_residency(view: &dyn StateView) -> Result<Option<ResidencyEntries>, Fault> {
    let row = decoded(view, &ResidencyRow::key(), ResidencyRow::decode)?;
    let Some(summary) = row.and_then(|row| row.summary) else {
        return Ok(None);
    };
    let count = usize::try_from(summary.size)
        .unwrap_or(usize::MAX)
        .min(RESIDENCY_REPORT_ENTRIES_MAX);
    let rows = crate::control::scan::prefixed(view, &[table::RESIDENCY_ENTRY], count)?;
    let entries = rows.iter().map(|(_, index)| index_of(index));
    Ok(Some(ResidencyEntries {
        count: summary.size,
        entries: entries.collect::<Result<_, DecodeError>>()?,
        measured: summary.measured,
        summary: summary.leaf,
    }))
}
