//! Selects the nodes that receive a new root, and those that store its shares.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_core::StateView;
use eunoe_core::control::{self, NodeRow, NodeState, Process};
use eunoe_custody::share_among;
use eunoe_raft::Members;
use eunoe_types::{Fault, NodeId, limits};
use futures::future::join_all;

use super::rekey_error::RekeyError;
use crate::context::NodeContext;

/// The processes that receive the new root, and how it is shared among the voters among them and the recovery
/// holders.
pub(super) struct Recipients {
    pub(super) processes: Vec<Process>,
    pub(super) sharing: control::Sharing,
}

/// Selects all admitted nodes that respond, have bound their ids to their disks, and have not permanently
/// retired their keys.
///
/// A selected node counts as a holder and may not start on an empty disk. A node that has not started yet may
/// still need to.
pub(super) async fn recipients(shared: &Arc<NodeContext>) -> Result<Recipients, RekeyError> {
    let control = shared.groups()?.control().clone();
    let (own, members) = (shared.config.node_id, control.leadership().members);
    let eligible = control.with_view(|view| eligible_holders(view, &members))??;
    // A node outside the group would not learn of the attempt.
    let given = control.with_view(root_recipients)??.into_iter();
    let given: Vec<NodeId> = given.filter(|id| members.nodes.contains_key(id)).collect();
    let others: BTreeSet<NodeId> = given.iter().chain(&eligible.recovery).copied().collect();
    let others = others.into_iter().filter(|id| *id != own);
    let states = join_all(others.map(|id| shared.peers.ping(id))).await;
    let mut started = vec![shared.process()];
    let responses = states.into_iter().flatten().filter(|state| state.started);
    started.extend(responses.map(|state| state.process()));
    let holders = started.iter().map(|process| process.node);
    let holders = holders.filter(|id| eligible.voters.contains(id) || eligible.recovery.contains(id));
    let sharing = share_among(holders, eligible.voters.len() + eligible.suspended);
    started.retain(|process| given.contains(&process.node));
    if sharing.holders.len() < usize::from(sharing.threshold) {
        return Err(RekeyError::TooFewHolders(sharing.holders.len()));
    }
    Ok(Recipients {
        processes: started,
        sharing,
    })
}

/// The nodes that should store shares of the root.
pub(super) struct EligibleHolders {
    pub(crate) voters: Vec<NodeId>,
    /// Number of suspended voters. They store no share, but must not lower the threshold.
    pub(crate) suspended: usize,
    pub(crate) recovery: Vec<NodeId>,
}

/// Returns all eligible holders: the voters, and the recovery holders that are members, provided that there
/// are two voters to verify the re-key.
pub(super) fn eligible_holders(view: &dyn StateView, members: &Members) -> Result<EligibleHolders, Fault> {
    let (sharers, recovery) = (share_recipients(view)?, control::recovery_holders(view)?);
    let barred = control::suspended(view)?;
    let suspended = members.voters.iter().filter(|id| barred.contains(id)).count();
    let voters = members.voters.iter().copied();
    let voters: Vec<NodeId> = voters.filter(|id| sharers.contains(id)).collect();
    let may_join = |id: &NodeId| voters.len() > 1 && sharers.contains(id) && members.nodes.contains_key(id);
    let recovery = recovery.into_iter().filter(may_join);
    Ok(EligibleHolders {
        recovery: recovery
            .take(limits::ROOT_HOLDERS_MAX.saturating_sub(voters.len()))
            .collect(),
        suspended,
        voters,
    })
}

/// Returns the nodes that may receive a root.
pub(crate) fn root_recipients(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let recovery = control::recovery_holders(view)?;
    let given = recipients_in(view)?.map(|node| node.id);
    Ok(given.filter(|id| !recovery.contains(id)).collect())
}

/// Returns the nodes that may receive a share of a newly generated root.
fn share_recipients(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let staying = recipients_in(view)?.filter(|node| node.state != NodeState::Leaving);
    Ok(staying.map(|node| node.id).collect())
}

fn recipients_in(view: &dyn StateView) -> Result<impl Iterator<Item = NodeRow>, Fault> {
    let holders = control::holders(view)?;
    let is_retired = move |id: NodeId| holders.iter().any(|(holder, row)| *holder == id && row.retired);
    let (nodes, suspended) = (control::nodes(view)?.into_iter(), control::suspended(view)?);
    let is_barred = move |id: NodeId| suspended.contains(&id) || is_retired(id);
    Ok(nodes.filter(move |node| node.state.is_admitted() && !is_barred(node.id)))
}
