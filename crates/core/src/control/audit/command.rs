//! Commands for audit events. Each can be repeated.

use eunoe_types::{NodeId, TimeMs};

use super::batch::AuditBatch;
use crate::encoding::variants;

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

variants! {
    AuditCommand {
        1 => Append { node, previous, digest, batch },
        2 => Expire(before),
    }
}
