//! Checks every history of re-keys that some holders miss. An absent holder's share is encrypted to the key
//! of the last share that it stored, its key slot, and the other holders store this deferred share in their
//! own slots. The model has aborted attempts, exports, a suspension, lagging nodes, and vault scans that use an
//! old state. It leaves out roots in memory, which the model of one switch covers.
//!
//! A node's steps depend only on its own state and on a prefix of the log, and the log depends on a node only
//! through the share that a switch requires. The search therefore enumerates logs, keeps for each node all
//! states that it can have with that log, and checks their combinations. This covers all interleavings.

mod search;

use std::collections::BTreeSet;

const NODES_MAX: usize = 5;
/// Roots are numbered by attempt, and the first root is 0.
const ROOTS_MAX: usize = 8;

const CURRENT_LOST: &str = "a majority cannot reconstruct the current root";
const EXPORT_LOST: &str = "a majority cannot reconstruct the exported root";
const ROOT_RETAINED: &str = "a destroyed root can be reconstructed";
const SHARE_RETAINED: &str = "a share remains after all holders that stored its root attested";
const BLOCKED: &str = "the holders that stored the current root cannot complete an erasure";

/// A set of nodes or of roots, as a bit mask.
type Set = u8;

fn has(set: Set, member: usize) -> bool {
    set >> member & 1 == 1
}

/// A protocol rule that is disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InjectedBug {
    /// Only the nodes that respond become holders.
    DealtToPresentOnly,
    /// A suspended node is no holder.
    SuspendedLeftOut,
    /// The switch requires a threshold of stored shares, not one from every present holder.
    SwitchWithoutShare,
    /// An absent holder's key is that of its share of the current root, even if that share was deferred.
    KeyNotCarriedForward,
    /// An absent holder's key is that of the last share dealt to it, even in an aborted attempt.
    KeyOfAbortedAttempt,
    /// A node retains the current root's slot, but not its key slot.
    KeySlotDestroyed,
    /// A node retains the exported root's slot, but not its key slot.
    ExportKeySlotDestroyed,
    /// A node that stored the exported root retains its first share of that epoch, whatever the attempt.
    ExportSlotFoundByEpoch,
    /// A scan retains the shares of attempts that it does not know only if they are for the next epoch.
    LaterEpochDestroyed,
    /// A node's attestation ignores the key slot that it retains.
    AttestWithKeySlot,
    /// DESTROYED counts only the holders that were present.
    AbsentNotCounted,
    /// Deferred shares are also in a log. That reveals shares but no root: fewer than a threshold are
    /// deferred, and any slot that could complete them contains them too.
    DeferredInLog,
    /// A node retains its former key slots.
    KeySlotNeverDestroyed,
}

/// The limits of a search.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    nodes: usize,
    /// Number of attempts, each of which switches or is aborted.
    attempts: usize,
    /// Maximum number of aborted attempts.
    aborts: usize,
    has_backups: bool,
    /// Whether the last node can be suspended, and readmitted later.
    suspends: bool,
}

#[derive(Clone, Copy, Debug)]
enum Entry {
    /// Starts an attempt with these holders present.
    Start(Set),
    Abort,
    /// Switches after these holders stored their shares.
    Switch(Set),
    /// Records an export of the current epoch. An export of an earlier epoch changes nothing.
    Export,
    Suspend,
    Readmit,
}

#[derive(Clone, Copy)]
struct Root {
    epoch: u8,
    holders: Set,
    /// The holders that are sent their shares. The shares of the others are deferred.
    present: Set,
    /// For each holder, the root whose share gives its key.
    key_slots: [usize; NODES_MAX],
}

/// The replicated state after a prefix of the log.
#[derive(Clone, Copy)]
struct View {
    current: usize,
    last_attempt: usize,
    is_pending: bool,
    exported: Option<usize>,
    /// The roots that have been current.
    switched: Set,
    /// The nodes that are sent no share. They still follow the log and scan their vaults.
    suspended: Set,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Node {
    /// The length of the log prefix that its scan of the vault uses.
    scanned: u8,
    /// The roots that its vault has a slot for.
    vault: Set,
    /// It attested that it has nothing that unwraps keys from before this epoch.
    attested: u8,
    /// Whether it acknowledged its share of the pending attempt.
    has_acked: bool,
}

/// A log, and all states that the nodes can have with it.
#[derive(Clone)]
struct History {
    bounds: Bounds,
    bug: Option<InjectedBug>,
    log: Vec<Entry>,
    /// One view for each prefix of the log.
    views: Vec<View>,
    roots: Vec<Root>,
    nodes: Vec<BTreeSet<Node>>,
}

impl History {
    fn first(bounds: Bounds, bug: Option<InjectedBug>) -> Self {
        let all = (1 << bounds.nodes) - 1;
        let view = View {
            current: 0,
            last_attempt: 0,
            is_pending: false,
            exported: None,
            switched: 1,
            suspended: 0,
        };
        let root = Root {
            epoch: 0,
            holders: all,
            present: all,
            key_slots: [0; NODES_MAX],
        };
        let node = Node {
            scanned: 0,
            vault: 1,
            attested: 0,
            has_acked: false,
        };
        Self {
            bounds,
            bug,
            log: Vec::new(),
            views: vec![view],
            roots: vec![root],
            nodes: vec![BTreeSet::from([node]); bounds.nodes],
        }
    }

    fn is(&self, bug: InjectedBug) -> bool {
        self.bug == Some(bug)
    }

    fn view(&self) -> View {
        self.views[self.log.len()]
    }

    fn all(&self) -> Set {
        self.roots[0].holders
    }

    fn is_threshold(&self, nodes: Set) -> bool {
        nodes.count_ones() as usize > self.bounds.nodes / 2
    }

    /// The latest epoch whose keys a root can unwrap: its own if it became current, or else the previous one.
    fn unwraps(&self, root: usize, view: View) -> u8 {
        self.roots[root].epoch - u8::from(!has(view.switched, root))
    }

    /// The entries that can follow the log.
    fn next_entries(&self) -> Vec<Entry> {
        let view = self.view();
        let mut next = Vec::new();
        let majorities = (0..=self.all()).filter(|nodes| self.is_threshold(*nodes));
        if view.is_pending {
            let present = self.roots[view.last_attempt].present;
            let may_lack = |stored: Set| self.is(InjectedBug::SwitchWithoutShare) && stored & !present == 0;
            let enough = majorities.filter(|stored| *stored == present || may_lack(*stored));
            next.extend(enough.map(Entry::Switch));
            if view.last_attempt - (view.switched.count_ones() as usize) < self.bounds.aborts {
                next.push(Entry::Abort);
            }
        } else if view.last_attempt < self.bounds.attempts {
            let distinct =
                majorities.filter(|present| self.is_canonical(*present) && present & view.suspended == 0);
            next.extend(distinct.map(Entry::Start));
        }
        if self.bounds.has_backups && view.exported != Some(view.current) {
            next.push(Entry::Export);
        }
        if view.suspended != 0 {
            next.push(Entry::Readmit);
        } else if self.bounds.suspends && self.views.iter().all(|view| view.suspended == 0) {
            next.push(Entry::Suspend);
        }
        next
    }

    /// Nodes that missed the same attempts are interchangeable, so only the last of them need to be absent.
    fn is_canonical(&self, present: Set) -> bool {
        (1..self.bounds.nodes).all(|node| {
            let differs = |root: &Root| has(root.present, node - 1) != has(root.present, node);
            has(present, node - 1) || !has(present, node) || self.roots.iter().any(differs)
        })
    }

    fn deal(&self, present: Set) -> Root {
        let current = self.view().current;
        let key_slot = |node: usize| {
            if has(present, node) {
                self.roots.len()
            } else if self.is(InjectedBug::KeyNotCarriedForward) {
                current
            } else if self.is(InjectedBug::KeyOfAbortedAttempt) {
                self.roots[self.roots.len() - 1].key_slots[node]
            } else {
                self.roots[current].key_slots[node]
            }
        };
        Root {
            epoch: self.roots[current].epoch + 1,
            holders: match self.is(InjectedBug::DealtToPresentOnly) {
                true => present,
                false if self.is(InjectedBug::SuspendedLeftOut) => self.all() & !self.view().suspended,
                false => self.all(),
            },
            present,
            key_slots: std::array::from_fn(key_slot),
        }
    }

    fn with_entry(&self, entry: Entry) -> Self {
        let mut after = self.clone();
        let mut view = self.view();
        let mut acked = 0;
        match entry {
            Entry::Start(present) => {
                after.roots.push(self.deal(present));
                view.last_attempt = self.roots.len();
                view.is_pending = true;
            }
            Entry::Abort => view.is_pending = false,
            Entry::Switch(stored) => {
                for node in
                    (0..NODES_MAX).filter(|node| has(self.roots[view.last_attempt].present & !stored, *node))
                {
                    after.roots[view.last_attempt].key_slots[node] = self.roots[view.current].key_slots[node];
                }
                view.current = view.last_attempt;
                view.is_pending = false;
                acked = stored;
                view.switched |= 1 << view.current;
            }
            Entry::Export => view.exported = Some(view.current),
            Entry::Suspend => view.suspended = 1 << (self.bounds.nodes - 1),
            Entry::Readmit => view.suspended = 0,
        }
        after.log.push(entry);
        after.views.push(view);
        for (index, states) in self.nodes.iter().enumerate() {
            let possible = states.iter().filter(|node| node.has_acked || !has(acked, index));
            let possible = possible.map(|node| Node {
                has_acked: node.has_acked && view.is_pending,
                ..*node
            });
            after.nodes[index] = after.reachable(index, possible.collect());
        }
        after
    }

    /// All states that a node can reach from these without a new entry.
    fn reachable(&self, index: usize, mut pending: Vec<Node>) -> BTreeSet<Node> {
        let view = self.view();
        let mut known = BTreeSet::new();
        let is_sent_share =
            view.is_pending && has(self.roots[view.last_attempt].present & !view.suspended, index);
        while let Some(node) = pending.pop() {
            if !known.insert(node) {
                continue;
            }
            let scanned = self.log.len() as u8;
            let attested = self.attestable(index, node);
            pending.extend([Node { scanned, ..node }, Node { attested, ..node }]);
            if is_sent_share {
                pending.push(Node {
                    vault: node.vault | 1 << view.last_attempt,
                    has_acked: true,
                    ..node
                });
            }
            let mut obsolete = node.vault & !self.retained(index, node);
            while obsolete != 0 {
                let vault = node.vault & !(1 << obsolete.trailing_zeros());
                pending.push(Node { vault, ..node });
                obsolete &= obsolete - 1;
            }
        }
        known
    }

    /// The slots that a scan retains: the node's key slots for the current and the exported root, and those
    /// of the pending attempt and of all later ones. Nothing forces a scan to destroy the others, so the
    /// result also holds for a node that retains more.
    fn retained(&self, index: usize, node: Node) -> Set {
        let view = self.views[usize::from(node.scanned)];
        let epoch_of = |root: usize| self.roots[root].epoch;
        let mut retained = Set::MAX << (view.last_attempt + usize::from(!view.is_pending));
        if self.is(InjectedBug::LaterEpochDestroyed) {
            let beyond_next =
                (0..self.roots.len()).filter(|root| epoch_of(*root) > epoch_of(view.current) + 1);
            retained = beyond_next.fold(retained, |slots, root| slots & !(1 << root));
        }
        if self.is(InjectedBug::KeySlotNeverDestroyed) {
            retained |= view.switched;
        }
        retained |= match self.is(InjectedBug::KeySlotDestroyed) {
            true => 1 << view.current,
            false => 1 << self.roots[view.current].key_slots[index],
        };
        let Some(exported) = view.exported else {
            return retained;
        };
        let mut slot = self.roots[exported].key_slots[index];
        if self.is(InjectedBug::ExportKeySlotDestroyed) {
            slot = exported;
        }
        if self.is(InjectedBug::ExportSlotFoundByEpoch) && slot == exported && exported != view.current {
            let is_match = |root: &usize| has(node.vault, *root) && epoch_of(*root) >= epoch_of(exported);
            slot = (0..self.roots.len()).find(is_match).unwrap_or(slot);
        }
        retained | 1 << slot
    }

    /// The epoch that a node has attested after a scan: the oldest that any slot in its vault can unwrap.
    fn attestable(&self, index: usize, node: Node) -> u8 {
        let view = self.views[usize::from(node.scanned)];
        let current = &self.roots[view.current];
        let mut listed = node.vault;
        if self.is(InjectedBug::AttestWithKeySlot) {
            listed &= !(1 << current.key_slots[index]);
        }
        let listed = (0..self.roots.len()).filter(|root| has(listed, *root));
        let oldest = listed.fold(current.epoch, |oldest, root| oldest.min(self.unwraps(root, view)));
        oldest.max(node.attested)
    }

    /// The nodes that have not attested the destruction of their shares of a root.
    fn unattested(&self, root: usize, nodes: &[Node]) -> Set {
        let unwraps = self.unwraps(root, self.view());
        select(nodes, |node| node.attested <= unwraps)
    }

    /// The state machine's condition for DESTROYED: the first epoch that some root can unwrap of which a
    /// threshold of holders have not attested.
    fn destroyed_before(&self, nodes: &[Node]) -> u8 {
        let view = self.view();
        let recoverable = self.roots.iter().enumerate().filter(|(number, root)| {
            let counted = match self.is(InjectedBug::AbsentNotCounted) {
                true => root.present,
                false => root.holders,
            };
            self.is_threshold(counted & self.unattested(*number, nodes))
        });
        let epochs = recoverable.map(|(root, _)| self.unwraps(root, view));
        epochs.fold(self.roots[view.current].epoch, u8::min)
    }

    /// For each root, the holders whose shares these vaults give. A node takes a key only from its key slot.
    /// An attacker also derives it from any share that it can decrypt or compute from a threshold of others.
    fn shares(&self, nodes: &[Node], is_attacker: bool) -> [Set; ROOTS_MAX] {
        let mut shares = [0; ROOTS_MAX];
        for (number, root) in self.roots.iter().enumerate() {
            let mut known = select(nodes, |node| has(node.vault, number));
            if known != 0 || (is_attacker && self.is(InjectedBug::DeferredInLog)) {
                for absent in (0..nodes.len()).filter(|node| has(root.holders & !root.present, *node)) {
                    let slot = root.key_slots[absent];
                    let has_key =
                        has(nodes[absent].vault, slot) || (is_attacker && has(shares[slot], absent));
                    known |= Set::from(has_key) << absent;
                }
            }
            shares[number] = if self.is_threshold(known) {
                root.holders
            } else {
                known
            };
        }
        shares
    }

    /// Checks that every majority can reconstruct the current and the exported root.
    fn loss(&self, nodes: &[Node]) -> Option<&'static str> {
        let view = self.view();
        let is_smallest = |group: &Set| group.count_ones() as usize == nodes.len() / 2 + 1;
        (0..=self.all()).filter(is_smallest).find_map(|group| {
            let mut survivors = nodes.to_vec();
            for lost in (0..nodes.len()).filter(|node| !has(group, *node)) {
                survivors[lost].vault = 0;
            }
            let shares = self.shares(&survivors, false);
            let is_lost = |root: usize| !self.is_threshold(shares[root]);
            let export = view.exported.is_some_and(is_lost).then_some(EXPORT_LOST);
            is_lost(view.current).then_some(CURRENT_LOST).or(export)
        })
    }

    /// Checks that all vaults together give nothing that counts as destroyed.
    fn disclosure(&self, nodes: &[Node]) -> Option<&'static str> {
        let shares = self.shares(nodes, true);
        let destroyed_before = self.destroyed_before(nodes);
        let mut destroyed =
            (0..self.roots.len()).filter(|root| self.unwraps(*root, self.view()) < destroyed_before);
        if destroyed.clone().any(|root| self.is_threshold(shares[root])) {
            return Some(ROOT_RETAINED);
        }
        let remains =
            |root: usize| shares[root] != 0 && self.roots[root].present & self.unattested(root, nodes) == 0;
        destroyed.any(remains).then_some(SHARE_RETAINED)
    }

    /// The first combination of node states that fails a check. `is_worse` means that a state fails whenever
    /// another does, which then needs no check.
    fn find(
        &self,
        is_worse: impl Fn(Node, Node) -> bool,
        check: impl Fn(&[Node]) -> Option<&'static str>,
    ) -> Option<(Vec<Node>, &'static str)> {
        let worst_of = |states: &BTreeSet<Node>| {
            let mut worst: Vec<Node> = Vec::new();
            for node in states {
                if !worst.iter().any(|other| is_worse(*other, *node)) {
                    worst.retain(|other| !is_worse(*node, *other));
                    worst.push(*node);
                }
            }
            worst
        };
        let choices: Vec<Vec<Node>> = self.nodes.iter().map(worst_of).collect();
        (0..choices.iter().map(Vec::len).product()).find_map(|mut number: usize| {
            let mut nodes = Vec::with_capacity(choices.len());
            for states in &choices {
                nodes.push(states[number % states.len()]);
                number /= states.len();
            }
            check(&nodes).map(|wrong| (nodes, wrong))
        })
    }

    /// Each node's state with the lowest attestation after the holders that stored the current root have
    /// caught up and scanned their vaults, while the others do nothing. `None` while an attempt or an export
    /// is outstanding.
    fn settled(&self) -> Option<Vec<Node>> {
        let view = self.view();
        if view.is_pending || (self.bounds.has_backups && view.exported != Some(view.current)) {
            return None;
        }
        let settle = |index: usize, mut node: Node| {
            if has(self.roots[view.current].present, index) {
                node.scanned = self.log.len() as u8;
                node.vault &= self.retained(index, node);
                node.attested = self.attestable(index, node);
            }
            node
        };
        let lowest = self.nodes.iter().enumerate().map(|(index, states)| {
            let settled = states.iter().map(|node| settle(index, *node));
            settled.min_by_key(|node| node.attested)
        });
        lowest.collect()
    }

    /// The property that some combination of node states violates, if any.
    fn violation(&self) -> Option<(Vec<Node>, &'static str)> {
        let has_less = |a: Node, b: Node| a.vault & !b.vault == 0;
        let has_and_attested_more = |a: Node, b: Node| has_less(b, a) && a.attested >= b.attested;
        let epoch = self.roots[self.view().current].epoch;
        let blocked = || {
            self.settled()
                .filter(|nodes| self.destroyed_before(nodes) < epoch)
        };
        self.find(has_less, |nodes| self.loss(nodes))
            .or_else(|| self.find(has_and_attested_more, |nodes| self.disclosure(nodes)))
            .or_else(|| blocked().map(|nodes| (nodes, BLOCKED)))
    }
}

fn select(nodes: &[Node], is_selected: impl Fn(&Node) -> bool) -> Set {
    let add = |set: Set, node: &Node| set << 1 | Set::from(is_selected(node));
    nodes.iter().rev().fold(0, add)
}
