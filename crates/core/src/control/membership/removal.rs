//! Removals that have started. The operator's choices are recorded, so that any node can complete one.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId};

use crate::control::query::node;
use crate::control::row::NodeState;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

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

/// Starts or withdraws a removal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RemovalCommand {
    /// Records the request in place of any earlier one for the node. Unless the node is lost, marks it as
    /// leaving.
    Start(RemovalRequest),
    /// Withdraws a request to remove this node as lost, because the node responds.
    NotLost(NodeId),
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

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(16);
        self.encode_into(e.u8(FORMAT));
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let request = Self::decode_from(&mut d)?;
        d.finish()?;
        Ok(request)
    }

    fn encode_into(&self, e: &mut Encoder) {
        e.varint(self.node.0)
            .u8(u8::from(self.lost))
            .u8(u8::from(self.allow_no_spare));
    }

    fn decode_from(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            lost: d.flag()?,
            allow_no_spare: d.flag()?,
        })
    }
}

impl RemovalCommand {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Start(request) => request.encode_into(e.u8(1)),
            Self::NotLost(node) => drop(e.u8(2).varint(node.0)),
        }
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match d.u8()? {
            1 => Ok(Self::Start(RemovalRequest::decode_from(d)?)),
            2 => Ok(Self::NotLost(NodeId(d.varint()?))),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

/// Returns the removal of a node that has started and is neither complete nor cancelled. Before cluster
/// version 8, the node's state is the only record of one.
pub fn pending_removal(view: &dyn StateView, id: NodeId) -> Result<Option<RemovalRequest>, Fault> {
    let recorded = decoded(view, &RemovalRequest::key(id), RemovalRequest::decode)?;
    let is_leaving = node(view, id)?.is_some_and(|row| row.state == NodeState::Leaving);
    Ok(recorded.or(is_leaving.then_some(RemovalRequest::of(id))))
}
