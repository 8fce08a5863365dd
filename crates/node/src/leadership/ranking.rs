//! Ranks a group's voters as leaders, as a pure function of their reports (docs/operations/links.md#which-node-leads).
//!
//! Raft needs only the leader's own calls, and does not care how long they take. But followers forward writes, reads and
//! lease requests to the leader, and every commit waits for its links.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_cluster::peer::outcome::Links;
use eunoe_types::{GroupId, NodeId};

use super::preference::Preference;

/// A node is slow if a commit would take it twice as long as the best node, and this much longer still.
const SLOW_MARGIN: Duration = Duration::from_millis(20);
/// With this margin instead, it is unfit to lead: calls through other nodes come close to their timeouts.
const UNFIT_MARGIN: Duration = Duration::from_millis(250);

/// What a node reports about itself.
#[derive(Clone)]
pub(super) struct Report {
    /// The voters that it can call.
    pub(super) reaches: Vec<NodeId>,
    pub(super) links: Links,
    pub(super) sync_time: Duration,
    pub(super) unsealed: bool,
    pub(super) draining: bool,
    pub(super) resting: Vec<GroupId>,
    pub(super) backups: Backups,
}

/// What becomes of the backups if a node leads the control group, the worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Backups {
    /// It cannot use its destination, so they stop, and so do erasures.
    Fail,
    /// It or another node exports the key trees, if the cluster has a destination.
    #[default]
    Unscheduled,
    Scheduled,
}

impl Backups {
    pub(super) fn of(has_failed: bool, is_scheduled: bool) -> Self {
        match (has_failed, is_scheduled) {
            (true, _) => Self::Fail,
            (false, true) => Self::Scheduled,
            (false, false) => Self::Unscheduled,
        }
    }
}

/// The voters of a group.
pub(super) struct Electorate<'a> {
    pub(super) group: GroupId,
    pub(super) voters: &'a [NodeId],
    /// They neither lead nor count as connected.
    pub(super) suspended: &'a [NodeId],
    pub(super) preference: Preference,
}

/// What a leader must not lack, the most important first. Being unsealed comes after the links, because nodes unseal
/// through the control group's leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Fitness {
    /// Whether its cost is within the [`UNFIT_MARGIN`].
    is_prompt: bool,
    /// The voters with which its calls work in both directions, including itself.
    connected: usize,
    unsealed: bool,
    backups: Backups,
}

/// How well a node would lead.
#[derive(Clone, Copy, Default)]
struct Standing {
    fitness: Fitness,
    has_majority: bool,
    /// Whether its cost is beyond the [`SLOW_MARGIN`], and no operator chose it. A chosen node may be far from the other
    /// nodes and still be near the clients.
    is_slow: bool,
    is_resting: bool,
    /// See [`Preference::place_of`].
    place: usize,
}

/// Why another voter would lead better.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Weakness {
    /// This node's links or disk are beyond the [`UNFIT_MARGIN`].
    VerySlow,
    /// Calls between this node and other voters fail.
    Disconnected,
    Sealed,
    /// It would not back the cluster up.
    Backups,
}

/// How this node compares with the other voters that could lead a group.
pub(crate) struct Ranking {
    own: Standing,
    others: BTreeMap<NodeId, Standing>,
}

impl Ranking {
    /// Ranks the voters as `own` sees them. `reports` has its own, and those of the nodes that respond to it.
    pub(super) fn new(own: NodeId, reports: &BTreeMap<NodeId, Report>, electorate: &Electorate<'_>) -> Self {
        let network = Network { reports, electorate };
        let may_lead = |id: NodeId, report: &Report| {
            network.is_active(id) && !report.draining && network.has_majority(id)
        };
        let ranked = reports
            .iter()
            .filter(|(id, report)| **id == own || may_lead(**id, report));
        let costs = BTreeMap::from_iter(ranked.map(|(id, _)| (*id, network.cost(*id))));
        let best = costs.values().flatten().min().copied();
        let standing = |(id, cost): (&NodeId, &Option<Duration>)| {
            let exceeds = |margin| {
                cost.zip(best)
                    .is_some_and(|(cost, best)| cost > 2 * best + margin)
            };
            let standing = Standing {
                fitness: Fitness {
                    is_prompt: !exceeds(UNFIT_MARGIN),
                    connected: 1 + network.connections(*id).count(),
                    unsealed: reports[id].unsealed,
                    backups: network.backups(*id),
                },
                has_majority: network.has_majority(*id),
                is_slow: exceeds(SLOW_MARGIN) && !electorate.preference.chosen.contains(id),
                is_resting: reports[id].resting.contains(&electorate.group),
                place: electorate.preference.place_of(*id),
            };
            (*id, standing)
        };
        let mut others = BTreeMap::from_iter(costs.iter().map(standing));
        let own = others.remove(&own).unwrap_or_default();
        Self { own, others }
    }

    /// Returns the fittest of the other voters, the best successor first. Equals are in the order of their ids, so
    /// that all groups go to the same node and share its rounds.
    pub(crate) fn best(&self) -> Vec<NodeId> {
        let top = self.others.values().map(|standing| standing.fitness).max();
        let mut best = Vec::from_iter(self.others.iter().filter(|(_, it)| Some(it.fitness) == top));
        best.sort_by_key(|(id, it)| (it.is_resting, it.is_slow, it.place, **id));
        best.into_iter().map(|(id, _)| *id).collect()
    }

    /// Returns why another voter is fitter than this node, if one is.
    pub(super) fn weakness(&self) -> Option<Weakness> {
        let own = self.own.fitness;
        let top = self.others.values().map(|standing| standing.fitness).max();
        let top = top.filter(|top| *top > own)?;
        Some(if top.is_prompt != own.is_prompt {
            Weakness::VerySlow
        } else if top.connected != own.connected {
            Weakness::Disconnected
        } else if top.unsealed != own.unsealed {
            Weakness::Sealed
        } else {
            Weakness::Backups
        })
    }

    /// Whether this node's links to a majority work.
    pub(super) fn has_majority(&self) -> bool {
        self.own.has_majority
    }

    /// Whether this node is slow, and no operator chose it.
    pub(super) fn is_slow(&self) -> bool {
        self.own.is_slow
    }

    /// Returns the best voter that has no drawback: it is as fit as any, not slow and not resting.
    pub(super) fn successor(&self) -> Option<NodeId> {
        let id = self.best().into_iter().next()?;
        let standing = &self.others[&id];
        let is_sound = standing.fitness >= self.own.fitness && !standing.is_slow && !standing.is_resting;
        is_sound.then_some(id)
    }

    /// Returns the [`Self::successor`], if it is preferred to this node.
    pub(super) fn preferred(&self) -> Option<NodeId> {
        self.successor()
            .filter(|id| self.others[id].place < self.own.place)
    }
}

/// The links between a group's voters.
struct Network<'a> {
    reports: &'a BTreeMap<NodeId, Report>,
    electorate: &'a Electorate<'a>,
}

impl Network<'_> {
    fn is_active(&self, node: NodeId) -> bool {
        self.electorate.voters.contains(&node) && !self.electorate.suspended.contains(&node)
    }

    /// A node without a report is assumed to call every node.
    fn calls(&self, from: NodeId, to: NodeId) -> bool {
        self.reports
            .get(&from)
            .is_none_or(|report| report.reaches.contains(&to))
    }

    /// The other voters with which the calls of `node` work in both directions.
    fn connections(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        let others = self.electorate.voters.iter().copied();
        others
            .filter(move |other| *other != node && self.is_active(*other))
            .filter(move |other| self.calls(node, *other) && self.calls(*other, node))
    }

    /// How many other voters make a majority with the leader.
    fn followers_needed(&self) -> usize {
        self.electorate.voters.len() / 2
    }

    fn has_majority(&self, node: NodeId) -> bool {
        self.connections(node).count() >= self.followers_needed()
    }

    /// Only the control group's leader makes backups.
    fn backups(&self, node: NodeId) -> Backups {
        match self.electorate.group.is_control() {
            true => self.reports[&node].backups,
            false => Backups::default(),
        }
    }

    /// How long a commit would take if `node` led: until it and its nearest majority have stored the entry.
    ///
    /// `None` without a majority.
    fn cost(&self, node: NodeId) -> Option<Duration> {
        let sync_time = |node| self.reports.get(&node).map_or(Duration::ZERO, |it| it.sync_time);
        let round_trip = |from, to| *self.reports.get(&from)?.links.get(&to)?;
        let stored_on =
            |other| Some(round_trip(node, other).max(round_trip(other, node))? + sync_time(other));
        let mut stored = Vec::from_iter(self.connections(node).filter_map(stored_on));
        stored.push(Duration::ZERO);
        stored.sort_unstable();
        Some(sync_time(node).max(*stored.get(self.followers_needed())?))
    }
}

#[cfg(test)]
#[path = "ranking_test.rs"]
pub(super) mod tests;
