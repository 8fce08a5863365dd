//! The nodes that may receive a root or a share of it.

use eunoe_core::StateView;
use eunoe_core::control::{self, NodeRow, NodeState};
use eunoe_types::{Fault, NodeId};

/// Returns the nodes that may receive a root.
pub fn root_recipients(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let recovery = control::recovery_holders(view)?;
    let given = recipients_in(view)?.map(|node| node.id);
    Ok(given.filter(|id| !recovery.contains(id)).collect())
}

/// Returns the nodes that may receive a share of a newly generated root.
pub(crate) fn share_recipients(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let staying = recipients_in(view)?.filter(|node| node.state != NodeState::Leaving);
    Ok(staying.map(|node| node.id).collect())
}

fn recipients_in(view: &dyn StateView) -> Result<impl Iterator<Item = NodeRow>, Fault> {
    let suspended = control::suspended(view)?;
    Ok(unretired(view)?.filter(move |node| !suspended.contains(&node.id)))
}

/// Returns the admitted nodes that have not permanently retired their keys.
pub(crate) fn unretired(view: &dyn StateView) -> Result<impl Iterator<Item = NodeRow>, Fault> {
    let holders = control::holders(view)?;
    let is_retired = move |id: NodeId| holders.iter().any(|(holder, row)| *holder == id && row.retired);
    let nodes = control::nodes(view)?.into_iter();
    Ok(nodes.filter(move |node| node.state.is_admitted() && !is_retired(node.id)))
}
