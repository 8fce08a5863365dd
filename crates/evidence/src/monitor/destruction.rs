//! What is left of old roots, as the entries show it: which keys nobody can reach any more.
//!
//! A key hangs on every root that ever led to it: those of all epochs up to its last, and those of attempts until then.
//! Looking at its last epoch alone would not do: holders of an older root may have been replaced before they destroyed
//! their shares, and still rebuild that one.

use std::collections::{BTreeMap, BTreeSet};

use super::commitments::Commitments;
use super::{MonitorError, Problem};
use crate::json::JSON_NUMBER_MAX;
use crate::leaf::{Leased, Process, Root, Sharing, dark_after_ms};

/// Nodes at most, those that are gone included.
pub const MONITOR_NODES_MAX: usize = 100_000;

/// Roots at most of which somebody may have a share.
pub const MONITOR_ROOTS_MAX: usize = 100_000;

/// Epochs at most; each takes about 12 bytes.
pub const MONITOR_EPOCHS_MAX: usize = 1 << 27;

/// Processes at most that were given the roots of the current epoch and the next.
pub const MONITOR_PROCESSES_MAX: usize = 1_000_000;

/// In the place of an epoch: no share and no root of any.
const NONE: u64 = u64::MAX;

/// A node, and what may be left with it.
pub(super) struct Node {
    pub(super) is_admitted: bool,
    /// The oldest epoch to whose keys a share leads that its vault may have, by its own word.
    share: u64,
    /// The oldest epoch to whose keys a root leads that its memory may have, by its own word.
    memory: u64,
    /// The same, as it follows from the end of its lease.
    dark: u64,
    /// The run of its process that spoke or was given a root last.
    boot: [u8; 16],
    /// How long the leases last at most of the one that was given a root last.
    lease_ms: u64,
    is_retired: bool,
    /// Keys made before these epochs may hang on what it never spoke of: at all, and where others' words are not enough.
    unsaid_before: (u64, u64),
    /// From which epoch on no key does: all pages of the key trees have had new ones since.
    free_of: Option<u64>,
    /// Of how many erased keys its files are free, by its word.
    clean: u64,
}

impl Node {
    const NEW: Self = Self {
        is_admitted: false,
        share: NONE,
        memory: NONE,
        dark: NONE,
        boot: [0; 16],
        lease_ms: 0,
        is_retired: false,
        unsaid_before: (0, 0),
        free_of: None,
        clean: 0,
    };

    /// Keys made before these epochs hang on what it never spoke of. The first version of the rules took keys that were made later
    /// for free of it, although they are filed in pages of before.
    fn silent_before(&self, version: u64) -> (u64, u64) {
        if version < 2 {
            return self.unsaid_before;
        }
        let before = self.free_of.unwrap_or(JSON_NUMBER_MAX);
        let since_then = |epoch| if epoch > 0 { before } else { 0 };
        (since_then(self.unsaid_before.0), since_then(self.unsaid_before.1))
    }

    fn may_be_given(&self, node: u64) -> Option<Problem> {
        if self.is_retired {
            Some(Problem::Retired { node })
        } else if !self.is_admitted {
            Some(Problem::NotAdmitted { node })
        } else {
            None
        }
    }
}

/// A root of which somebody may have a share.
struct SharedRoot {
    /// The newest epoch whose keys it leads to.
    leads_to: u64,
    sharing: Sharing,
}

/// All roots and all nodes.
#[derive(Default)]
pub(super) struct Standing {
    nodes: BTreeMap<u64, Node>,
    roots: Vec<SharedRoot>,
    /// What commits to the root of each epoch that ever began.
    begun: Commitments,
    /// Epochs with processes that were given their roots, as single entries say.
    granted: BTreeSet<(u64, Process)>,
    /// Which version of the rules holds; 0 for the first.
    version: u64,
}

impl Standing {
    pub(super) fn node(&mut self, node: u64) -> Result<&mut Node, MonitorError> {
        if self.nodes.len() >= MONITOR_NODES_MAX && !self.nodes.contains_key(&node) {
            return Err(MonitorError::TooMany("nodes"));
        }
        Ok(self.nodes.entry(node).or_insert(Node::NEW))
    }

    /// An epoch begins under a root, which must be new: who destroyed his share of an old one would have it still.
    pub(super) fn begin(&mut self, root: &Root) -> Result<Option<Problem>, MonitorError> {
        if self.begun.count() >= MONITOR_EPOCHS_MAX {
            return Err(MonitorError::TooMany("epochs"));
        }
        let is_new = self.begun.add(&root.root_commit);
        let epoch = root.epoch;
        Ok((!is_new).then_some(Problem::SameRoot { epoch }))
    }

    /// The rules have a later version. Under an earlier one less has to be shown.
    pub(super) fn raise(&mut self, said: u64) -> Option<Problem> {
        let version = self.version;
        self.version = version.max(said);
        (said <= version).then_some(Problem::NotRaised { said, version })
    }

    /// Holders were given shares of a root, of which `since` is the oldest epoch that they led to when they got them.
    pub(super) fn share(&mut self, leads_to: u64, since: u64, sharing: Sharing) -> Result<(), MonitorError> {
        for holder in &sharing.holders {
            let node = self.node(*holder)?;
            if !node.is_retired {
                node.share = node.share.min(since);
            }
        }
        self.drop_forgotten();
        if self.roots.len() >= MONITOR_ROOTS_MAX {
            return Err(MonitorError::TooMany("roots"));
        }
        self.roots.push(SharedRoot { leads_to, sharing });
        Ok(())
    }

    /// Holders of a root of an epoch that should not have been given any. Those who got it by a single entry were judged
    /// then: one may have ceased to hold any since.
    pub(super) fn unfit(&self, epoch: u64, sharing: &Sharing) -> Vec<Problem> {
        let was_given = |node: u64| {
            self.granted
                .iter()
                .any(|(of, to)| (*of, to.node) == (epoch, node))
        };
        let judge = |node: &u64| self.nodes.get(node).unwrap_or(&Node::NEW).may_be_given(*node);
        let unasked = sharing.holders.iter().filter(|node| !was_given(**node));
        unasked.filter_map(judge).collect()
    }

    /// A process is given a root of an epoch, which leads to the keys of another.
    pub(super) fn grant(
        &mut self,
        epoch: u64,
        leads_to: u64,
        Leased { process, lease_ms }: Leased,
    ) -> Result<Option<Problem>, MonitorError> {
        if self.granted.len() >= MONITOR_PROCESSES_MAX {
            return Err(MonitorError::TooMany("processes"));
        }
        self.granted.insert((epoch, process));
        let node = self.node(process.node)?;
        node.memory = node.memory.min(leads_to);
        node.dark = node.dark.min(leads_to);
        // As in `apply`: a process has one length for its life, and a shorter one that it names later takes nothing back.
        let is_same = node.boot == process.boot;
        let known_ms = if is_same { node.lease_ms } else { 0 };
        (node.boot, node.lease_ms) = (process.boot, known_ms.max(lease_ms));
        Ok(node.may_be_given(process.node))
    }

    /// Nodes that were given the root of an epoch and are not in the list of them. The list has the run of each that was given
    /// a root last: what an earlier run had in memory went with it.
    pub(super) fn unnamed(&self, epoch: u64, listed: &[Leased]) -> Vec<Problem> {
        let listed: BTreeSet<u64> = listed.iter().map(|given| given.process.node).collect();
        let given = self.granted.iter().filter(|(of, _)| *of == epoch);
        let given: BTreeSet<u64> = given.map(|(_, process)| process.node).collect();
        given
            .difference(&listed)
            .map(|node| Problem::Unnamed { node: *node, epoch })
            .collect()
    }

    /// Processes had a root that leads to the keys of `epoch`, whether or not a single entry said so.
    pub(super) fn remember(&mut self, epoch: u64, listed: &[Leased]) -> Result<(), MonitorError> {
        for given in listed {
            let node = self.node(given.process.node)?;
            if !node.is_retired {
                node.memory = node.memory.min(epoch);
                node.dark = node.dark.min(epoch);
            }
        }
        Ok(())
    }

    /// The lists of those who were given roots up to an epoch are complete.
    pub(super) fn forget_grants(&mut self, epoch: u64) {
        self.granted.retain(|(of, _)| *of > epoch);
    }

    /// A node said that it has nothing older than an epoch.
    pub(super) fn attest(&mut self, epoch: u64, process: Process) {
        if let Some(node) = self.nodes.get_mut(&process.node) {
            node.share = node.share.max(epoch);
            node.memory = node.memory.max(epoch);
            node.dark = node.dark.max(epoch);
            node.boot = process.boot;
        }
    }

    /// A node has nothing for good.
    pub(super) fn retire(&mut self, node: u64) {
        if let Some(node) = self.nodes.get_mut(&node) {
            (node.share, node.memory, node.dark) = (NONE, NONE, NONE);
            node.is_retired = true;
        }
    }

    /// Evidence speaks for a node that may have had roots until `now`.
    pub(super) fn decommission(&mut self, id: u64, now: u64) {
        let given = self.granted.iter().filter(|(_, process)| process.node == id);
        let silent = given.map(|(epoch, _)| epoch + 1).max().unwrap_or(now.max(1));
        let is_silent =
            |node: &&u64| **node == id || self.nodes.get(node).is_some_and(|node| node.unsaid_before.0 > 0);
        let takes_evidence = |node: &Node, root: &SharedRoot| {
            let holders = &root.sharing.holders;
            let silent = holders.iter().filter(is_silent).count() as u64;
            holders.contains(&id) && node.share <= root.leads_to && silent >= root.sharing.threshold
        };
        let unsaid = self.nodes.get(&id).filter(|node| !node.is_retired).map(|node| {
            let is_needed = node.memory.max(node.dark) < silent
                || self.roots.iter().any(|root| takes_evidence(node, root));
            (silent, if is_needed { silent } else { 0 })
        });
        self.retire(id);
        if let Some((node, unsaid)) = self.nodes.get_mut(&id).zip(unsaid) {
            node.unsaid_before = unsaid;
        }
    }

    /// All pages have had new keys since an epoch, which nodes that had no root of after it do not know.
    pub(super) fn replace_pages(&mut self, epoch: u64, since: u64) {
        for node in self.nodes.values_mut() {
            if (1..=since + 1).contains(&node.unsaid_before.0) {
                node.free_of.get_or_insert(epoch);
            }
        }
    }

    /// The lease of a process is over: its memory has nothing older than an epoch. False if it was not the last process of
    /// its node that was given a root, or was not waited for as long as its leases last.
    pub(super) fn expire(&mut self, epoch: u64, process: Process, waited_ms: u64) -> bool {
        match self.nodes.get_mut(&process.node) {
            Some(node) if node.boot == process.boot && waited_ms >= dark_after_ms(node.lease_ms) => {
                node.dark = node.dark.max(epoch);
                true
            }
            Some(_) | None => false,
        }
    }

    /// Holders of a root that may have their shares of it.
    fn keeping(&self, root: &SharedRoot) -> u64 {
        let may_have = |node: &&u64| {
            self.nodes
                .get(node)
                .is_some_and(|node| node.share <= root.leads_to)
        };
        root.sharing.holders.iter().filter(may_have).count() as u64
    }

    /// Lets go of roots that nobody has a share of.
    fn drop_forgotten(&mut self) {
        let mut roots = std::mem::take(&mut self.roots);
        roots.retain(|root| self.keeping(root) > 0);
        self.roots = roots;
    }

    /// Keys whose last epoch is before this one are destroyed: too few shares are left of every root that led to them, and
    /// no memory has one.
    pub(super) fn destroyed_before(&self) -> u64 {
        let open = self
            .roots
            .iter()
            .filter(|root| self.keeping(root) >= root.sharing.threshold);
        let memories = self.nodes.values().map(|node| node.memory.max(node.dark));
        let all = open.map(|root| root.leads_to).chain(memories);
        all.min().unwrap_or_default()
    }

    /// Keys whose last epoch is before this one are destroyed by the word of all.
    pub(super) fn full_before(&self) -> u64 {
        let words = self.nodes.values().map(|node| node.share.min(node.memory));
        words.min().unwrap_or_default()
    }

    /// A node said of how many erased keys its files are free.
    pub(super) fn clean(&mut self, node: u64, keys: u64) -> Result<(), MonitorError> {
        let node = self.node(node)?;
        node.clean = node.clean.max(keys);
        Ok(())
    }

    /// Nodes whose files are called free of so many erased keys and that did not say so, or that are left out.
    pub(super) fn unpurged(&self, keys: u64, listed: &[u64]) -> Vec<Problem> {
        let admitted = self.nodes.iter().filter(|(_, node)| node.is_admitted);
        let left_out = admitted.filter(|(id, node)| node.clean < keys || !listed.contains(id));
        left_out
            .map(|(node, _)| Problem::EarlyPurged { node: *node, keys })
            .collect()
    }

    /// What a summary does not say of nodes that evidence speaks for.
    pub(super) fn hidden(&self, said: (u64, u64)) -> Option<Problem> {
        let unsaid = self.nodes.values().map(|node| node.silent_before(self.version));
        let shown = unsaid.fold((0, 0), |most, of| (most.0.max(of.0), most.1.max(of.1)));
        let mut pairs = [(said.0, shown.0), (said.1, shown.1)].into_iter();
        let (said, shown) = pairs.find(|(said, shown)| said < shown)?;
        Some(Problem::HiddenEvidence { said, shown })
    }

    /// What a summary says beyond what the entries show.
    pub(super) fn early(&self, destroyed_before: u64, full_before: u64) -> Vec<Problem> {
        let mut problems = Vec::new();
        let (said, shown) = (destroyed_before, self.destroyed_before());
        if said > shown {
            problems.push(Problem::EarlyDestroyed { said, shown });
        }
        let (said, shown) = (full_before, self.full_before());
        if said > shown {
            problems.push(Problem::EarlyFull { said, shown });
        }
        problems
    }
}
