//! Gives a vote in the control group to a learner: that of a node that is gone, or one from a failure domain that has
//! too many (ADR 0045). The root key is then reshared, because its holders differ from the voters.

use std::time::Duration;

use eunoe_cluster::groups::Groups;
use eunoe_core::StateView;
use eunoe_core::control::{self, DestructionStatus, NodeSet, ReplicaSettings};
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::{Instant, timeout};

use super::nodes::{Candidates, Status};
use crate::tolerance::{Facts, Quorum, tolerance};

/// How long the balancer waits for a swap. One that has started continues.
const SWAP_TIMEOUT: Duration = Duration::from_secs(5);

/// What one leader remembers between surveys.
#[derive(Default)]
pub(super) struct Swaps {
    /// Since when all nodes have been healthy and no vote has moved.
    healthy_since: Option<Instant>,
}

impl Swaps {
    /// Makes at most one swap.
    pub(super) async fn step(
        &mut self,
        groups: &Groups,
        nodes: &Candidates,
        settings: ReplicaSettings,
    ) -> Result<(), Fault> {
        let is_healthy = nodes
            .0
            .values()
            .all(|it| it.responds && it.vault.is_some() && it.status != Status::Leaves);
        self.healthy_since = is_healthy.then(|| self.healthy_since.unwrap_or_else(Instant::now));
        let delay = Duration::from_secs(settings.replace_after_s.into());
        let may_spread =
            !settings.is_manual && self.healthy_since.is_some_and(|since| since.elapsed() >= delay);
        let control = groups.control();
        let voters = NodeSet::from_iter(control.leadership().members.voters);
        let Some((old, new)) = next_swap(&voters, control.node_id(), nodes, may_spread) else {
            return Ok(());
        };
        let is_allowed =
            !nodes.responds(old) || control.with_view(|view| last_reshare_is_complete(view, &voters))??;
        if is_allowed && timeout(SWAP_TIMEOUT, control.swap_voter(old, new, SWAP_TIMEOUT)).await == Ok(Ok(()))
        {
            tracing::info!(from = %old, to = %new, "a learner took over a vote in the control group");
            self.healthy_since = None;
        }
        Ok(())
    }
}

/// Whether the voters have the current root, and no member has an earlier one. They retain that until the key trees are
/// exported. Former holders that have not attested could otherwise add up to a threshold, and block DESTROYED.
fn last_reshare_is_complete(view: &dyn StateView, voters: &NodeSet) -> Result<bool, Fault> {
    let commitments = control::root(view)?.and_then(|root| root.commitments);
    let destruction = DestructionStatus::read(view)?;
    let members = control::admitted(view)?;
    let earlier = control::epoch(view)?.and_then(|now| now.epoch.checked_sub(1));
    let mut unattested = earlier
        .into_iter()
        .flat_map(|epoch| destruction.unattested_nodes(epoch));
    Ok(
        commitments.is_some_and(|made| voters.iter().all(|voter| made.stored_by.contains(voter)))
            && !unattested.any(|node| members.contains(&node)),
    )
}

/// Returns the voter to replace and its successor.
pub(super) fn next_swap(
    voters: &NodeSet,
    leader: NodeId,
    nodes: &Candidates,
    may_spread: bool,
) -> Option<(NodeId, NodeId)> {
    let vault = |node: &NodeId| nodes.0.get(node)?.vault;
    // Receipts state the weakest holder's class.
    let weakest = voters.iter().filter_map(vault).min()?;
    let spares = nodes.filter(|node| {
        !voters.contains(&node) && nodes.stays(node) && nodes.responds(node) && vault(&node) >= Some(weakest)
    });
    // The votes in a node's domain, without that of `old`.
    let neighbours = |node: NodeId, old: NodeId| {
        let others = voters.iter().filter(|voter| **voter != old);
        others
            .filter(|voter| nodes.domain(**voter) == nodes.domain(node))
            .count()
    };
    let successor = |old: NodeId| Some((old, *spares.iter().min_by_key(|new| neighbours(**new, old))?));
    // The removal of a voter is the operator's change.
    let is_gone = |node: &NodeId| {
        nodes
            .0
            .get(node)
            .is_some_and(|it| it.is_gone && it.status != Status::Leaves)
    };
    let others = voters.iter().copied().filter(|voter| *voter != leader);
    if let Some(old) = others.clone().find(is_gone) {
        return successor(old);
    }
    let facts = Facts {
        quorums: vec![Quorum::of_group(
            GroupId::CONTROL,
            vec![voters.clone()],
            voters.clone(),
        )],
        domains: nodes.0.iter().map(|(id, it)| (*id, it.domain.clone())).collect(),
    };
    let fatal = tolerance(&facts, &NodeSet::new()).pop()?.fatal_domains;
    others
        .filter(|old| may_spread && fatal.contains(nodes.domain(*old)))
        .filter_map(successor)
        .find(|(old, new)| neighbours(*new, *old) < neighbours(*old, *old))
}
