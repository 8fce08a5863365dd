//! Decides when a peer's outage starts and ends, so that each is logged once.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_types::NodeId;
use tokio::time::Instant;

/// An outage ends once no call has failed for this long. A peer whose disk hangs answers for some groups and
/// not for others.
const QUIET_PERIOD: Duration = Duration::from_secs(5);

/// The time of the last failed call to each peer that has an outage.
#[derive(Default)]
pub(super) struct Outages(Mutex<BTreeMap<NodeId, Instant>>);

impl Outages {
    /// Records a failed call. Returns whether it starts an outage.
    pub(super) fn record_failure(&self, node: NodeId, now: Instant) -> bool {
        self.lock().insert(node, now).is_none()
    }

    /// Records a response. Returns whether it ends an outage.
    pub(super) fn record_response(&self, node: NodeId, now: Instant) -> bool {
        let mut failures = self.lock();
        let is_over = failures
            .get(&node)
            .is_some_and(|last| now >= *last + QUIET_PERIOD);
        if is_over {
            failures.remove(&node);
        }
        is_over
    }

    /// Forgets a node that is no longer a peer.
    pub(super) fn forget(&self, node: NodeId) {
        self.lock().remove(&node);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alternating_failures_and_responses_are_one_outage() {
        let outages = Outages::default();
        let node = NodeId(2);
        let started = Instant::now();
        let at = |second| started + Duration::from_secs(second);
        for second in 0..20 {
            assert_eq!(outages.record_failure(node, at(second)), second == 0);
            assert!(!outages.record_response(node, at(second)));
        }
        let ends: Vec<u64> = (20..30)
            .filter(|second| outages.record_response(node, at(*second)))
            .collect();
        assert_eq!(ends, [24]);
        assert!(outages.record_failure(node, at(30)));
    }
}
