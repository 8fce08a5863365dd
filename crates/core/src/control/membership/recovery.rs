//! Recovery holders: nodes that store a share of each root in their vault and nothing else
//! (docs/design/erasure.md#backup-and-restore). They are in the control group so that they learn which roots
//! to destroy. They are in no data group and never receive a whole root.

use eunoe_types::{DecodeError, Fault, NodeId};

use crate::control::custody::row::HolderRow;
use crate::control::query::admitted;
use crate::control::row::NODES_MAX;
use crate::control::scan::prefixed;
use crate::{StateView, Txn, table};

pub(super) fn key(node: NodeId) -> Vec<u8> {
    table::key(table::RECOVERY, &[&node.0.to_be_bytes()])
}

/// Whether a node is a recovery holder.
pub(crate) fn is_recovery_holder(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    txn.contains(&key(node))
}

/// Returns all recovery holders, including removed ones, ordered by id.
pub fn recovery_holders(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let rows = prefixed(view, &[table::RECOVERY], NODES_MAX)?;
    let nodes = rows.iter().map(|(key, _)| HolderRow::node_of(key));
    Ok(nodes.collect::<Result<_, DecodeError>>()?)
}

/// Returns the nodes that can store data groups: all admitted ones but the recovery holders.
pub fn storing_nodes(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let mut nodes = admitted(view)?;
    let recovery = recovery_holders(view)?;
    nodes.retain(|node| !recovery.contains(node));
    Ok(nodes)
}
