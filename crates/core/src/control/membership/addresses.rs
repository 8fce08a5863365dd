//! Changes to a member's addresses (docs/operations/members.md#change-a-nodes-addresses).
//!
//! An operator sets them, or the node reports its own entry in its configuration. The group keeps each node's
//! last report and follows only what changed since, so an unedited file never undoes an operator's command.

use eunoe_types::{Fault, NodeId};

use crate::control::row::{ADDRESS_BYTES_MAX, NodeRow};
use crate::encoding::{AtMost, fields, row, variants};
use crate::state_view::decoded;
use crate::{StateView, table};

/// Where a node is reached. Its identity does not depend on this.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addresses {
    /// Host and port for clients.
    pub client: String,
    /// Host and port for peers.
    pub peer: String,
}

fields! { Addresses { client: AtMost(ADDRESS_BYTES_MAX), peer: AtMost(ADDRESS_BYTES_MAX) } }

/// An operator's change to a node's addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAddresses {
    /// The node.
    pub node: NodeId,
    /// The new addresses. An empty one stays as it is.
    pub addresses: Addresses,
}

fields! { SetAddresses { node, addresses } }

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

fields! { ReportAddresses { node, addresses, has_joined } }

/// A command that may change a node's addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AddressCommand {
    /// From an operator.
    Set(SetAddresses),
    /// From the node.
    Report(ReportAddresses),
}

variants! {
    AddressCommand {
        1 => Set(set),
        2 => Report(report),
    }
}

/// A node's last report. `None` if an operator set its addresses before it made one.
pub(crate) struct ReportRow(pub(crate) Option<Addresses>);

row! { ReportRow { 0 } }

impl Addresses {
    /// The stored addresses of a node.
    pub fn of(node: &NodeRow) -> Self {
        Self {
            client: node.client_address.clone(),
            peer: node.peer_address.clone(),
        }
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

impl ReportRow {
    pub(crate) fn key(node: NodeId) -> Vec<u8> {
        table::key(table::ADDRESS_REPORT, &[&node.0.to_be_bytes()])
    }
}
