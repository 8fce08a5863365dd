//! What nodes sign with, for their lives, and the check of every word that a node says of itself.
//!
//! Whoever leads proposes the words of others. So `apply` takes none that the node did not sign with the key that it registered,
//! and that key is never replaced: with another one its leader could speak for it. The check draws nothing and reads nothing but the
//! state, so that every replica has the same verdict.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId, limits};

use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// Public keys of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeKeys {
    /// The node.
    pub node: NodeId,
    /// Which leaf says so.
    pub leaf: u64,
    /// Ed25519: of what it says about itself.
    pub attest: [u8; 32],
    /// Ed25519: of checkpoints whose tree is its own.
    pub cosign: [u8; 32],
}

impl NodeKeys {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::NODE_KEYS, &[&node.0.to_be_bytes()])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(82);
        e.u8(FORMAT).varint(self.node.0).varint(self.leaf);
        e.fixed(&self.attest).fixed(&self.cosign);
        e.finish()
    }

    pub(crate) fn decode(row: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(row);
        known_format(&mut d)?;
        let keys = Self {
            node: NodeId(d.varint()?),
            leaf: d.varint()?,
            attest: d.array()?,
            cosign: d.array()?,
        };
        d.finish()?;
        Ok(keys)
    }
}

/// The keys of a node, if it has registered them.
pub fn keys_of(view: &dyn StateView, node: NodeId) -> Result<Option<NodeKeys>, Fault> {
    decoded(view, &NodeKeys::key(node), NodeKeys::decode)
}

/// The keys of all nodes that are admitted.
pub fn signers(view: &dyn StateView) -> Result<Vec<NodeKeys>, Fault> {
    let nodes = crate::control::nodes(view)?.into_iter();
    let admitted = nodes
        .filter(|node| node.state.is_admitted())
        .take(limits::HOLDERS_MAX);
    let keys = admitted.map(|node| keys_of(view, node.id));
    keys.filter_map(Result::transpose).collect()
}
