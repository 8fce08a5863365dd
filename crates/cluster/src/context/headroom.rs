//! How much new data each node's disk can take before it reaches its reserve (ADR 0044).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_types::NodeId;

/// A byte is in the Raft log, in the state, and in the output of a compaction.
const COPIES: u64 = 3;

#[derive(Clone, Copy)]
struct Report {
    /// The free bytes beyond the reserve.
    bytes: u64,
    /// The count of admitted bytes at which this node has used its part of them.
    limit: u64,
}

/// Why a disk takes no new data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shortage {
    /// It has reached its reserve.
    Reached(NodeId),
    /// The writes since its last report may have reached it.
    Near(NodeId),
}

/// The last report of each responding node, and what this node has admitted since.
#[derive(Default)]
pub struct Headroom {
    reports: Mutex<BTreeMap<NodeId, Report>>,
    admitted: AtomicU64,
    /// At most the lowest limit. Below it, a write needs no lock.
    unchecked_until: AtomicU64,
}

impl Headroom {
    /// Records a node's free bytes beyond its reserve, or that they are unknown.
    pub fn record(&self, node: NodeId, bytes: Option<u64>) {
        let mut reports = self.lock();
        reports.remove(&node);
        if let Some(bytes) = bytes {
            // Every node admits writes.
            let part = bytes.div_ceil(COPIES * (reports.len() as u64 + 1));
            let limit = self.admitted.load(Ordering::Relaxed).saturating_add(part);
            reports.insert(node, Report { bytes, limit });
        }
        let lowest = reports.values().map(|report| report.limit).min();
        self.unchecked_until
            .store(lowest.unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Forgets all other nodes.
    pub fn retain(&self, is_member: impl Fn(NodeId) -> bool) {
        self.lock().retain(|node, _| is_member(*node));
    }

    /// Returns what a node last reported.
    pub fn of(&self, node: NodeId) -> Option<u64> {
        self.lock().get(&node).map(|report| report.bytes)
    }

    /// Counts a write, unless a node that `stores` it is short of space.
    pub fn admit(&self, bytes: u64, stores: impl Fn(NodeId) -> bool) -> Result<(), Shortage> {
        let admitted = self.admitted.load(Ordering::Relaxed);
        if admitted >= self.unchecked_until.load(Ordering::Relaxed) {
            let reports = self.lock();
            let short = reports
                .iter()
                .filter(|(node, it)| admitted >= it.limit && stores(**node));
            let worst = short.map(|(node, report)| match report.bytes {
                0 => Shortage::Reached(*node),
                _ => Shortage::Near(*node),
            });
            worst.min().map_or(Ok(()), Err)?;
        }
        self.admitted.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Report>> {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn between_reports_a_node_admits_only_its_part_of_a_third_of_the_headroom() {
        let headroom = Headroom::default();
        headroom.record(NodeId(1), Some(1 << 40));
        for _ in 0..2 {
            headroom.record(NodeId(2), Some(6_000));
            let admitted = (0..99).take_while(|_| headroom.admit(100, |_| true).is_ok());
            assert_eq!(admitted.count(), 10);
            assert_eq!(headroom.admit(1, |_| true), Err(Shortage::Near(NodeId(2))));
        }
    }

    #[test]
    fn only_a_responding_member_that_stores_the_data_refuses_it() {
        let headroom = Headroom::default();
        let full = NodeId(2);
        headroom.record(full, Some(0));
        assert_eq!(headroom.admit(0, |_| true), Err(Shortage::Reached(full)));
        assert_eq!(headroom.admit(1, |node| node != full), Ok(()));
        headroom.record(full, None);
        assert_eq!(headroom.admit(1, |_| true), Ok(()));
        headroom.record(full, Some(0));
        headroom.retain(|node| node != full);
        assert_eq!(headroom.admit(1, |_| true), Ok(()));
    }
}
