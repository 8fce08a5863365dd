//! Ranks a group's voters as leaders (docs/operations/members.md#a-node-that-cannot-be-called).
//!
//! Raft needs only the leader's own calls, so it keeps a leader that no follower can call. Followers forward
//! writes, reads and lease requests to it, and clients are sent to it. The best leader therefore has calls
//! working in both directions with the most voters and, among those, is unsealed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_core::Capability;
use eunoe_types::{GroupId, NodeId};

use crate::peer::outcome::PeerState;

/// What a voter reported in its last answer.
#[derive(Clone)]
struct Report {
    /// The voters that it can call. `None` if its release does not report them.
    reaches: Option<Vec<NodeId>>,
    unsealed: bool,
    draining: bool,
    /// The groups that it leads without a quorum.
    without_quorum: Vec<GroupId>,
}

/// The voters that answered this node's last call to them, and their reports.
#[derive(Default)]
pub struct Reachability(Mutex<BTreeMap<NodeId, Report>>);

impl Reachability {
    /// Records the answer of `node`, or that it gave none.
    pub fn record(&self, node: NodeId, answer: Option<PeerState>) {
        let report = answer.filter(|state| state.started).map(|state| Report {
            reaches: Capability::Reachability
                .is_in(Some(state.version))
                .then_some(state.reaches),
            unsealed: state.unsealed,
            draining: state.draining,
            without_quorum: state.without_quorum,
        });
        let mut reports = self.lock();
        match report {
            Some(report) => reports.insert(node, report),
            None => reports.remove(&node),
        };
    }

    /// Forgets all nodes but `voters`.
    pub fn retain(&self, voters: &BTreeSet<NodeId>) {
        self.lock().retain(|node, _| voters.contains(node));
    }

    /// Returns the voters that this node can call.
    pub fn reached(&self) -> Vec<NodeId> {
        self.lock().keys().copied().collect()
    }

    /// Whether `node` last reported that it leads `group` without a quorum.
    pub(crate) fn lacks_quorum(&self, node: NodeId, group: GroupId) -> bool {
        let reports = self.lock();
        reports
            .get(&node)
            .is_some_and(|report| report.without_quorum.contains(&group))
    }

    /// Ranks `voters` as seen by this node, `own`. Suspended nodes neither lead nor count as connected.
    pub fn rank(&self, own: NodeId, unsealed: bool, voters: &[NodeId], suspended: &[NodeId]) -> Ranking {
        let mut reports = self.lock().clone();
        let own_report = Report {
            reaches: Some(reports.keys().copied().collect()),
            unsealed,
            draining: false,
            without_quorum: Vec::new(),
        };
        reports.insert(own, own_report);
        // Assume that a node of an earlier release can call this node and those that this node can call.
        let calls = |from: &Report, to: NodeId| match &from.reaches {
            Some(reaches) => reaches.contains(&to),
            None => reports.contains_key(&to),
        };
        let active: Vec<NodeId> = voters
            .iter()
            .copied()
            .filter(|id| !suspended.contains(id))
            .collect();
        let fitness = |id: NodeId, report: &Report| {
            let calls_back = |other: NodeId| reports.get(&other).is_none_or(|theirs| calls(theirs, id));
            let is_connected = |other: NodeId| other == id || (calls(report, other) && calls_back(other));
            Fitness {
                connected: active.iter().filter(|other| is_connected(**other)).count(),
                unsealed: report.unsealed,
            }
        };
        let mut ranking = Ranking::default();
        for (id, report) in &reports {
            let found = fitness(*id, report);
            if *id == own {
                ranking.own = found;
            } else if active.contains(id) && !report.draining && 2 * found.connected > voters.len() {
                ranking.others.insert(*id, found);
            }
        }
        ranking
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Report>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How well a node would lead. Connections count first, because nodes that cannot call the control group's
/// leader cannot unseal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Fitness {
    /// The voters with which its calls work in both directions, including itself.
    connected: usize,
    unsealed: bool,
}

/// How this node compares with the other voters that could lead a group.
#[derive(Default)]
pub struct Ranking {
    own: Fitness,
    others: BTreeMap<NodeId, Fitness>,
}

impl Ranking {
    /// Returns the best of the other voters that could lead.
    pub fn best(&self) -> Vec<NodeId> {
        let top = self.others.values().max();
        let best = self.others.iter().filter(|(_, fitness)| Some(*fitness) == top);
        best.map(|(id, _)| *id).collect()
    }

    /// Whether another voter would lead better than this node.
    pub fn is_outranked(&self) -> bool {
        self.others.values().any(|fitness| *fitness > self.own)
    }

    /// Whether `node` would lead at least as well as this node and all others.
    pub fn is_best(&self, node: NodeId) -> bool {
        self.others.get(&node).is_some_and(|fitness| *fitness >= self.own) && self.best().contains(&node)
    }

    /// Returns why this node is outranked, for the log.
    pub fn reason(&self) -> &'static str {
        if self
            .others
            .values()
            .any(|fitness| fitness.connected > self.own.connected)
        {
            "calls between this node and other voters fail in one or both directions"
        } else {
            "this node is sealed"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Another voter: its id, the nodes that it can call, and whether it is unsealed.
    type Other = (u64, Option<Vec<u64>>, bool);

    /// Returns the voters that outrank node 1, among voters 1 to `voters`.
    fn successors(voters: u64, unsealed: bool, others: Vec<Other>) -> Vec<u64> {
        let reachability = Reachability::default();
        for (id, reaches, unsealed) in others {
            let report = Report {
                reaches: reaches.map(|ids| ids.into_iter().map(NodeId).collect()),
                unsealed,
                draining: false,
                without_quorum: Vec::new(),
            };
            reachability.lock().insert(NodeId(id), report);
        }
        let voters: Vec<NodeId> = (1..=voters).map(NodeId).collect();
        let ranking = reachability.rank(NodeId(1), unsealed, &voters, &[]);
        let better = ranking.best().into_iter().filter(|_| ranking.is_outranked());
        better.map(|id| id.0).collect()
    }

    fn voter(id: u64, reaches: &[u64], unsealed: bool) -> Other {
        (id, Some(reaches.to_vec()), unsealed)
    }

    #[test]
    fn a_node_that_cannot_be_called_is_outranked_even_by_sealed_nodes() {
        for unsealed in [true, false] {
            let others = vec![voter(2, &[3], false), voter(3, &[2], false)];
            assert_eq!(successors(3, unsealed, others), [2, 3]);
        }
        let only_one_fails = vec![voter(2, &[3], true), voter(3, &[1, 2], true)];
        assert_eq!(successors(3, true, only_one_fails), [3]);
    }

    #[test]
    fn a_sealed_node_is_outranked_only_by_an_unsealed_one_that_is_connected() {
        let others = |unsealed| vec![voter(2, &[1, 3], false), voter(3, &[1, 2], unsealed)];
        assert_eq!(successors(3, false, others(true)), [3]);
        assert!(successors(3, false, others(false)).is_empty());
        let cannot_call = vec![voter(2, &[1, 3], false), voter(3, &[], true)];
        assert!(successors(3, false, cannot_call).is_empty());
    }

    #[test]
    fn the_fault_of_another_node_outranks_no_healthy_node() {
        assert!(successors(3, true, vec![voter(2, &[1], true)]).is_empty());
        let cannot_call = vec![voter(2, &[1, 3], true), voter(3, &[], true)];
        assert!(successors(3, true, cannot_call).is_empty());
    }

    #[test]
    fn a_leader_lacks_a_quorum_only_in_the_groups_that_it_reports() {
        let reachability = Reachability::default();
        let report = Report {
            reaches: None,
            unsealed: true,
            draining: false,
            without_quorum: vec![GroupId(1)],
        };
        reachability.lock().insert(NodeId(2), report);
        let lacks = |(node, group)| reachability.lacks_quorum(NodeId(node), GroupId(group));
        assert_eq!([(2, 1), (2, 0), (3, 1)].map(lacks), [true, false, false]);
    }

    #[test]
    fn a_successor_needs_a_majority() {
        let minority = vec![voter(2, &[3], true), voter(3, &[2], true)];
        assert!(successors(5, true, minority).is_empty());
    }

    #[test]
    fn a_node_of_an_earlier_release_counts_as_reaching_the_same_nodes() {
        assert!(successors(3, true, vec![(2, None, true)]).is_empty());
        assert!(successors(3, true, vec![(2, None, true), (3, None, true)]).is_empty());
        assert_eq!(successors(3, false, vec![(2, None, true)]), [2]);
        assert_eq!(
            successors(3, true, vec![(2, None, true), voter(3, &[2], true)]),
            [2]
        );
    }
}
