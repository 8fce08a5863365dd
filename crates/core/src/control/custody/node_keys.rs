//! Rows of nodes' permanent signing keys, against which `apply` verifies their attestations.
//!
//! The leader proposes other nodes' attestations, so `apply` accepts only those signed with the node's
//! registered key. That key is never replaced, because a leader could otherwise forge attestations with a key
//! of its own. Verification uses no randomness and reads only the state, so every replica gets the same
//! result.

use eunoe_types::{Fault, NodeId, limits};

use crate::encoding::row;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Public keys of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeKeys {
    /// The node.
    pub node: NodeId,
    /// Index of the transparency log leaf that records the keys.
    pub leaf: u64,
    /// Ed25519 key for the node's attestations.
    pub attest: [u8; 32],
    /// Ed25519 key for cosigning checkpoints that match the node's own tree.
    pub cosign: [u8; 32],
}

row! { NodeKeys { node, leaf, attest, cosign } }

impl NodeKeys {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::NODE_KEYS, &[&node.0.to_be_bytes()])
    }
}

/// Returns a node's keys, if it has registered them.
pub fn keys_of(view: &dyn StateView, node: NodeId) -> Result<Option<NodeKeys>, Fault> {
    decoded(view, &NodeKeys::key(node), NodeKeys::decode)
}

/// Returns the keys of all admitted nodes.
pub fn signers(view: &dyn StateView) -> Result<Vec<NodeKeys>, Fault> {
    let nodes = crate::control::nodes(view)?.into_iter();
    let admitted = nodes
        .filter(|node| node.state.is_admitted())
        .take(limits::HOLDERS_MAX);
    let keys = admitted.map(|node| keys_of(view, node.id));
    keys.filter_map(Result::transpose).collect()
}
