//! Sets the distance limit and suspends nodes beyond it.

use std::collections::BTreeMap;

use eunoe_types::{Fault, NodeId, TimeMs};

use super::{latency, suspension};
use crate::control::query::{admitted, cluster_version};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency;
use crate::control::residency::distance_limit::{LimitDistance, distance_limit};
use crate::control::residency::suspension::{Suspend, SuspensionReason, is_suspended};
use crate::control::transparency::event::Event;
use crate::{Txn, VERSION_2, table};

/// For each node, whether its measurements show each peer to be within the limit.
type Words = BTreeMap<NodeId, BTreeMap<NodeId, bool>>;

pub(crate) fn limit(txn: &mut Txn<'_>, new: &LimitDistance) -> Result<Answer, Fault> {
    if cluster_version(txn)? < Some(VERSION_2) {
        return Ok(Err(Rejection::WrongVersion));
    }
    if distance_limit(txn)?.unwrap_or_default() == new.km {
        return Ok(Ok(Reply::Done));
    }
    match new.km {
        0 => txn.delete(vec![table::DISTANCE_LIMIT]),
        km => txn.put(vec![table::DISTANCE_LIMIT], km.to_be_bytes().to_vec()),
    }
    Event::new()
        .number("km", new.km)
        .text("t", "eunoe/distance-limit@v1")
        .number("time", new.time.0)
        .record_of_place(txn)?;
    // Earlier attestations did not require three consecutive violations. All nodes measure again within
    // seconds.
    for node in admitted(txn)? {
        latency::forget(txn, node);
    }
    Ok(Ok(Reply::Done))
}

/// Suspends the nodes that the current attestations place beyond the limit.
pub(super) fn suspend_far(txn: &mut Txn<'_>, time: TimeMs) -> Result<(), Fault> {
    let mut words = words(txn)?;
    if words.is_empty() {
        return Ok(());
    }
    let nodes = admitted(txn)?;
    for node in &nodes {
        if !is_suspended(txn, *node)? && most_say_so(&words, nodes.len(), *node) {
            let said = Suspend {
                node: *node,
                reason: SuspensionReason::Far,
                evidence: residency::latency::root(txn, &residency::latency::words(txn)?)?,
                time,
            };
            // Suspending an admitted node cannot be rejected.
            let _done = suspension::suspend(txn, &said)?;
            words.remove(node);
        }
    }
    Ok(())
}

/// Whether the current attestations place a node beyond the limit.
pub(super) fn is_far(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    Ok(most_say_so(&words(txn)?, admitted(txn)?.len(), node))
}

/// Returns the nodes' current reports about each other; empty if there is no limit. Reports of suspended
/// nodes are ignored, because their own location is in doubt.
fn words(txn: &Txn<'_>) -> Result<Words, Fault> {
    let mut words = Words::new();
    let Some(km) = distance_limit(txn)? else {
        return Ok(words);
    };
    for index in residency::latency::words(txn)? {
        let (by, answers) = residency::latency::word(txn, index)?;
        if !is_suspended(txn, by)? {
            let said = answers
                .iter()
                .map(|answer| (answer.peer, answer.shows_within(km)));
            words.insert(by, said.collect());
        }
    }
    Ok(words)
}

/// Whether a majority of `all` nodes report `node` as beyond the limit, each of them being within the limit
/// of a majority (itself included). Reports by `node` are ignored.
fn most_say_so(words: &Words, all: usize, node: NodeId) -> bool {
    let says = |by: &NodeId, of: &NodeId, near: bool| {
        let said = words.get(by).and_then(|said| said.get(of));
        said == Some(&near)
    };
    let speakers = || words.keys().filter(|by| **by != node);
    let is_shown = |one: &NodeId| {
        let by = speakers().filter(|by| *by != one && says(by, one, true));
        2 * (1 + by.count()) > all
    };
    let agreeing = speakers().filter(|by| says(by, &node, false) && is_shown(by));
    2 * agreeing.count() > all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the reports of `all` nodes that measured each other. Each pair in `far` is a reporter and a
    /// peer that it finds beyond the limit.
    fn words(all: u64, far: &[(u64, u64)]) -> Words {
        let nodes = || (1..=all).map(NodeId);
        let said = |by: NodeId| {
            let others = nodes().filter(move |of| *of != by);
            others.map(|of| (of, !far.contains(&(by.0, of.0)))).collect()
        };
        nodes().map(|by| (by, said(by))).collect()
    }

    fn far(all: u64, said: &[(u64, u64)]) -> Vec<u64> {
        let is_far = |node: &u64| most_say_so(&words(all, said), all as usize, NodeId(*node));
        (1..=all).filter(is_far).collect()
    }

    #[test]
    fn a_node_is_far_by_the_words_of_most_who_are_near_each_other() {
        let none: [u64; 0] = [];
        assert_eq!(far(3, &[(1, 3), (2, 3)]), [3]);
        // Node 3 moved and claims that the others did.
        assert_eq!(far(3, &[(1, 3), (2, 3), (3, 1), (3, 2)]), [3]);
        assert_eq!(far(3, &[(1, 3)]), none, "a single report");
        assert_eq!(
            far(2, &[(1, 2), (2, 1)]),
            none,
            "two nodes cannot outvote each other"
        );
        let all = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
        assert_eq!(far(3, &all), none, "the network is slow");
        assert_eq!(far(5, &[(1, 5), (2, 5)]), none);
        assert_eq!(far(5, &[(1, 5), (2, 5), (3, 5)]), [5]);
        assert_eq!(far(5, &[(1, 5), (2, 5), (3, 5), (1, 4), (2, 4), (3, 4)]), [4, 5]);
    }
}
