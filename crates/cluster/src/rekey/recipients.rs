//! Selects the nodes that receive a new root, and those that store its shares.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use eunoe_core::StateView;
use eunoe_core::control::{self, NodeState, Process, ShareKey};
use eunoe_keyring::share_with_absent;
use eunoe_raft::Members;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, NodeId, limits};
use futures::future::join_all;

use super::first_share_keys::derive;
use super::rekey_error::RekeyError;
use crate::context::NodeContext;
use crate::custody::eligible::{root_recipients, share_recipients, unretired};
use crate::node_error::NodeError;
use crate::peer::outcome::PeerState;

/// The processes that receive the new root, and how it is shared among the voters and the recovery holders.
pub(super) struct Recipients {
    pub(super) processes: Vec<Process>,
    pub(super) sharing: control::Sharing,
    /// The keys of the absent nodes.
    pub(super) absent: Vec<ShareKey>,
}

impl Recipients {
    /// The holders that must store their shares.
    pub(super) fn present(&self) -> Vec<NodeId> {
        let is_absent = |id: &NodeId| self.absent.iter().any(|key| key.node == *id);
        self.sharing
            .holders
            .iter()
            .copied()
            .filter(|id| !is_absent(id))
            .collect()
    }
}

/// The nodes that could take part in a re-key now.
pub struct Candidates {
    /// The nodes that may receive the root.
    given: Vec<NodeId>,
    /// The other nodes that respond and have started.
    pub states: Vec<PeerState>,
    /// The holders that can store a share.
    pub present: Vec<NodeId>,
    /// The holders whose shares would be deferred.
    away: Vec<NodeId>,
    /// The number of voters of which the threshold is a majority.
    voters: usize,
}

impl Candidates {
    /// Finds all admitted nodes that respond, have bound their ids to their disks, and have not permanently
    /// retired their keys. Holders are away if they do not respond, their vaults do not, they have just
    /// `failed` to store a share, or they are suspended.
    pub async fn find(shared: &NodeContext, failed: &[NodeId]) -> Result<Self, NodeError> {
        let control = shared.groups()?.control().clone();
        let own = shared.config.node_id;
        let members = control.leadership().members;
        let eligible = control.with_view(|view| eligible_holders(view, &members))??;
        // A node outside the group would not learn of the attempt.
        let given = control.with_view(root_recipients)??.into_iter();
        let given: Vec<NodeId> = given.filter(|id| members.nodes.contains_key(id)).collect();
        let others: BTreeSet<NodeId> = given.iter().chain(&eligible.recovery).copied().collect();
        let others = others.into_iter().filter(|id| *id != own);
        let states = join_all(others.map(|id| shared.peers.ping(id))).await;
        let states: Vec<PeerState> = states
            .into_iter()
            .flatten()
            .filter(|state| state.started)
            .collect();
        let vaults = states.iter().map(|state| (state.node, state.vault_unresponsive));
        let vaults: BTreeMap<NodeId, bool> = vaults.chain([(own, shared.vault_is_unresponsive())]).collect();
        let can_store = |id: &NodeId| vaults.get(id) == Some(&false) && !failed.contains(id);
        let holders = eligible.voters.iter().chain(&eligible.recovery).copied();
        let (present, mut away): (Vec<NodeId>, Vec<NodeId>) = holders.partition(can_store);
        away.extend(&eligible.deferred);
        // A new voter that never got a share must not raise the threshold, or fewer vaults could be lost.
        let threshold = control
            .with_view(control::root)??
            .map_or(1, |root| root.sharing.threshold);
        let voters = (eligible.voters.len() + eligible.suspended).min(2 * usize::from(threshold) - 1);
        Ok(Self {
            given,
            states,
            present,
            away,
            voters,
        })
    }

    /// Whether enough holders are present for a re-key.
    pub fn are_enough(&self) -> bool {
        self.present.len() > self.voters / 2
    }
}

/// Selects the [`Candidates`]. Those that are away get deferred shares.
///
/// A selected node counts as a holder and may not start on an empty disk. A node that has not started yet may
/// still need to.
pub(super) async fn recipients(
    shared: &Arc<NodeContext>,
    failed: &[NodeId],
) -> Result<Recipients, RekeyError> {
    let candidates = Candidates::find(shared, failed).await?;
    if !candidates.are_enough() {
        return Err(RekeyError::TooFewHolders(candidates.present.len()));
    }
    let Candidates {
        given,
        states,
        present,
        away,
        voters,
    } = candidates;
    let mut keys = Vec::new();
    if !away.is_empty() && !sabotage::is(Sabotage::AbsentHolderLeftOut) {
        let known = current_share_keys(shared, &states, &present).await?;
        keys.extend(
            away.iter()
                .filter_map(|id| known.iter().find(|key| key.node == *id)),
        );
    }
    let absent: Vec<NodeId> = keys.iter().map(|key: &ShareKey| key.node).collect();
    let sharing = share_with_absent(&present, &absent, voters);
    let processes = [shared.process()]
        .into_iter()
        .chain(states.iter().map(PeerState::process));
    Ok(Recipients {
        processes: processes
            .filter(|process| given.contains(&process.node))
            .collect(),
        sharing,
        absent: keys,
    })
}

/// Returns the share keys of the current root's holders. If none are on record, they are derived from the
/// shares. That takes a threshold of them, but the re-key must go on if the `present` holders have fewer.
async fn current_share_keys(
    shared: &Arc<NodeContext>,
    states: &[PeerState],
    present: &[NodeId],
) -> Result<Vec<ShareKey>, RekeyError> {
    let control = shared.groups()?.control().clone();
    let (recorded, epoch, root) = control.with_view(|view| {
        Ok::<_, Fault>((
            control::current_share_keys(view)?,
            control::epoch(view)?,
            control::root(view)?,
        ))
    })??;
    let (None, Some(epoch), Some(root)) = (&recorded, epoch, root) else {
        return Ok(recorded.map_or_else(Vec::new, |recorded| [recorded.keys, recorded.reserve].concat()));
    };
    let stored_by = root.commitments.as_ref().map_or(&[][..], |made| &made.stored_by);
    let shares = states.iter().map(|state| (state.node, state.holds_share));
    let shares = shares.chain([(shared.config.node_id, shared.keeps_share())]);
    let shares =
        shares.filter(|(id, has)| *has != Some(false) && present.contains(id) && stored_by.contains(id));
    if shares.count() < usize::from(root.sharing.threshold) {
        return Ok(Vec::new());
    }
    let derived = derive(shared, &epoch, &root).await?.keys.into_iter();
    Ok(derived.filter(|key| stored_by.contains(&key.node)).collect())
}

/// The nodes that should store shares of the root.
pub(super) struct EligibleHolders {
    pub(crate) voters: Vec<NodeId>,
    /// Number of suspended voters. They store no share, but must not lower the threshold.
    pub(crate) suspended: usize,
    /// The suspended voters that stay holders, with deferred shares.
    pub(crate) deferred: Vec<NodeId>,
    pub(crate) recovery: Vec<NodeId>,
}

/// Returns all eligible holders: the voters, and the recovery holders that are members, provided that there
/// are two voters to verify the re-key.
pub(super) fn eligible_holders(view: &dyn StateView, members: &Members) -> Result<EligibleHolders, Fault> {
    let sharers = share_recipients(view)?;
    let recovery = control::recovery_holders(view)?;
    let barred = control::suspended(view)?;
    let suspended = members.voters.iter().filter(|id| barred.contains(id)).count();
    let staying = unretired(view)?.filter(|node| node.state != NodeState::Leaving);
    let staying = staying.map(|node| node.id);
    let deferred = Vec::from_iter(staying.filter(|id| barred.contains(id) && members.voters.contains(id)));
    let voters = members.voters.iter().copied();
    let voters: Vec<NodeId> = voters.filter(|id| sharers.contains(id)).collect();
    let may_join = |id: &NodeId| voters.len() > 1 && sharers.contains(id) && members.nodes.contains_key(id);
    let recovery = recovery.into_iter().filter(may_join);
    Ok(EligibleHolders {
        recovery: recovery
            .take(limits::ROOT_HOLDERS_MAX.saturating_sub(voters.len() + deferred.len()))
            .collect(),
        suspended,
        deferred,
        voters,
    })
}
