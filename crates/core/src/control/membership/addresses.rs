//! Changes to a member's addresses (docs/operations/members.md#change-a-nodes-addresses).
//!
//! An operator sets them, or the node reports its own entry in its configuration. The group keeps each node's
//! last report and follows only what changed since, so an unedited file never undoes an operator's command.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, NodeId};

use crate::control::row::{ADDRESS_BYTES_MAX, NodeRow};
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

/// Where a node is reached. Its identity does not depend on this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addresses {
    /// Host and port for clients.
    pub client: String,
    /// Host and port for peers.
    pub peer: String,
}

/// An operator's change to a node's addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAddresses {
    /// The node.
    pub node: NodeId,
    /// The new addresses. An empty one stays as it is.
    pub addresses: Addresses,
}

/// A node's report of the addresses that its configuration gives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportAddresses {
    /// The node.
    pub node: NodeId,
    /// The addresses in its own entry.
    pub addresses: Addresses,
    /// Whether an operator added the node. Its first addresses then came from the operator instead of a
    /// configuration, so a difference in its first report is not an edit.
    pub has_joined: bool,
}

/// A command that may change a node's addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AddressCommand {
    /// From an operator.
    Set(SetAddresses),
    /// From the node.
    Report(ReportAddresses),
}

/// A node's last report. `None` if an operator set its addresses before it made one.
pub(crate) struct ReportRow(pub(crate) Option<Addresses>);

impl Addresses {
    /// The stored addresses of a node.
    pub fn of(node: &NodeRow) -> Self {
        Self {
            client: node.client_address.clone(),
            peer: node.peer_address.clone(),
        }
    }

    fn encode(&self, e: &mut Encoder) {
        e.text(&self.client).text(&self.peer);
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let bounded_text = |d: &mut Decoder<'_>| match d.text()? {
            text if text.len() <= ADDRESS_BYTES_MAX => Ok(text.to_owned()),
            _ => Err(DecodeError::Range),
        };
        Ok(Self {
            client: bounded_text(d)?,
            peer: bounded_text(d)?,
        })
    }
}

impl ReportAddresses {
    /// Returns the addresses that `node` has after this report, or `None` if the report is already recorded.
    pub fn outcome(&self, view: &dyn StateView, node: &NodeRow) -> Result<Option<Addresses>, Fault> {
        let new = &self.addresses;
        let mut stored = Addresses::of(node);
        let previous = match decoded(view, &ReportRow::key(self.node), ReportRow::decode)? {
            Some(ReportRow(Some(previous))) if previous == *new => return Ok(None),
            Some(ReportRow(Some(previous))) => previous,
            None if !self.has_joined => stored.clone(),
            None | Some(ReportRow(None)) => return Ok(Some(stored)),
        };
        if new.client != previous.client {
            stored.client.clone_from(&new.client);
        }
        if new.peer != previous.peer {
            stored.peer.clone_from(&new.peer);
        }
        Ok(Some(stored))
    }
}

impl AddressCommand {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Set(set) => set.addresses.encode(e.u8(1).varint(set.node.0)),
            Self::Report(report) => {
                report.addresses.encode(e.u8(2).varint(report.node.0));
                e.u8(u8::from(report.has_joined));
            }
        }
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match d.u8()? {
            1 => Ok(Self::Set(SetAddresses {
                node: NodeId(d.varint()?),
                addresses: Addresses::decode(d)?,
            })),
            2 => Ok(Self::Report(ReportAddresses {
                node: NodeId(d.varint()?),
                addresses: Addresses::decode(d)?,
                has_joined: d.flag()?,
            })),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

impl ReportRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::ADDRESS_REPORT, &[&node.0.to_be_bytes()])
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        e.u8(FORMAT).u8(u8::from(self.0.is_some()));
        if let Some(addresses) = &self.0 {
            addresses.encode(&mut e);
        }
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let addresses = match d.flag()? {
            true => Some(Addresses::decode(&mut d)?),
            false => None,
        };
        d.finish()?;
        Ok(Self(addresses))
    }
}
