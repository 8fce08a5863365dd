//! Sets the distance limit and suspends nodes beyond it.

use std::collections::BTreeMap;

use eunoe_types::{Fault, NodeId, TimeMs};

use super::{latency, suspension};
use crate::control::query::admitted;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency;
use crate::control::residency::distance_limit::{LimitDistance, distance_limit};
use crate::control::residency::suspension::{Suspend, SuspensionReason, is_suspended};
use crate::control::transparency::event::Event;
use crate::{Capability, Txn, table};

/// For each node, whether its measurements show each peer to be within the limit.
type DistanceReports = BTreeMap<NodeId, BTreeMap<NodeId, bool>>;

pub(crate) fn limit(txn: &mut Txn<'_>, new: &LimitDistance) -> Result<Answer, Fault> {
    if !Capability::ResidencyEvidence.is_enabled(txn)? {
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
        .record_residency(txn)?;
    // Earlier attestations did not require three consecutive violations. All nodes measure again within
    // seconds.
    for node in admitted(txn)? {
        latency::forget(txn, node);
    }
    Ok(Ok(Reply::Done))
}

/// Suspends the nodes that the current attestations place beyond the limit.
pub(super) fn suspend_far(txn: &mut Txn<'_>, time: TimeMs) -> Result<(), Fault> {
    let mut reports = reports(txn)?;
    if reports.is_empty() {
        return Ok(());
    }
    let nodes = admitted(txn)?;
    for node in &nodes {
        if !is_suspended(txn, *node)? && majority_reports_far(&reports, nodes.len(), *node) {
            let request = Suspend {
                node: *node,
                reason: SuspensionReason::Far,
                evidence: residency::latency::root(txn, &residency::latency::attestation_indexes(txn)?)?,
                time,
            };
            // Suspending an admitted node cannot be rejected.
            let _done = suspension::suspend(txn, &request)?;
            reports.remove(node);
        }
    }
    Ok(())
}

/// Whether the current attestations place a node beyond the limit.
pub(super) fn is_far(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    Ok(majority_reports_far(&reports(txn)?, admitted(txn)?.len(), node))
}

/// Returns the nodes' current reports about each other; empty if there is no limit. Reports of suspended
/// nodes are ignored, because their own location is in doubt.
fn reports(txn: &Txn<'_>) -> Result<DistanceReports, Fault> {
    let mut reports = DistanceReports::new();
    let Some(km) = distance_limit(txn)? else {
        return Ok(reports);
    };
    for index in residency::latency::attestation_indexes(txn)? {
        let (by, answers) = residency::latency::attestation_at(txn, index)?;
        if !is_suspended(txn, by)? {
            let report = answers
                .iter()
                .map(|answer| (answer.peer, answer.shows_within(km)));
            reports.insert(by, report.collect());
        }
    }
    Ok(reports)
}

/// Whether a majority of `all` nodes report `node` as beyond the limit, each of them being within the limit
/// of a majority (itself included). Reports by `node` are ignored.
fn majority_reports_far(reports: &DistanceReports, all: usize, node: NodeId) -> bool {
    let has_reported = |by: &NodeId, of: &NodeId, near: bool| {
        let report = reports.get(by).and_then(|report| report.get(of));
        report == Some(&near)
    };
    let reporters = || reports.keys().filter(|by| **by != node);
    let is_near_majority = |one: &NodeId| {
        let by = reporters().filter(|by| *by != one && has_reported(by, one, true));
        2 * (1 + by.count()) > all
    };
    let agreeing = reporters().filter(|by| has_reported(by, &node, false) && is_near_majority(by));
    2 * agreeing.count() > all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the reports of `all` nodes that measured each other. Each pair in `far` is a reporter and a
    /// peer that it finds beyond the limit.
    fn reports(all: u64, far: &[(u64, u64)]) -> DistanceReports {
        let nodes = || (1..=all).map(NodeId);
        let report = |by: NodeId| {
            let others = nodes().filter(move |of| *of != by);
            others.map(|of| (of, !far.contains(&(by.0, of.0)))).collect()
        };
        nodes().map(|by| (by, report(by))).collect()
    }

    fn far(all: u64, pairs: &[(u64, u64)]) -> Vec<u64> {
        let is_far = |node: &u64| majority_reports_far(&reports(all, pairs), all as usize, NodeId(*node));
        (1..=all).filter(is_far).collect()
    }

    #[test]
    fn node_is_far_if_a_mutually_near_majority_reports_it() {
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
