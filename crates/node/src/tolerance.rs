//! What may still fail, as a pure function (ADR 0045). Everything that reports or relies on the cluster's fault
//! tolerance uses it. A node that is not known to count has failed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use eunoe_core::control::NodeSet;
use eunoe_proto::cluster as proto;
use eunoe_types::{GroupId, NodeId};

/// Something that needs several nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// A Raft group.
    Group(GroupId),
    /// The current root key.
    Root,
    /// An earlier root key, which a restore needs until the key trees are exported again.
    ExportedRoot,
}

/// What a part needs, and what it has.
#[derive(Clone, Debug)]
pub struct Quorum {
    /// The part.
    pub part: Part,
    /// It needs this many of each set's nodes. A group has two sets while its voters change.
    pub sets: Vec<(NodeSet, usize)>,
    /// The voters that replicate, or the holders that have their share.
    pub available: NodeSet,
    /// The pairs of voters whose calls fail in at least one direction. A group needs one voter with working links to a
    /// majority, which then leads it.
    pub broken_links: Vec<[NodeId; 2]>,
}

impl Quorum {
    /// A group needs a majority of each set of voters.
    pub fn of_group(id: GroupId, sets: Vec<NodeSet>, available: NodeSet) -> Self {
        let with_majority = |voters: NodeSet| {
            let majority = voters.len() / 2 + 1;
            (voters, majority)
        };
        Self {
            part: Part::Group(id),
            sets: sets.into_iter().map(with_majority).collect(),
            available,
            broken_links: Vec::new(),
        }
    }

    /// The nodes of all sets.
    pub fn members(&self) -> NodeSet {
        self.sets.iter().flat_map(|(nodes, _)| nodes).copied().collect()
    }

    /// The broken links between these nodes.
    fn broken_among(&self, nodes: &NodeSet) -> impl Iterator<Item = &[NodeId; 2]> {
        self.broken_links
            .iter()
            .filter(|ends| ends.iter().all(|end| nodes.contains(end)))
    }

    /// How many of `nodes` may fail, whichever they are. `None` if they are not enough already.
    fn losses_left(&self, nodes: &NodeSet) -> Option<usize> {
        if self.broken_among(nodes).next().is_none() {
            return self.spare(nodes);
        }
        let could_lead = |leader: &NodeId| {
            let broken = self.broken_among(nodes).filter(|ends| ends.contains(leader));
            let unreached = NodeSet::from_iter(broken.flatten().copied().filter(|end| end != leader));
            self.spare(&(nodes - &unreached)).is_some()
        };
        if !nodes.iter().any(could_lead) {
            return None;
        }
        // A group has few voters, so every order of failures can be tried.
        let after = |failed: &NodeId| self.losses_left(&(nodes - &NodeSet::from([*failed])));
        nodes
            .iter()
            .map(|failed| after(failed).map_or(0, |left| left + 1))
            .min()
    }

    /// By how many `nodes` exceed what each set needs.
    fn spare(&self, nodes: &NodeSet) -> Option<usize> {
        let spare = |(set, needed): &(NodeSet, usize)| set.intersection(nodes).count().checked_sub(*needed);
        self.sets.iter().map(spare).min().flatten()
    }
}

/// The cluster at one moment.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// The groups and the root keys.
    pub quorums: Vec<Quorum>,
    /// Each member's failure domain.
    pub domains: BTreeMap<NodeId, String>,
}

/// What one part tolerates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tolerance {
    /// The part.
    pub part: Part,
    /// Its nodes that count.
    pub available: NodeSet,
    /// How many of them may fail. `None` if too few count already.
    pub losses_left: Option<usize>,
    /// The available nodes whose failure alone leaves too few.
    pub fatal_nodes: NodeSet,
    /// Likewise for their failure domains.
    pub fatal_domains: BTreeSet<String>,
}

/// Returns what each part would tolerate without some nodes, in the order of the facts.
pub fn tolerance(facts: &Facts, without: &NodeSet) -> Vec<Tolerance> {
    let of = |quorum: &Quorum| {
        let available = &(&quorum.available & &quorum.members()) - without;
        let left = |fails: &dyn Fn(&NodeId) -> bool| {
            quorum.losses_left(&available.iter().copied().filter(|node| !fails(node)).collect())
        };
        let domains = available.iter().filter_map(|node| facts.domains.get(node));
        let is_fatal = |domain: &&String| left(&|node| facts.domains.get(node) == Some(domain)).is_none();
        Tolerance {
            part: quorum.part,
            losses_left: left(&|_| false),
            fatal_nodes: available
                .iter()
                .copied()
                .filter(|it| left(&|node| node == it).is_none())
                .collect(),
            fatal_domains: domains.filter(is_fatal).cloned().collect(),
            available,
        }
    };
    facts.quorums.iter().map(of).collect()
}

/// Returns why these nodes must not stop now. Empty if they may.
pub fn stop_obstacles(facts: &Facts, nodes: &NodeSet) -> Vec<String> {
    let before = tolerance(facts, &NodeSet::new());
    let after = tolerance(facts, nodes);
    let mut reasons = Vec::new();
    for ((quorum, before), after) in facts.quorums.iter().zip(before).zip(after) {
        // Only another export helps then, and that may need a restart.
        let is_past_help = quorum.part == Part::ExportedRoot && before.losses_left.is_none();
        if after.losses_left.is_some() || is_past_help {
            continue;
        }
        let (lack, absence) = match quorum.part {
            Part::Group(_) => (
                "no quorum",
                "unreachable, suspended, behind or without a valid certificate",
            ),
            Part::Root | Part::ExportedRoot => (
                "too few shares",
                "unreachable, or without a share or a valid certificate",
            ),
        };
        let absent = match &quorum.members() - &before.available {
            absent if absent.is_empty() => String::new(),
            absent => format!("; already {absence}: {}", list(&absent)),
        };
        let broken = quorum.broken_among(&after.available);
        let broken =
            String::from_iter(broken.map(|[a, b]| format!("; the link between {a} and {b} is broken")));
        let left = after.available.len();
        let all = list(&quorum.members());
        reasons.push(format!(
            "{} would have {lack}, with {left} of its nodes ({all}){absent}{broken}",
            quorum.part
        ));
    }
    reasons
}

fn list(nodes: &NodeSet) -> String {
    Vec::from_iter(nodes.iter().map(NodeId::to_string)).join(", ")
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Group(id) if id.is_control() => f.write_str("the control group"),
            Self::Group(id) => write!(f, "group {id}"),
            Self::Root => f.write_str("the root key"),
            Self::ExportedRoot => f.write_str("the root key of the last backup"),
        }
    }
}

impl From<Tolerance> for proto::Tolerance {
    fn from(it: Tolerance) -> Self {
        let ids = |nodes: NodeSet| nodes.into_iter().map(|node| node.0).collect();
        Self {
            group: match it.part {
                Part::Group(id) => Some(id.0),
                Part::Root | Part::ExportedRoot => None,
            },
            exported_root: it.part == Part::ExportedRoot,
            available: ids(it.available),
            losses_left: it.losses_left.and_then(|left| left.try_into().ok()),
            fatal_nodes: ids(it.fatal_nodes),
            fatal_domains: it.fatal_domains.into_iter().collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ids: &[u64]) -> NodeSet {
        ids.iter().copied().map(NodeId).collect()
    }

    fn group(sets: &[&[u64]], available: &[u64]) -> Facts {
        let sets = sets.iter().map(|ids| set(ids)).collect();
        Facts {
            quorums: vec![Quorum::of_group(GroupId(1), sets, set(available))],
            ..Facts::default()
        }
    }

    #[test]
    fn a_group_needs_a_majority_of_both_sets_of_a_change() {
        let found = |sets, available| {
            let found = tolerance(&group(sets, available), &set(&[])).remove(0);
            (found.losses_left, found.fatal_nodes)
        };
        assert_eq!(found(&[&[1, 2, 3]], &[1, 2, 3, 4]), (Some(1), set(&[])));
        assert_eq!(found(&[&[1, 2, 3, 4]], &[1, 2, 3]), (Some(0), set(&[1, 2, 3])));
        assert_eq!(
            found(&[&[1, 2, 3], &[1, 2, 4]], &[1, 2, 4]),
            (Some(0), set(&[1, 2]))
        );
        assert_eq!(found(&[&[1, 2, 3], &[1, 3]], &[1, 2]).0, None);
        assert_eq!(found(&[], &[1]).0, None);
    }

    fn with_broken_links(voters: &[u64], broken: &[[u64; 2]]) -> Facts {
        let mut facts = group(&[voters], voters);
        facts.quorums[0].broken_links = broken.iter().map(|ends| ends.map(NodeId)).collect();
        facts
    }

    #[test]
    fn a_group_needs_a_voter_with_links_to_a_majority() {
        let found = |voters, broken| {
            let found = tolerance(&with_broken_links(voters, broken), &set(&[])).remove(0);
            (found.losses_left, found.fatal_nodes)
        };
        assert_eq!(found(&[1, 2, 3], &[[1, 3]]), (Some(0), set(&[2])));
        assert_eq!(found(&[1, 2, 3], &[[1, 3], [2, 3]]), (Some(0), set(&[1, 2])));
        assert_eq!(found(&[1, 2, 3], &[[1, 2], [1, 3], [2, 3]]).0, None);
        assert_eq!(found(&[1, 2, 3, 4, 5], &[[1, 3]]), (Some(2), set(&[])));
        assert_eq!(found(&[1, 2, 3, 4, 5], &[[1, 3], [1, 4]]), (Some(1), set(&[])));
    }

    #[test]
    fn a_refusal_names_the_broken_link() {
        let facts = with_broken_links(&[1, 2, 3], &[[1, 3]]);
        assert!(stop_obstacles(&facts, &set(&[1])).is_empty());
        assert_eq!(
            stop_obstacles(&facts, &set(&[2])),
            [
                "group 1 would have no quorum, with 2 of its nodes (1, 2, 3); the link between 1 and 3 is broken"
            ]
        );
    }

    #[test]
    fn a_domain_is_fatal_if_too_few_shares_are_in_others() {
        for (domains, threshold, fatal) in [
            ("aab", 2, "a"),
            ("abc", 2, ""),
            ("a", 1, "a"),
            ("ab", 2, "ab"),
            ("aaabb", 2, ""),
        ] {
            let domains = BTreeMap::from_iter((1..).map(NodeId).zip(domains.chars().map(String::from)));
            let available = NodeSet::from_iter(domains.keys().copied());
            let quorums = vec![Quorum {
                part: Part::Root,
                sets: vec![(available.clone(), threshold)],
                available,
                broken_links: Vec::new(),
            }];
            let found = tolerance(&Facts { quorums, domains }, &set(&[])).remove(0);
            assert_eq!(String::from_iter(found.fatal_domains), fatal);
        }
    }

    #[test]
    fn a_refusal_names_the_part_and_the_nodes_that_are_missing() {
        let facts = group(&[&[1, 2, 3]], &[1, 2]);
        assert!(stop_obstacles(&facts, &set(&[3, 4])).is_empty());
        assert_eq!(
            stop_obstacles(&facts, &set(&[1])),
            [
                "group 1 would have no quorum, with 1 of its nodes (1, 2, 3); already unreachable, suspended, behind or \
                 without a valid certificate: 3"
            ]
        );
    }
}
