//! Third-party documents about a node's location: provider statements, network registry data and hardware
//! attestations. The transparency log records only their hashes. An operator or auditor checks each document
//! with the tools for its kind.

use eunoe_types::{DecodeError, Decoder, Encoder, NodeId, TimeMs};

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

impl RecordDocument {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).u8(self.kind.tag_and_name().0);
        e.fixed(&self.evidence).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let node = NodeId(d.varint()?);
        let tag = d.u8()?;
        let kind = DocumentKind::ALL.iter().find(|(known, _, _)| *known == tag);
        Ok(Self {
            node,
            kind: kind.ok_or(DecodeError::UnknownTag(tag))?.2,
            evidence: d.array()?,
            time: TimeMs(d.varint()?),
        })
    }
}
