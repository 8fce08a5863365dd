//! Residency entries: the transparency log entries that record where nodes and copies of the data are
//! located. They also form a separate Merkle tree, so a summary entry proves to a reader that none is
//! missing.

use std::ops::Range;

use eunoe_evidence::{RESIDENCY_ENTRIES_MAX, RESIDENCY_PAGE_ENTRIES};
use eunoe_merkle::Frontier;
use eunoe_types::{DecodeError, Fault, NodeId, TimeMs, limits};

use crate::control::query::index_of;
use crate::control::scan;
use crate::encoding::{List, fields, row, value};
use crate::placement::Country;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Maximum number of residency entries in a report without pages.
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

value! { Country: |it, e| e.text(it.code()), |d| Self::from_code(d.text()?).ok_or(DecodeError::Range) }

fields! { Declare { node, operator, provider, evidence, time } }

impl Declare {
    pub(crate) fn claims(&self) -> [&[u8]; 3] {
        [
            self.operator.code().as_bytes(),
            self.provider.code().as_bytes(),
            &self.evidence,
        ]
    }
}

/// The Merkle tree of residency entries, and its latest summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ResidencyRow {
    pub(crate) tree: Frontier,
    pub(crate) summary: Option<Summary>,
}

value! {
    Frontier: |it, e| e.bytes(&it.encode()),
    |d| Self::decode(d.bytes()?).map_err(|_| DecodeError::Range),
}

row! { ResidencyRow { tree, summary } }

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

fields! { Summary { leaf, size, time, measured: List(limits::HOLDERS_MAX) } }

impl ResidencyRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::RESIDENCY, &[])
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
    /// Leaf indexes of the entries in log order: all of them, or those of the first page if the report needs pages.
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

/// Returns the leaf indexes of those residency entries with these zero-based positions that exist.
pub fn residency_leaves(view: &dyn StateView, positions: Range<u64>) -> Result<Vec<u64>, Fault> {
    let from = residency_entry_key(positions.start);
    let to = residency_entry_key(positions.end);
    let rows = scan::range(view, &from, &to, false, usize::MAX)?;
    rows.iter().map(|(_, index)| Ok(index_of(index)?)).collect()
}

/// Returns the entries covered by the latest summary, or `None` if there is no summary yet.
pub fn summarised_residency(view: &dyn StateView) -> Result<Option<ResidencyEntries>, Fault> {
    let row = decoded(view, &ResidencyRow::key(), ResidencyRow::decode)?;
    let Some(summary) = row.and_then(|row| row.summary) else {
        return Ok(None);
    };
    let listed = match summary.size > RESIDENCY_REPORT_ENTRIES_MAX as u64 {
        true => RESIDENCY_PAGE_ENTRIES as u64,
        false => summary.size,
    };
    Ok(Some(ResidencyEntries {
        count: summary.size,
        entries: residency_leaves(view, 0..listed)?,
        measured: summary.measured,
        summary: summary.leaf,
    }))
}
