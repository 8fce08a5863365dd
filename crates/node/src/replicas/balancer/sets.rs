//! Divides the nodes into as many disjoint sets as can each hold a whole group, spread over the failure domains.
//! Groups on the same nodes share frames, and two failed nodes in different sets stop no group.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use eunoe_core::control::NodeSet;
use eunoe_types::NodeId;

use super::nodes::Candidates;

/// What the sets of some nodes must be like.
struct Shape<'a> {
    nodes: &'a Candidates,
    count: usize,
    size: usize,
    domains: usize,
}

/// Returns the sets for `members`. They stay as close to the `former` ones as they can, because a change moves data.
pub(super) fn arrange(
    former: &[NodeSet],
    members: &NodeSet,
    nodes: &Candidates,
    replicas: usize,
) -> Vec<NodeSet> {
    let by_domain = by_domain(members, nodes);
    let domains = nodes.domains(members).min(replicas);
    let can_spread = |count: &usize| {
        by_domain
            .iter()
            .map(|domain| domain.len().min(*count))
            .sum::<usize>()
            >= count * domains
    };
    let count = (1..=members.len() / replicas)
        .rev()
        .find(can_spread)
        .unwrap_or(members.len().min(1));
    let shape = Shape {
        nodes,
        count,
        size: replicas.min(members.len()),
        domains,
    };
    if shape.fits(former) && former.iter().flatten().copied().collect::<NodeSet>() == *members {
        return former.to_vec();
    }
    Some(shape.adapt(former, members))
        .filter(|sets| shape.fits(sets))
        .unwrap_or_else(|| shape.deal(&by_domain))
}

fn by_domain(members: &NodeSet, nodes: &Candidates) -> Vec<Vec<NodeId>> {
    let mut domains = BTreeMap::<&str, Vec<NodeId>>::new();
    for node in members {
        domains.entry(nodes.domain(*node)).or_default().push(*node);
    }
    domains.into_values().collect()
}

fn add_to_smallest(sets: &mut [NodeSet], node: NodeId) {
    if let Some(set) = sets.iter_mut().min_by_key(|set| set.len()) {
        set.insert(node);
    }
}

impl Shape<'_> {
    fn fits(&self, sets: &[NodeSet]) -> bool {
        sets.len() == self.count
            && sets
                .iter()
                .all(|set| set.len() >= self.size && self.nodes.domains(set) >= self.domains)
    }

    /// Whether a set that is not complete can still reach all its domains with this node.
    fn takes(&self, set: &NodeSet, node: NodeId) -> bool {
        let larger = set | &NodeSet::from([node]);
        larger.len() <= self.size && self.nodes.domains(&larger) + (self.size - larger.len()) >= self.domains
    }

    /// Keeps what it can of the largest former sets, and completes them. The result may not fit.
    fn adapt(&self, former: &[NodeSet], members: &NodeSet) -> Vec<NodeSet> {
        let mut former = Vec::from_iter(former.iter().map(|set| set & members));
        former.sort_by_key(|set| Reverse(set.len()));
        former.resize(self.count, NodeSet::new());
        let mut sets = vec![NodeSet::new(); self.count];
        let mut free = members.clone();
        for (set, former) in sets.iter_mut().zip(&former) {
            for node in former {
                if self.takes(set, *node) && free.remove(node) {
                    set.insert(*node);
                }
            }
        }
        for set in &mut sets {
            // A scarce domain is left for the sets that need it.
            let plenty = |free: &NodeSet, node: NodeId| {
                free.iter()
                    .filter(|it| self.nodes.domain(**it) == self.nodes.domain(node))
                    .count()
            };
            while let Some(node) = free
                .iter()
                .copied()
                .filter(|node| self.takes(set, *node))
                .min_by_key(|node| Reverse(plenty(&free, *node)))
            {
                free.remove(&node);
                set.insert(node);
            }
        }
        for node in free {
            match former.iter().position(|set| set.contains(&node)) {
                Some(at) => drop(sets[at].insert(node)),
                None => add_to_smallest(&mut sets, node),
            }
        }
        sets
    }

    /// Gives each set at most one node of each domain, in turn, and then distributes the others. This always fits.
    fn deal(&self, by_domain: &[Vec<NodeId>]) -> Vec<NodeSet> {
        let mut sets = vec![NodeSet::new(); self.count];
        for (turn, node) in by_domain
            .iter()
            .flat_map(|domain| domain.iter().take(self.count))
            .enumerate()
        {
            sets[turn % self.count].insert(*node);
        }
        for node in by_domain.iter().flat_map(|domain| domain.iter().skip(self.count)) {
            add_to_smallest(&mut sets, *node);
        }
        sets
    }
}
