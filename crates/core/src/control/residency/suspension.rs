//! Suspended nodes: the evidence that they are located where the placement policy allows has lapsed, is
//! missing or is contradicted.
//!
//! A suspended node remains a member but receives no lease, root, share or data group entry. It still
//! receives the control log, which contains no messages. Otherwise a cluster with a suspended majority could
//! never readmit a node (ADR 0014).

use eunoe_types::{DecodeError, Decoder, Fault, NodeId, TimeMs};

use crate::control::row::NODES_MAX;
use crate::encoding::{fields, row, value};
use crate::state_view::decoded;
use crate::{StateView, Txn, table};

/// Why a node is suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SuspensionReason {
    /// It is known to be located elsewhere.
    Moved,
    /// The evidence of its location has expired or never existed.
    NoEvidence,
    /// There is evidence against its claimed location.
    Contradicted,
    /// Another reason, given in the evidence.
    Other,
    /// A majority of the nodes report that it is beyond the distance limit. The evidence is the Merkle root
    /// of their attestations, as in a residency summary.
    Far,
}

value! { SuspensionReason: |it, e| e.u8(it.tag()), |d| Self::from_tag(d.u8()?) }

/// Suspends a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspend {
    /// The node.
    pub node: NodeId,
    /// The reason.
    pub reason: SuspensionReason,
    /// SHA-256 of the supporting document, which the deciding party keeps.
    pub evidence: [u8; 32],
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

fields! { Suspend { node, reason, evidence, time } }

/// Ends a node's suspension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Readmit {
    /// The node.
    pub node: NodeId,
    /// SHA-256 of the document that confirms its claimed location.
    pub evidence: [u8; 32],
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

fields! { Readmit { node, evidence, time } }

/// An active suspension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SuspensionRow {
    /// The reason.
    pub reason: SuspensionReason,
    /// SHA-256 of the supporting document.
    pub evidence: [u8; 32],
    /// When the suspension started.
    pub since: TimeMs,
}

row! { SuspensionRow { reason, evidence, since } }

impl SuspensionReason {
    const ALL: [(u8, &'static str, Self); 5] = [
        (1, "moved", Self::Moved),
        (2, "no-evidence", Self::NoEvidence),
        (3, "contradicted", Self::Contradicted),
        (4, "other", Self::Other),
        (5, "far", Self::Far),
    ];

    /// The name used in the transparency log.
    pub fn name(self) -> &'static str {
        let found = Self::ALL.iter().find(|(_, _, reason)| *reason == self);
        found.map_or("other", |(_, name, _)| *name)
    }

    fn tag(self) -> u8 {
        let found = Self::ALL.iter().find(|(_, _, reason)| *reason == self);
        found.map_or(0, |(tag, _, _)| *tag)
    }

    fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        let found = Self::ALL.iter().find(|(known, _, _)| *known == tag);
        found
            .map(|(_, _, reason)| *reason)
            .ok_or(DecodeError::UnknownTag(tag))
    }
}

impl SuspensionRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::SUSPENSION, &[&node.0.to_be_bytes()])
    }

    /// Extracts the node from a row key.
    pub(crate) fn node_of(key: &[u8]) -> Result<NodeId, DecodeError> {
        let mut d = Decoder::new(key.get(1..).unwrap_or_default());
        let node = NodeId(u64::from_be_bytes(d.array()?));
        d.finish()?;
        Ok(node)
    }
}

/// Returns a node's suspension, or `None` if it is not suspended.
pub fn suspension(view: &dyn StateView, node: NodeId) -> Result<Option<SuspensionRow>, Fault> {
    decoded(view, &SuspensionRow::key(node), SuspensionRow::decode)
}

/// Returns all suspended nodes, ordered by id.
pub fn suspended(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let rows = crate::control::scan::prefixed(view, &[table::SUSPENSION], NODES_MAX)?;
    let nodes = rows.iter().map(|(key, _)| SuspensionRow::node_of(key));
    Ok(nodes.collect::<Result<_, DecodeError>>()?)
}

pub(crate) fn is_suspended(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    txn.contains(&SuspensionRow::key(node))
}
