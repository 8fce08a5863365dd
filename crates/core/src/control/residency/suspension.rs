//! Suspended nodes: what speaks for it that they stand where the placement policy allows is gone, missing or contradicted.
//!
//! Such a node stays a member, and is given nothing: no lease, no root, no share of one, no entry of a data group. It hears the
//! control group, which knows no message: else a cluster of which most nodes are suspended could never admit one again
//! (ADR 14).

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, TimeMs};

use crate::control::row::NODES_MAX;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, Txn, known_format, table};

/// Why a node is suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SuspensionReason {
    /// It stands elsewhere, as far as is known.
    Moved,
    /// What showed its place ran out, or was never there.
    NoEvidence,
    /// Something speaks against the place that it names.
    Contradicted,
    /// Anything else that the evidence says.
    Other,
    /// Most other nodes say that it is too far away. The evidence is the root of a tree of their words, as a summary has it.
    Far,
}

/// Suspends a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspend {
    /// Which.
    pub node: NodeId,
    /// Why.
    pub reason: SuspensionReason,
    /// SHA-256 of what shows it, which whoever decided keeps.
    pub evidence: [u8; 32],
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

/// Ends a node's suspension.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Readmit {
    /// Which.
    pub node: NodeId,
    /// SHA-256 of what shows that it stands where it says.
    pub evidence: [u8; 32],
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

/// A suspension that lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SuspensionRow {
    /// Why.
    pub reason: SuspensionReason,
    /// SHA-256 of what shows it.
    pub evidence: [u8; 32],
    /// Since when.
    pub since: TimeMs,
}

impl SuspensionReason {
    const ALL: [(u8, &'static str, Self); 5] = [
        (1, "moved", Self::Moved),
        (2, "no-evidence", Self::NoEvidence),
        (3, "contradicted", Self::Contradicted),
        (4, "other", Self::Other),
        (5, "far", Self::Far),
    ];

    /// As the transparency log has it.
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

impl Suspend {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).u8(self.reason.tag());
        e.fixed(&self.evidence).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            reason: SuspensionReason::from_tag(d.u8()?)?,
            evidence: d.array()?,
            time: TimeMs(d.varint()?),
        })
    }
}

impl Readmit {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).fixed(&self.evidence).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            evidence: d.array()?,
            time: TimeMs(d.varint()?),
        })
    }
}

impl SuspensionRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::SUSPENSION, &[&node.0.to_be_bytes()])
    }

    /// The node in a key of this table.
    pub(crate) fn node_of(key: &[u8]) -> Result<NodeId, DecodeError> {
        let mut d = Decoder::new(key.get(1..).unwrap_or_default());
        let node = NodeId(u64::from_be_bytes(d.array()?));
        d.finish()?;
        Ok(node)
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(40);
        e.u8(FORMAT).u8(self.reason.tag());
        e.fixed(&self.evidence).varint(self.since.0);
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            reason: SuspensionReason::from_tag(d.u8()?)?,
            evidence: d.array()?,
            since: TimeMs(d.varint()?),
        };
        d.finish()?;
        Ok(row)
    }
}

/// Why a node is suspended; none if it is not.
pub fn suspension(view: &dyn StateView, node: NodeId) -> Result<Option<SuspensionRow>, Fault> {
    decoded(view, &SuspensionRow::key(node), SuspensionRow::decode)
}

/// All nodes that are suspended, in the order of their ids.
pub fn suspended(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let rows = crate::control::scan::prefixed(view, &[table::SUSPENSION], NODES_MAX)?;
    let nodes = rows.iter().map(|(key, _)| SuspensionRow::node_of(key));
    Ok(nodes.collect::<Result<_, DecodeError>>()?)
}

pub(crate) fn is_suspended(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    txn.contains(&SuspensionRow::key(node))
}
