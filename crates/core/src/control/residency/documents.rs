//! Third-party documents about a node's location: provider statements, network registry data and hardware
//! attestations. The transparency log records only their hashes. An operator or auditor checks each document
//! with the tools for its kind.

use eunoe_types::{DecodeError, Decoder, Encoder, NodeId, TimeMs};

use crate::encoding::{Field, fields};

/// The source of a location document.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentKind {
    /// The machine's provider: an instance identity document that answers a challenge.
    Provider,
    /// The network: who owns the node's addresses, and where they are routed.
    Network,
    /// The machine: a TPM or confidential-computing quote, with its registration record.
    Hardware,
}

impl Field<'_> for DocumentKind {
    fn put(&self, e: &mut Encoder) {
        e.u8(self.tag_and_name().0);
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let tag = d.u8()?;
        let kind = Self::ALL.iter().find(|(known, _, _)| *known == tag);
        Ok(kind.ok_or(DecodeError::UnknownTag(tag))?.2)
    }
}

/// Records a document about a node's location.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordDocument {
    /// The node.
    pub node: NodeId,
    /// The document's source.
    pub kind: DocumentKind,
    /// The document's SHA-256. The submitter keeps the document.
    pub evidence: [u8; 32],
    /// Time on the proposer's clock.
    pub time: TimeMs,
}

fields! { RecordDocument { node, kind, evidence, time } }

impl DocumentKind {
    const ALL: [(u8, &'static str, Self); 3] = [
        (1, "provider", Self::Provider),
        (2, "network", Self::Network),
        (3, "hardware", Self::Hardware),
    ];

    pub(crate) fn tag_and_name(self) -> (u8, &'static str) {
        let found = Self::ALL.iter().find(|(_, _, kind)| *kind == self);
        found.map_or((0, ""), |(tag, name, _)| (*tag, *name))
    }
}
