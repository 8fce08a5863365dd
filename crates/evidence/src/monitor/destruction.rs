//! Destruction status according to the entries: what remains of old root keys, and which keys are
//! unrecoverable.
//!
//! A key depends on every root key that could ever unwrap it: those of all epochs up to its last, and those
//! of the attempts until then. Checking only its last epoch is not enough, because the holders of an older
//! root key may have been replaced before they destroyed their shares, and could still reconstruct it.

use std::collections::{BTreeMap, BTreeSet};

use super::commitments::Commitments;
use super::{MonitorError, Problem};
use crate::json::JSON_NUMBER_MAX;
use crate::leaf::{LeasedProcess, Process, Root, Sharing, keys_wiped_after_ms};

/// Maximum number of nodes, including removed ones.
pub const MONITOR_NODES_MAX: usize = 100_000;

/// Maximum number of root keys of which a share may still exist.
pub const MONITOR_ROOTS_MAX: usize = 100_000;

/// Maximum number of epochs; each uses about 12 bytes.
pub const MONITOR_EPOCHS_MAX: usize = 1 << 27;

/// Maximum number of processes granted the root keys of the current and the next epoch.
pub const MONITOR_PROCESSES_MAX: usize = 1_000_000;

/// Sentinel epoch: the node has no share or root key of any epoch.
const NONE: u64 = u64::MAX;

/// A node and the key material that it may still have.
pub(super) struct Node {
    pub(super) is_admitted: bool,
    /// The oldest epoch whose keys a share in its vault may help to unwrap, according to its attestations.
    share: u64,
    /// The oldest epoch whose keys a root key in its memory may unwrap, according to its attestations.
    memory: u64,
    /// Like `memory`, according to lease expiry.
    lease_expiry: u64,
    /// The boot id of its last process to attest or be granted a root key.
    boot: [u8; 16],
    /// The maximum lease duration of its last process to be granted a root key.
    lease_ms: u64,
    is_retired: bool,
    /// Keys created before these epochs may be wrapped by key material whose destruction it never attested.
    /// The first applies in general, the second where the other nodes' attestations are insufficient.
    unattested_before: (u64, u64),
    /// The epoch from which no key is wrapped by that material, because all pages of the key trees have been
    /// re-keyed.
    rekeyed_from: Option<u64>,
    /// The number of erased keys of which it attested that its files are purged.
    clean: u64,
}

impl Node {
    const NEW: Self = Self {
        is_admitted: false,
        share: NONE,
        memory: NONE,
        lease_expiry: NONE,
        boot: [0; 16],
        lease_ms: 0,
        is_retired: false,
        unattested_before: (0, 0),
        rekeyed_from: None,
        clean: 0,
    };

    /// Returns the epochs before which created keys depend on material whose destruction the node never
    /// attested. Version 1 of the rules treats later keys as unaffected, although they are stored in older
    /// pages.
    fn effective_unattested_before(&self, version: u64) -> (u64, u64) {
        if version < 2 {
            return self.unattested_before;
        }
        let before = self.rekeyed_from.unwrap_or(JSON_NUMBER_MAX);
        let since_then = |epoch| if epoch > 0 { before } else { 0 };
        (
            since_then(self.unattested_before.0),
            since_then(self.unattested_before.1),
        )
    }

    fn check_eligible(&self, node: u64) -> Option<Problem> {
        if self.is_retired {
            Some(Problem::Retired { node })
        } else if !self.is_admitted {
            Some(Problem::NotAdmitted { node })
        } else {
            None
        }
    }
}

/// A root key of which a share may still exist.
struct SharedRoot {
    /// The newest epoch whose keys it can unwrap.
    unwraps_epoch: u64,
    sharing: Sharing,
}

/// The destruction status of all root keys and nodes.
#[derive(Default)]
pub(super) struct DestructionStatus {
    nodes: BTreeMap<u64, Node>,
    roots: Vec<SharedRoot>,
    /// The commitments to the root keys of all epochs that have started.
    root_commitments: Commitments,
    /// Pairs of an epoch and a process granted its root key, according to individual grant entries.
    granted: BTreeSet<(u64, Process)>,
    /// The current version of the rules; 0 for the first.
    version: u64,
}

impl DestructionStatus {
    pub(super) fn node(&mut self, node: u64) -> Result<&mut Node, MonitorError> {
        if self.nodes.len() >= MONITOR_NODES_MAX && !self.nodes.contains_key(&node) {
            return Err(MonitorError::TooMany("nodes"));
        }
        Ok(self.nodes.entry(node).or_insert(Node::NEW))
    }

    /// Starts an epoch. Its root key must be new, or a holder that destroyed its old share would still have
    /// one.
    pub(super) fn start_epoch(&mut self, root: &Root) -> Result<Option<Problem>, MonitorError> {
        if self.root_commitments.count() >= MONITOR_EPOCHS_MAX {
            return Err(MonitorError::TooMany("epochs"));
        }
        let is_new = self.root_commitments.add(&root.root_commit);
        let epoch = root.epoch;
        Ok((!is_new).then_some(Problem::SameRoot { epoch }))
    }

    /// Raises the rules version. It must increase, because earlier versions require less proof.
    pub(super) fn raise_version(&mut self, stated: u64) -> Option<Problem> {
        let version = self.version;
        self.version = version.max(stated);
        (stated <= version).then_some(Problem::NotRaised {
            said: stated,
            version,
        })
    }

    /// Records that holders received shares of a root key. `since` is the oldest epoch whose keys the shares
    /// could unwrap at that time.
    pub(super) fn share(
        &mut self,
        unwraps_epoch: u64,
        since: u64,
        sharing: Sharing,
    ) -> Result<(), MonitorError> {
        for holder in &sharing.holders {
            let node = self.node(*holder)?;
            if !node.is_retired {
                node.share = node.share.min(since);
            }
        }
        self.drop_destroyed();
        if self.roots.len() >= MONITOR_ROOTS_MAX {
            return Err(MonitorError::TooMany("roots"));
        }
        self.roots.push(SharedRoot {
            unwraps_epoch,
            sharing,
        });
        Ok(())
    }

    /// Reports holders of an epoch's root key that are not eligible. Holders with an individual grant entry
    /// were checked at that entry, and may have retired since.
    pub(super) fn ineligible_holders(&self, epoch: u64, sharing: &Sharing) -> Vec<Problem> {
        let was_granted = |node: u64| {
            self.granted
                .iter()
                .any(|(of, to)| (*of, to.node) == (epoch, node))
        };
        let check = |node: &u64| self.nodes.get(node).unwrap_or(&Node::NEW).check_eligible(*node);
        let unchecked = sharing.holders.iter().filter(|node| !was_granted(**node));
        unchecked.filter_map(check).collect()
    }

    /// Records that a process was granted the root key of `epoch`, which can unwrap the keys of
    /// `unwraps_epoch`.
    pub(super) fn grant(
        &mut self,
        epoch: u64,
        unwraps_epoch: u64,
        LeasedProcess { process, lease_ms }: LeasedProcess,
    ) -> Result<Option<Problem>, MonitorError> {
        if self.granted.len() >= MONITOR_PROCESSES_MAX {
            return Err(MonitorError::TooMany("processes"));
        }
        self.granted.insert((epoch, process));
        let node = self.node(process.node)?;
        node.memory = node.memory.min(unwraps_epoch);
        node.lease_expiry = node.lease_expiry.min(unwraps_epoch);
        // As in `apply`: a process has one lease duration, and a shorter one that it reports later does not
        // reduce it.
        let is_same = node.boot == process.boot;
        let known_ms = if is_same { node.lease_ms } else { 0 };
        node.boot = process.boot;
        node.lease_ms = known_ms.max(lease_ms);
        Ok(node.check_eligible(process.node))
    }

    /// Reports nodes that were granted an epoch's root key but are missing from `listed`. The list has each
    /// node's last process to be granted a root key, because an earlier process's memory was lost when it
    /// exited.
    pub(super) fn unlisted_nodes(&self, epoch: u64, listed: &[LeasedProcess]) -> Vec<Problem> {
        let listed: BTreeSet<u64> = listed.iter().map(|given| given.process.node).collect();
        let given = self.granted.iter().filter(|(of, _)| *of == epoch);
        let given: BTreeSet<u64> = given.map(|(_, process)| process.node).collect();
        given
            .difference(&listed)
            .map(|node| Problem::Unnamed { node: *node, epoch })
            .collect()
    }

    /// Records that these processes had a root key that can unwrap the keys of `epoch`, with or without a
    /// grant entry.
    pub(super) fn record_memory(&mut self, epoch: u64, listed: &[LeasedProcess]) -> Result<(), MonitorError> {
        for given in listed {
            let node = self.node(given.process.node)?;
            if !node.is_retired {
                node.memory = node.memory.min(epoch);
                node.lease_expiry = node.lease_expiry.min(epoch);
            }
        }
        Ok(())
    }

    /// Drops the grants up to an epoch, whose lists of recipients are complete.
    pub(super) fn forget_grants(&mut self, epoch: u64) {
        self.granted.retain(|(of, _)| *of > epoch);
    }

    /// Records a node's attestation that it has nothing older than an epoch.
    pub(super) fn attest(&mut self, epoch: u64, process: Process) {
        if let Some(node) = self.nodes.get_mut(&process.node) {
            node.share = node.share.max(epoch);
            node.memory = node.memory.max(epoch);
            node.lease_expiry = node.lease_expiry.max(epoch);
            node.boot = process.boot;
        }
    }

    /// Records that a node permanently holds no key material.
    pub(super) fn retire(&mut self, node: u64) {
        if let Some(node) = self.nodes.get_mut(&node) {
            node.share = NONE;
            node.memory = NONE;
            node.lease_expiry = NONE;
            node.is_retired = true;
        }
    }

    /// Records an operator's evidence for a node that may have had root keys until epoch `now`.
    pub(super) fn decommission(&mut self, id: u64, now: u64) {
        let given = self.granted.iter().filter(|(_, process)| process.node == id);
        let unattested = given.map(|(epoch, _)| epoch + 1).max().unwrap_or(now.max(1));
        let is_unattested = |node: &&u64| {
            **node == id
                || self
                    .nodes
                    .get(node)
                    .is_some_and(|node| node.unattested_before.0 > 0)
        };
        let needs_evidence = |node: &Node, root: &SharedRoot| {
            let holders = &root.sharing.holders;
            let unattested = holders.iter().filter(is_unattested).count() as u64;
            holders.contains(&id) && node.share <= root.unwraps_epoch && unattested >= root.sharing.threshold
        };
        let bounds = self.nodes.get(&id).filter(|node| !node.is_retired).map(|node| {
            let is_needed = node.memory.max(node.lease_expiry) < unattested
                || self.roots.iter().any(|root| needs_evidence(node, root));
            (unattested, if is_needed { unattested } else { 0 })
        });
        self.retire(id);
        if let Some((node, bounds)) = self.nodes.get_mut(&id).zip(bounds) {
            node.unattested_before = bounds;
        }
    }

    /// Records that all pages were re-keyed after epoch `since`. Nodes without a later root key do not know
    /// the new page keys.
    pub(super) fn replace_pages(&mut self, epoch: u64, since: u64) {
        for node in self.nodes.values_mut() {
            if (1..=since + 1).contains(&node.unattested_before.0) {
                node.rekeyed_from.get_or_insert(epoch);
            }
        }
    }

    /// Records that a process's lease expired, so its memory has nothing older than an epoch. Returns false
    /// if it is not the node's last process to be granted a root key, or if the wait was shorter than its
    /// leases.
    pub(super) fn expire(&mut self, epoch: u64, process: Process, waited_ms: u64) -> bool {
        match self.nodes.get_mut(&process.node) {
            Some(node) if node.boot == process.boot && waited_ms >= keys_wiped_after_ms(node.lease_ms) => {
                node.lease_expiry = node.lease_expiry.max(epoch);
                true
            }
            Some(_) | None => false,
        }
    }

    /// Counts the holders that may still have their share of a root key.
    fn remaining_shares(&self, root: &SharedRoot) -> u64 {
        let may_have = |node: &&u64| {
            self.nodes
                .get(node)
                .is_some_and(|node| node.share <= root.unwraps_epoch)
        };
        root.sharing.holders.iter().filter(may_have).count() as u64
    }

    /// Drops root keys of which no share remains.
    fn drop_destroyed(&mut self) {
        let mut roots = std::mem::take(&mut self.roots);
        roots.retain(|root| self.remaining_shares(root) > 0);
        self.roots = roots;
    }

    /// Keys whose last epoch is before this one are destroyed: too few shares remain of every root key that
    /// could unwrap them, and no process has such a root key in memory.
    pub(super) fn destroyed_before(&self) -> u64 {
        let open = self
            .roots
            .iter()
            .filter(|root| self.remaining_shares(root) >= root.sharing.threshold);
        let memories = self.nodes.values().map(|node| node.memory.max(node.lease_expiry));
        let all = open.map(|root| root.unwraps_epoch).chain(memories);
        all.min().unwrap_or_default()
    }

    /// The number of nodes that an operator's evidence has retired before they attested.
    pub(super) fn unattested_nodes(&self) -> u64 {
        self.nodes
            .values()
            .filter(|node| node.unattested_before.0 > 0)
            .count() as u64
    }

    /// Keys whose last epoch is before this one are destroyed, with attestations from all nodes that are not retired.
    pub(super) fn full_before(&self) -> u64 {
        let attested = self.nodes.values().map(|node| node.share.min(node.memory));
        attested.min().unwrap_or_default()
    }

    /// Records a node's attestation that its files are purged of this many erased keys.
    pub(super) fn clean(&mut self, node: u64, keys: u64) -> Result<(), MonitorError> {
        let node = self.node(node)?;
        node.clean = node.clean.max(keys);
        Ok(())
    }

    /// Reports admitted nodes that did not attest a purge of this many erased keys, or that are missing from
    /// `listed`.
    pub(super) fn unpurged(&self, keys: u64, listed: &[u64]) -> Vec<Problem> {
        let admitted = self.nodes.iter().filter(|(_, node)| node.is_admitted);
        let left_out = admitted.filter(|(id, node)| node.clean < keys || !listed.contains(id));
        left_out
            .map(|(node, _)| Problem::EarlyPurged { node: *node, keys })
            .collect()
    }

    /// Reports a summary that understates its reliance on an operator's evidence.
    pub(super) fn check_evidence_disclosed(
        &self,
        unattested_before: u64,
        on_evidence_before: u64,
    ) -> Option<Problem> {
        let bounds = self
            .nodes
            .values()
            .map(|node| node.effective_unattested_before(self.version));
        let shown = bounds.fold((0, 0), |most, of| (most.0.max(of.0), most.1.max(of.1)));
        let mut pairs = [(unattested_before, shown.0), (on_evidence_before, shown.1)].into_iter();
        let (stated, shown) = pairs.find(|(stated, shown)| stated < shown)?;
        Some(Problem::HiddenEvidence { said: stated, shown })
    }

    /// Reports a summary that claims more destruction than the entries support.
    pub(super) fn check_summary(&self, destroyed_before: u64, full_before: u64) -> Vec<Problem> {
        let mut problems = Vec::new();
        let stated = destroyed_before;
        let shown = self.destroyed_before();
        if stated > shown {
            problems.push(Problem::EarlyDestroyed { said: stated, shown });
        }
        let stated = full_before;
        let shown = self.full_before();
        if stated > shown {
            problems.push(Problem::EarlyFull { said: stated, shown });
        }
        problems
    }
}
