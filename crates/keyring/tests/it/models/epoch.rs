//! Checks every interleaving of one epoch switch. The model has three holders with a threshold of two, two
//! attempts, late messages, processes that crash and restart at any step, lagging nodes, and expiring leases.
//!
//! Raft is modelled as a committed log that each node applies at its own pace. Two properties must hold in
//! every state. The current root can be reconstructed from disk. Once DESTROYED is reported, no other root
//! can be obtained from disk or memory.

use std::collections::HashSet;

const NODES: usize = 3;
const THRESHOLD: u32 = 2;
/// Number of acknowledged shares required before a switch.
const ACKS_MIN: u32 = 2;
const ATTEMPTS: u8 = 2;
/// Two attempt starts and one switch.
const LOG_MAX: usize = 3;
/// The bit of the old root. The root of attempt `a` has bit `a`.
const OLD: u8 = 1;

/// A protocol rule that is disabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InjectedBug {
    /// The switch waits for no acknowledgement.
    EarlySwitch,
    /// A duplicate acknowledgement counts twice.
    ShareCountedTwice,
    /// A superseded attempt may switch.
    StaleSwitch,
    /// A vault has one slot for the next epoch, which all attempts share.
    OneSlotForAttempts,
    /// The old share is destroyed when an attempt starts.
    DestroyAtStart,
    /// A node attests a destruction before performing it.
    AttestFirst,
    /// Shares that arrive after the switch are accepted.
    LateShareTaken,
    /// DESTROYED is reported with one attestation too few.
    DestroyedEarly,
    /// DESTROYED is reported while a node that has not attested still has a lease.
    LeaseIgnored,
    /// A node that has not applied the switch gets its lease renewed.
    LeaseRenewedBehind,
    /// Installing a snapshot counts as having performed the effects of its entries.
    SnapshotSkipsEffects,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Entry {
    Start(u8),
    Switch(u8),
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Node {
    applied: u8,
    /// The roots that its vault holds a share of, as a bit mask.
    shares: u8,
    /// Whether it holds the old root in memory.
    has_old_root: bool,
    attested: bool,
    /// Whether its lease is valid.
    leased: bool,
    /// Whether the Raft log records that its lease expired.
    lapsed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct State {
    log: [Option<Entry>; LOG_MAX],
    nodes: [Node; NODES],
    /// The nodes that acknowledged a share, by attempt. Only [`InjectedBug::ShareCountedTwice`] uses more
    /// than one bit per node.
    acks: [u8; ATTEMPTS as usize],
}

/// The epoch state after applying a prefix of the log.
#[derive(Clone, Copy)]
struct Epoch {
    /// The attempt whose root is current, or `None` for the old root.
    switched: Option<u8>,
    /// The last attempt that started.
    last: u8,
}

impl Epoch {
    /// The bit of the current root.
    fn root(self) -> u8 {
        self.switched.map_or(OLD, |attempt| 1 << attempt)
    }

    /// The roots whose shares a vault retains: the current one and, before a switch, the last attempt's.
    fn retained(self) -> u8 {
        match self.switched {
            None if self.last > 0 => OLD | 1 << self.last,
            Some(_) | None => self.root(),
        }
    }
}

impl State {
    fn first() -> Self {
        let node = Node {
            applied: 0,
            shares: OLD,
            has_old_root: true,
            attested: false,
            leased: true,
            lapsed: false,
        };
        Self {
            log: [None; LOG_MAX],
            nodes: [node; NODES],
            acks: [0; ATTEMPTS as usize],
        }
    }

    /// Packs the whole state into one number.
    fn number(&self) -> u64 {
        let entry = |entry: &Option<Entry>| match *entry {
            None => 0,
            Some(Entry::Start(attempt)) => attempt,
            Some(Entry::Switch(attempt)) => 0b100 | attempt,
        };
        let log = self.log.iter().map(|found| (entry(found), 3));
        let acks = self.acks.iter().map(|acks| (*acks, 3));
        let nodes = self.nodes.iter().flat_map(|node| {
            let flags = [node.has_old_root, node.attested, node.leased, node.lapsed];
            let flags = flags.into_iter().fold(0, |bits, flag| bits << 1 | u8::from(flag));
            [(node.applied, 2), (node.shares, 3), (flags, 4)]
        });
        let parts = log.chain(acks).chain(nodes);
        parts.fold(0, |number, (part, bits)| number << bits | u64::from(part))
    }

    fn entries(&self) -> usize {
        self.log.iter().flatten().count()
    }

    fn epoch_at(&self, applied: usize) -> Epoch {
        let mut epoch = Epoch {
            switched: None,
            last: 0,
        };
        for entry in self.log[..applied].iter().flatten() {
            match *entry {
                Entry::Start(attempt) => epoch.last = attempt,
                Entry::Switch(attempt) => epoch.switched = Some(attempt),
            }
        }
        epoch
    }

    fn epoch(&self) -> Epoch {
        self.epoch_at(self.entries())
    }

    fn with_entry(mut self, entry: Entry) -> Self {
        let end = self.entries();
        self.log[end] = Some(entry);
        self
    }

    fn with_node(mut self, index: usize, change: impl FnOnce(&mut Node)) -> Self {
        change(&mut self.nodes[index]);
        self
    }

    fn shares_of(&self, root: u8) -> usize {
        self.nodes.iter().filter(|node| node.shares & root != 0).count()
    }

    /// The state machine's condition for DESTROYED: enough nodes have attested, and the leases of all others
    /// have expired.
    fn is_destroyed(&self, bug: Option<InjectedBug>) -> bool {
        let attested = self.nodes.iter().filter(|node| node.attested).count();
        let needed = NODES - THRESHOLD as usize + usize::from(bug != Some(InjectedBug::DestroyedEarly));
        let others_expired = self.nodes.iter().all(|node| node.attested || node.lapsed);
        self.epoch().switched.is_some()
            && attested >= needed
            && (others_expired || bug == Some(InjectedBug::LeaseIgnored))
    }

    /// The property that this state violates, if any.
    fn violation(&self, bug: Option<InjectedBug>) -> Option<&'static str> {
        let live = self.epoch().root();
        if self.shares_of(live) < THRESHOLD as usize {
            return Some("the current root cannot be reconstructed");
        }
        if !self.is_destroyed(bug) {
            return None;
        }
        let mut obsolete = (0..=ATTEMPTS).map(|bit| 1 << bit).filter(|root| *root != live);
        if obsolete.any(|root| self.shares_of(root) >= THRESHOLD as usize) {
            return Some("an obsolete root can be reconstructed");
        }
        let in_memory = self.nodes.iter().any(|node| node.has_old_root);
        in_memory.then_some("the old root is in memory")
    }

    /// All possible next states, each with the name of its step.
    fn next(&self, bug: Option<InjectedBug>) -> Vec<(&'static str, State)> {
        let mut next = Vec::new();
        self.lead(bug, &mut next);
        for index in 0..NODES {
            self.deliver(index, bug, &mut next);
            self.apply(index, bug, &mut next);
            self.destroy(index, bug, &mut next);
            self.hold(index, bug, &mut next);
        }
        next
    }

    fn lead(&self, bug: Option<InjectedBug>, next: &mut Vec<(&'static str, Self)>) {
        let epoch = self.epoch();
        if epoch.switched.is_some() {
            return;
        }
        if epoch.last < ATTEMPTS {
            next.push(("start", self.with_entry(Entry::Start(epoch.last + 1))));
        }
        let first = match bug {
            Some(InjectedBug::StaleSwitch) => 1,
            _ => epoch.last.max(1),
        };
        for attempt in first..=epoch.last {
            let acks = self.acks[usize::from(attempt) - 1].count_ones();
            if acks >= ACKS_MIN || bug == Some(InjectedBug::EarlySwitch) {
                next.push(("switch", self.with_entry(Entry::Switch(attempt))));
            }
        }
    }

    /// Delivers a share that a leader sent. Once sent, a share can arrive at any time, and more than once.
    fn deliver(&self, index: usize, bug: Option<InjectedBug>, next: &mut Vec<(&'static str, Self)>) {
        let node = self.nodes[index];
        let known = self.epoch_at(usize::from(node.applied));
        for attempt in 1..=self.epoch().last {
            let superseded =
                known.switched.is_some_and(|switched| switched != attempt) || known.last > attempt;
            if superseded && bug != Some(InjectedBug::LateShareTaken) {
                continue;
            }
            let mut after = self.with_node(index, |node| {
                if bug == Some(InjectedBug::OneSlotForAttempts) {
                    node.shares &= OLD;
                }
                node.shares |= 1 << attempt;
            });
            let acks = &mut after.acks[usize::from(attempt) - 1];
            *acks = match bug {
                Some(InjectedBug::ShareCountedTwice) => (*acks << 1 | 1) & 0b111,
                _ => *acks | 1 << index,
            };
            if after != *self {
                next.push(("share", after));
            }
        }
    }

    fn apply(&self, index: usize, bug: Option<InjectedBug>, next: &mut Vec<(&'static str, Self)>) {
        let applied = usize::from(self.nodes[index].applied);
        let entries = self.entries();
        if applied < entries {
            next.push(("apply", self.with_node(index, |node| node.applied += 1)));
        }
        if applied + 1 < entries {
            let skips = bug == Some(InjectedBug::SnapshotSkipsEffects) && self.epoch().switched.is_some();
            let installed = self.with_node(index, |node| {
                node.applied = entries as u8;
                node.attested |= skips;
            });
            next.push(("install", installed));
        }
    }

    fn destroy(&self, index: usize, bug: Option<InjectedBug>, next: &mut Vec<(&'static str, Self)>) {
        let node = self.nodes[index];
        let epoch = self.epoch_at(usize::from(node.applied));
        let mut retained = epoch.retained();
        if bug == Some(InjectedBug::DestroyAtStart) && epoch.last > 0 {
            retained &= !OLD;
        }
        // A share that arrives ahead of the applied state may belong to the next root.
        let later = (epoch.last + 1..=ATTEMPTS).fold(0, |roots, attempt| roots | 1 << attempt);
        if epoch.switched.is_none() {
            retained |= later;
        }
        if node.shares & !retained != 0 {
            next.push(("destroy", self.with_node(index, |node| node.shares &= retained)));
        }
        if epoch.switched.is_none() {
            return;
        }
        if node.has_old_root {
            next.push(("forget", self.with_node(index, |node| node.has_old_root = false)));
        }
        let clean = node.shares & !retained == 0 && !node.has_old_root;
        if !node.attested && (clean || bug == Some(InjectedBug::AttestFirst)) {
            next.push(("attest", self.with_node(index, |node| node.attested = true)));
        }
    }

    /// Steps that affect the root in memory: a crash loses it, lease expiry drops it, and shares restore it.
    fn hold(&self, index: usize, bug: Option<InjectedBug>, next: &mut Vec<(&'static str, Self)>) {
        let node = self.nodes[index];
        let known = self.epoch_at(usize::from(node.applied));
        if node.has_old_root {
            next.push(("crash", self.with_node(index, |node| node.has_old_root = false)));
        }
        if node.leased {
            let expired = self.with_node(index, |node| {
                node.leased = false;
                node.has_old_root = false;
            });
            next.push(("lapse", expired));
        } else {
            let follows = known.switched == self.epoch().switched;
            if follows || bug == Some(InjectedBug::LeaseRenewedBehind) {
                next.push(("renew", self.with_node(index, |node| node.leased = true)));
            }
            if !node.lapsed && self.epoch().switched.is_some() && known.switched.is_none() {
                next.push(("lapsed", self.with_node(index, |node| node.lapsed = true)));
            }
        }
        let releasing = self.nodes.iter().filter(|holder| {
            let holder_knows = self.epoch_at(usize::from(holder.applied));
            holder.shares & OLD != 0 && holder_knows.switched.is_none()
        });
        let wants = node.leased && !node.has_old_root && known.switched.is_none();
        if wants && releasing.count() >= THRESHOLD as usize {
            next.push(("load", self.with_node(index, |node| node.has_old_root = true)));
        }
    }
}

/// The result of an exhaustive search.
struct SearchResult {
    states: usize,
    destroyed: usize,
    /// The shortest path to a violating state, and the violation.
    found: Option<(Vec<&'static str>, &'static str)>,
}

fn search(bug: Option<InjectedBug>) -> SearchResult {
    let first = State::first();
    let mut states = vec![(first, 0, "")];
    let mut known = HashSet::from([first.number()]);
    let mut at = 0;
    let mut destroyed = 0;
    let mut found = None;
    while at < states.len() {
        let state = states[at].0;
        if let Some(wrong) = state.violation(bug) {
            found = Some((path_to(&states, at), wrong));
            break;
        }
        destroyed += usize::from(state.is_destroyed(bug));
        for (name, after) in state.next(bug) {
            if known.insert(after.number()) {
                states.push((after, at, name));
            }
        }
        at += 1;
    }
    SearchResult {
        states: states.len(),
        destroyed,
        found,
    }
}

fn path_to(states: &[(State, usize, &'static str)], mut at: usize) -> Vec<&'static str> {
    let mut steps = Vec::new();
    while at > 0 {
        let (_, before, name) = states[at];
        steps.push(name);
        at = before;
    }
    steps.reverse();
    steps
}

#[test]
fn e26_no_interleaving_loses_the_current_root_or_keeps_an_old_one() {
    let result = search(None);
    assert_eq!(result.found, None);
    eprintln!("{} states, {} of them DESTROYED", result.states, result.destroyed);
    assert!(result.states > 300_000, "too few: {}", result.states);
    assert!(result.destroyed > 1_000, "too few: {}", result.destroyed);
}

#[test]
fn e26_every_rule_of_the_switch_is_needed() {
    use InjectedBug::*;
    const LOST: &str = "the current root cannot be reconstructed";
    const RETAINED: &str = "an obsolete root can be reconstructed";
    const IN_MEMORY: &str = "the old root is in memory";
    for (bug, wrong) in [
        (EarlySwitch, LOST),
        (ShareCountedTwice, LOST),
        (StaleSwitch, LOST),
        (OneSlotForAttempts, LOST),
        (DestroyAtStart, LOST),
        (AttestFirst, RETAINED),
        (LateShareTaken, RETAINED),
        (DestroyedEarly, RETAINED),
        (LeaseIgnored, IN_MEMORY),
        (LeaseRenewedBehind, IN_MEMORY),
        (SnapshotSkipsEffects, RETAINED),
    ] {
        let found = search(Some(bug)).found;
        eprintln!("{bug:?}: {found:?}");
        assert_eq!(found.map(|(_, found)| found), Some(wrong), "{bug:?}");
    }
}
