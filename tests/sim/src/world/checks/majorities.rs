//! Checks that any majority of machines can rebuild the current root from the bytes in their vaults
//! (docs/design/erasure.md#absent-holders).
//!
//! A node is a machine from the first root that it holds a share of. It remains one, whether or not later
//! roots name it, until it is leaving or not a voter and a root without it has taken effect. A suspended voter
//! stays one. A voter that has never had a share is therefore not a machine.
//!
//! A machine counts as lost, so that a majority must be found among the others, in these cases only:
//!
//! 1. The simulator took the share that it needs from its vault.
//! 2. A root from before cluster version 8 left it without a share.
//! 3. It was away when a root without recorded share keys was replaced, and the holders that were present had
//!    too few shares of that root to derive its key.

use std::collections::BTreeSet;

use eunoe_core::StateView;
use eunoe_core::control::{self, NodeState, RootRow, ShareKeys};
use eunoe_keyring::{ShareCombiner, open_deferred};
use eunoe_types::{Fault, NodeId};
use eunoe_vault::Slot;

use crate::world::coverage::{Coverage, Event};
use crate::world::node::Node;

/// The current root, and the machines that must be able to rebuild it.
#[derive(Default)]
pub(super) struct Majorities {
    root: Option<Root>,
    machines: BTreeSet<NodeId>,
    /// Machines that have been leaving, removed or not a voter since they last stored a share.
    departing: BTreeSet<NodeId>,
    /// Machines that count as lost until they store a share (cases 2 and 3).
    excused: BTreeSet<NodeId>,
    /// The shares that the simulator took from vaults (case 1).
    taken: BTreeSet<(NodeId, Slot)>,
}

struct Root {
    slot: Slot,
    row: RootRow,
    keys: Option<ShareKeys>,
}

impl Root {
    fn holders(&self) -> &[NodeId] {
        &self.row.sharing.holders
    }

    fn stored_by(&self) -> &[NodeId] {
        let commitments = self.row.commitments.as_ref();
        commitments.map_or(&[][..], |made| &made.stored_by)
    }

    fn absent(&self) -> Vec<NodeId> {
        self.keys.as_ref().map_or_else(Vec::new, ShareKeys::absent)
    }

    /// The slot without which a node cannot contribute its share.
    fn needed_by(&self, node: NodeId) -> Slot {
        let key = self.keys.as_ref().and_then(|keys| keys.of(node));
        key.map_or(self.slot, |key| key.root.into())
    }

    /// Whether the vaults of these nodes contain every sub-key that the root committed to.
    fn is_rebuilt_by(&self, nodes: &[&Node]) -> bool {
        let Ok(Some(mut combiner)) = ShareCombiner::new(&self.row) else {
            return false;
        };
        for node in nodes {
            if let Some(share) = node.disk.vault.peek(self.slot) {
                let _ignored_if_false = combiner.add(node.id, &share);
            }
        }
        for node in nodes {
            let secrets = node.disk.vault.secrets();
            let opened = combiner.deferred_for(node.id).and_then(|deferred| {
                secrets
                    .iter()
                    .find_map(|earlier| open_deferred(earlier, deferred, self.slot.into()))
            });
            if let Some(share) = opened {
                let _ignored_if_false = combiner.add(node.id, &share);
            }
        }
        combiner.is_complete()
    }
}

impl Majorities {
    /// Follows a committed state whose current root has this `slot`.
    pub(super) fn read(
        &mut self,
        view: &dyn StateView,
        slot: Slot,
        voters: &[NodeId],
        coverage: &Coverage,
    ) -> Result<(), Fault> {
        for id in &self.machines {
            let stays = control::node(view, *id)?.is_some_and(|node| node.state == NodeState::Admitted);
            if !stays || !voters.contains(id) {
                self.departing.insert(*id);
            }
        }
        if self.root.as_ref().is_none_or(|root| root.slot != slot)
            && let Some(row) = control::root(view)?
        {
            let keys = control::current_share_keys(view)?;
            self.switch_to(Root { slot, row, keys }, coverage);
        } else if let Some(root) = self.root.as_mut().filter(|root| root.keys.is_none()) {
            root.keys = control::current_share_keys(view)?;
        }
        Ok(())
    }

    fn switch_to(&mut self, new: Root, coverage: &Coverage) {
        let old = self.root.take();
        self.machines
            .retain(|id| new.holders().contains(id) || !self.departing.contains(id));
        self.machines.extend(new.holders());
        if let Some(old) = &old {
            let could_defer = new.keys.is_some() && self.has_known_keys(old, new.stored_by());
            if !could_defer {
                self.excused.extend(&self.machines);
            }
            count_absences(&old.absent(), &new.absent(), coverage);
        }
        self.departing.retain(|id| !new.stored_by().contains(id));
        self.excused.retain(|id| !new.stored_by().contains(id));
        self.root = Some(new);
    }

    /// Whether the share keys of a root are on record, or the `present` nodes can derive them.
    fn has_known_keys(&self, root: &Root, present: &[NodeId]) -> bool {
        let has_share = |id: &&NodeId| present.contains(id) && !self.taken.contains(&(**id, root.slot));
        root.keys.is_some()
            || root.stored_by().iter().filter(has_share).count() >= usize::from(root.row.sharing.threshold)
    }

    /// Records that the simulator took a share from a vault.
    pub(super) fn record_loss(&mut self, node: NodeId, slot: Slot) {
        self.taken.insert((node, slot));
    }

    /// Returns a violation for each majority of machines, none of them lost, that cannot rebuild the root.
    pub(super) fn check(&self, nodes: &[Node]) -> Vec<String> {
        let Some(root) = &self.root else { return Vec::new() };
        let is_lost =
            |id: NodeId| self.excused.contains(&id) || self.taken.contains(&(id, root.needed_by(id)));
        let is_intact = |node: &&Node| self.machines.contains(&node.id) && !is_lost(node.id);
        let intact: Vec<&Node> = nodes.iter().filter(is_intact).collect();
        let mut violations = Vec::new();
        for set in 0..1_usize << intact.len() {
            let chosen = (0..intact.len()).filter(|at| set & (1 << at) != 0);
            let chosen: Vec<&Node> = chosen.map(|at| intact[at]).collect();
            if chosen.len() == self.machines.len() / 2 + 1 && !root.is_rebuilt_by(&chosen) {
                let chosen: Vec<u64> = chosen.iter().map(|node| node.id.0).collect();
                violations.push(format!(
                    "a majority of machines cannot rebuild the current root {}.{}: nodes {chosen:?} of {}",
                    root.slot.epoch,
                    root.slot.attempt,
                    self.machines.len()
                ));
            }
        }
        violations
    }
}

/// Counts the events that the absent holders of two successive roots show.
fn count_absences(before: &[NodeId], now: &[NodeId], coverage: &Coverage) {
    for node in now {
        coverage.count(Event::ShareDeferred);
        if before.contains(node) {
            coverage.count(Event::AwayForSeveralRoots);
        } else if !before.is_empty() {
            coverage.count(Event::AwayInTurn);
        }
    }
}
