//! Destruction status of old roots: which keys are unrecoverable, and which nodes block the rest
//! (docs/design/erasure.md#erasure-states).
//!
//! A key that the current root cannot unwrap is still wrapped by every root that ever could: those of all
//! epochs up to its last, and those of attempts started until then. Checking only its last epoch would not be
//! enough. The holders of an older root may have been replaced before they destroyed their shares, and could
//! still reconstruct that root.

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{DecodeError, Fault, NodeId, limits};

use super::row::{HolderRow, RootRow};
use crate::control::erasure::full_rekey;
use crate::control::scan::prefixed;
use crate::{Capability, Row, StateView, table};

/// Maximum number of roots of which shares may still exist. Each attempt leaves one until all its holders
/// have attested.
const ROOTS_MAX: usize = 100_000;

/// All roots of which shares may still exist, and all nodes that may still hold a share or a root.
#[derive(Clone, Debug)]
pub struct DestructionStatus {
    holders: Vec<(NodeId, HolderRow)>,
    roots: Vec<(Vec<u8>, RootRow)>,
    /// For each decommissioned node, the epoch from which no new key is wrapped by a root that it left
    /// unattested. `None` in cluster version 1, which assumes this of all later keys even though pages keep
    /// their keys.
    safe_from: Option<Vec<(NodeId, u64)>>,
}

impl DestructionStatus {
    /// Reads the status from the state.
    pub fn read(view: &dyn StateView) -> Result<Self, Fault> {
        let holders = prefixed(view, &[table::HOLDER], 10 * limits::HOLDERS_MAX)?;
        let roots = prefixed(view, &[table::ROOT], ROOTS_MAX)?;
        let holder = |(key, row): &Row| Ok((HolderRow::node_of(key)?, HolderRow::decode(row)?));
        let root = |(key, row): Row| Ok((key, RootRow::decode(&row)?));
        let tracks_safe_from = Capability::FullRekeys.is_enabled(view)?;
        Ok(Self {
            holders: holders.iter().map(holder).collect::<Result<_, DecodeError>>()?,
            roots: roots.into_iter().map(root).collect::<Result<_, DecodeError>>()?,
            safe_from: tracks_safe_from
                .then(|| full_rekey::safe_from(view))
                .transpose()?,
        })
    }

    fn holder(&self, node: NodeId) -> Option<&HolderRow> {
        self.holders
            .iter()
            .find(|(id, _)| *id == node)
            .map(|(_, row)| row)
    }

    /// Returns the holders of a root that have not attested the destruction of their shares.
    fn remaining_holders<'a>(&'a self, root: &'a RootRow) -> impl Iterator<Item = NodeId> + 'a {
        let may_have = |node: &NodeId| {
            self.holder(*node)
                .is_some_and(|row| row.share <= root.unwraps_epoch)
        };
        root.sharing.holders.iter().copied().filter(may_have)
    }

    /// Whether too few shares of a root remain to reconstruct it.
    fn is_unrecoverable(&self, root: &RootRow) -> bool {
        self.remaining_holders(root).count() < usize::from(root.sharing.threshold)
    }

    /// Returns the epoch before which keys are destroyed, going by their last epoch. For such keys, too few
    /// shares remain of every root that could unwrap them, and no process has such a root in memory, by
    /// attestation or by lease expiry.
    pub fn destroyed_before(&self) -> u64 {
        if sabotage::is(Sabotage::DestroyedEarly) {
            let attested = self.holders.iter().map(|(_, holder)| holder.oldest());
            return attested.max().unwrap_or_default();
        }
        let recoverable = self.roots.iter().filter(|(_, root)| !self.is_unrecoverable(root));
        let recoverable = recoverable.map(|(_, root)| root.unwraps_epoch);
        let memories = self.holders.iter().map(|(_, holder)| holder.in_memory());
        recoverable.chain(memories).min().unwrap_or_default()
    }

    /// Returns the epoch before which keys are destroyed, going by their last epoch, with attestations from
    /// every node that ever held a share or a root.
    pub fn full_before(&self) -> u64 {
        let attested = self.holders.iter().map(|(_, holder)| holder.oldest());
        attested.min().unwrap_or_default()
    }

    /// Whether the other nodes' attestations are insufficient for a root of which `node` may hold a share:
    /// counting `node`, a threshold of its holders are covered only by evidence.
    pub(crate) fn needs_evidence(&self, node: NodeId) -> bool {
        let is_unattested =
            |id: &&NodeId| **id == node || self.holder(**id).is_some_and(|row| row.unattested_before > 0);
        self.roots.iter().any(|(_, root)| {
            let unattested = root.sharing.holders.iter().filter(is_unattested).count();
            unattested >= usize::from(root.sharing.threshold)
                && self.remaining_holders(root).any(|id| id == node)
        })
    }

    /// Returns the epoch before which new keys may be wrapped by a root that a node left unattested. Its
    /// roots could unwrap page keys, which also encrypt later records until all pages have new keys.
    fn unattested_before(&self, node: NodeId, row: &HolderRow) -> u64 {
        let Some(known) = self.safe_from.as_ref().filter(|_| row.unattested_before > 0) else {
            return row.unattested_before;
        };
        let entry = known.iter().find(|(entry, _)| *entry == node);
        entry.map_or(u64::MAX, |(_, epoch)| *epoch)
    }

    /// Returns two epochs. Keys created before the first may be wrapped by a root that some node left
    /// unattested. Keys created before the second may be wrapped by a root whose destruction is supported
    /// only by evidence.
    pub(crate) fn unattested_bounds(&self) -> (u64, u64) {
        self.holders
            .iter()
            .fold((0, 0), |(unattested, evidence), (node, row)| {
                let before = self.unattested_before(*node, row);
                let needed = if row.evidence_before > 0 { before } else { 0 };
                (unattested.max(before), evidence.max(needed))
            })
    }

    /// Returns the leaf indexes of the evidence that replaces the attestations of nodes whose roots may wrap
    /// a key created in this epoch.
    pub fn evidence_for(&self, created: u64) -> Vec<u64> {
        let unattested = self
            .holders
            .iter()
            .filter(|(node, row)| self.unattested_before(*node, row) > created);
        unattested.map(|(_, row)| row.evidence_leaf).collect()
    }

    /// Returns the nodes that block the destruction of keys wrapped by the roots of `epoch` and earlier.
    pub fn blocking_nodes(&self, epoch: u64) -> Vec<NodeId> {
        let memories = self
            .holders
            .iter()
            .filter(|(_, holder)| holder.in_memory() <= epoch);
        let mut nodes = self.blocking_holders(epoch);
        nodes.extend(memories.map(|(node, _)| *node));
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// Returns the blocking nodes that may hold a share. Lease expiry does not remove a share.
    pub fn blocking_holders(&self, epoch: u64) -> Vec<NodeId> {
        let recoverable = self.roots.iter().map(|(_, root)| root);
        let recoverable =
            recoverable.filter(|root| root.unwraps_epoch <= epoch && !self.is_unrecoverable(root));
        let mut nodes: Vec<NodeId> = recoverable
            .flat_map(|root| self.remaining_holders(root))
            .collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// Returns the nodes that have not attested that they hold nothing from `epoch` or earlier.
    pub fn unattested_nodes(&self, epoch: u64) -> Vec<NodeId> {
        let unattested_nodes = self.holders.iter().filter(|(_, holder)| holder.oldest() <= epoch);
        unattested_nodes.map(|(node, _)| *node).collect()
    }

    /// Returns the row keys of roots of which no shares remain.
    pub(crate) fn obsolete_roots(&self) -> impl Iterator<Item = &Vec<u8>> {
        let obsolete_roots = self
            .roots
            .iter()
            .filter(|(_, root)| self.remaining_holders(root).next().is_none());
        obsolete_roots.map(|(key, _)| key)
    }
}
