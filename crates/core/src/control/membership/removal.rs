//! Removals that have started. The operator's choices are recorded, so that any node can complete one.

use eunoe_types::{Fault, NodeId};

use crate::control::query::node;
use crate::control::row::NodeState;
use crate::encoding::{row, variants};
use crate::state_view::decoded;
use crate::{StateView, table};

/// An operator's request to remove a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemovalRequest {
    /// The node to remove.
    pub node: NodeId,
    /// Whether the node is lost, and is therefore removed without its attestation.
    pub lost: bool,
    /// Whether the cluster may lose its tolerance of one voter failure.
    pub allow_no_spare: bool,
}

row! { RemovalRequest { node, lost, allow_no_spare } }

/// Starts or withdraws a removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalCommand {
    /// Records the request in place of any earlier one for the node. Unless the node is lost, marks it as
    /// leaving.
    Start(RemovalRequest),
    /// Withdraws a request to remove this node as lost, because the node responds.
    NotLost(NodeId),
}

variants! {
    RemovalCommand {
        1 => Start(request),
        2 => NotLost(node),
    }
}

impl RemovalRequest {
    /// A request for a graceful removal that preserves the failure tolerance.
    pub fn of(node: NodeId) -> Self {
        Self {
            node,
            lost: false,
            allow_no_spare: false,
        }
    }

    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::REMOVAL, &[&node.0.to_be_bytes()])
    }
}

/// Returns the removal of a node that has started and is neither complete nor cancelled. Before cluster
/// version 8, the node's state is the only record of one.
pub fn pending_removal(view: &dyn StateView, id: NodeId) -> Result<Option<RemovalRequest>, Fault> {
    let recorded = decoded(view, &RemovalRequest::key(id), RemovalRequest::decode)?;
    let is_leaving = node(view, id)?.is_some_and(|row| row.state == NodeState::Leaving);
    Ok(recorded.or(is_leaving.then_some(RemovalRequest::of(id))))
}
