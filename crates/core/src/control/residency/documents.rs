//! Documents of others about where a node is: what its provider signed, what registries of the network have, what its hardware proves.
//! The log has which there is, by its hash; whoever decides about the node, or audits it, looks at it with tools of its kind.

use eunoe_types::{DecodeError, Decoder, Encoder, NodeId, TimeMs};

/// Whose document it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentKind {
    /// The provider's of its machine: an instance identity that answers a question.
    Provider,
    /// Of the network: who has its addresses, and where they are routed.
    Network,
    /// The machine's: a quote of a TPM or of confidential computing, with what it was registered as.
    Hardware,
}

/// That there is a document about where a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vouch {
    /// Which node.
    pub node: NodeId,
    /// Whose document.
    pub kind: DocumentKind,
    /// Its SHA-256. Whoever says so keeps it.
    pub evidence: [u8; 32],
    /// When, as the proposer saw it.
    pub time: TimeMs,
}

impl DocumentKind {
    const ALL: [(u8, &'static str, Self); 3] = [
        (1, "provider", Self::Provider),
        (2, "network", Self::Network),
        (3, "hardware", Self::Hardware),
    ];

    pub(crate) fn known(self) -> (u8, &'static str) {
        let found = Self::ALL.iter().find(|(_, _, kind)| *kind == self);
        found.map_or((0, ""), |(tag, name, _)| (*tag, *name))
    }
}

impl Vouch {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        e.varint(self.node.0).u8(self.kind.known().0);
        e.fixed(&self.evidence).varint(self.time.0);
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let (node, tag) = (NodeId(d.varint()?), d.u8()?);
        let kind = DocumentKind::ALL.iter().find(|(known, _, _)| *known == tag);
        Ok(Self {
            node,
            kind: kind.ok_or(DecodeError::UnknownTag(tag))?.2,
            evidence: d.array()?,
            time: TimeMs(d.varint()?),
        })
    }
}
