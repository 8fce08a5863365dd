//! Commands for audit events. They need [`crate::Capability::AuditEvents`], and each can be repeated.

use eunoe_types::{DecodeError, Decoder, Encoder, NodeId, TimeMs};

use super::batch::AuditBatch;

/// A change to the stored audit events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuditCommand {
    /// Stores a node's next batch, and commits the transparency log to it.
    Append {
        /// The node.
        node: NodeId,
        /// The digest of its last batch, or zeros, so that a delayed copy of an earlier command is rejected.
        previous: [u8; 32],
        /// The digest of this one.
        digest: [u8; 32],
        /// The batch.
        batch: AuditBatch,
    },
    /// Deletes the oldest batches, as far as they are older than this time.
    Expire(TimeMs),
}

impl AuditCommand {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Append {
                node,
                previous,
                digest,
                batch,
            } => {
                batch.encode_into(e.u8(1).varint(node.0).fixed(previous).fixed(digest));
            }
            Self::Expire(before) => drop(e.u8(2).varint(before.0)),
        }
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(match d.u8()? {
            1 => Self::Append {
                node: NodeId(d.varint()?),
                previous: d.array()?,
                digest: d.array()?,
                batch: AuditBatch::decode_from(d)?,
            },
            2 => Self::Expire(TimeMs(d.varint()?)),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}
