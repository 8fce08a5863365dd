//! Who goes on with the log from an entry that a snapshot holds already.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use eunoe_types::NodeId;
use tokio::time::Instant;

/// For so long at most the log is kept for a node that received a snapshot. That leaves time to one that is busy or
/// whose connection broke, since it is tried every second; one that is gone must not keep the log.
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

/// The holds on the log of one group. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Holds(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    /// The last entries of snapshots that are being sent.
    sent: Vec<Weak<u64>>,
    /// Nodes that received one and go on with the log.
    received: BTreeMap<NodeId, Receiver>,
}

struct Receiver {
    /// The last entry of its snapshot.
    snapshot: u64,
    /// The last entry that it is known to have.
    matched: u64,
    /// When it has had its time.
    until: Instant,
}

impl Receiver {
    /// Whether it would need another snapshot if entries up to `last` were purged, or has yet to show that it goes on.
    fn is_behind(&self, last: u64) -> bool {
        self.matched == self.snapshot || self.matched < last
    }
}

impl Holds {
    /// Keeps what comes after the entry at `index` until the answer is dropped.
    pub(crate) fn keep_after(&self, index: u64) -> Arc<u64> {
        let hold = Arc::new(index);
        let mut inner = self.lock();
        inner.sent.retain(|hold| hold.strong_count() > 0);
        inner.sent.push(Arc::downgrade(&hold));
        hold
    }

    /// `node` has a snapshot whose last entry is at `index`. What it lacks is kept until it has caught up, for
    /// [`CATCH_UP_MAX`] at most.
    pub(crate) fn received(&self, node: NodeId, index: u64) {
        let receiver = Receiver {
            snapshot: index,
            matched: index,
            until: Instant::now() + CATCH_UP_MAX,
        };
        self.lock().received.insert(node, receiver);
    }

    /// `node` has everything up to the entry at `index`.
    pub(crate) fn matched(&self, node: NodeId, index: u64) {
        if let Some(receiver) = self.lock().received.get_mut(&node) {
            receiver.matched = receiver.matched.max(index);
        }
    }

    /// The last entry, `last` at most, that nobody needs.
    pub(super) fn purgeable(&self, last: u64) -> u64 {
        let (mut inner, now) = (self.lock(), Instant::now());
        inner
            .received
            .retain(|_, receiver| receiver.is_behind(last) && now < receiver.until);
        let sent = inner.sent.iter().filter_map(Weak::upgrade).map(|index| *index);
        let received = inner.received.values().map(|receiver| receiver.matched);
        sent.chain(received).fold(last, u64::min)
    }

    /// Nothing panics while it is held.
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);

    #[tokio::test(start_paused = true)]
    async fn a_node_that_received_a_snapshot_is_waited_for_until_it_has_caught_up() {
        let holds = Holds::default();
        holds.received(NODE, 5);
        assert_eq!(holds.purgeable(3), 3, "no more than without it");
        assert_eq!(holds.purgeable(9), 5, "it has nothing behind its snapshot");
        holds.matched(NODE, 7);
        assert_eq!(holds.purgeable(9), 7, "it still lacks some of that");
        holds.matched(NODE, 9);
        assert_eq!(holds.purgeable(9), 9);
        assert_eq!(holds.purgeable(20), 20, "it is like any other node");
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_gone_keeps_the_log_for_a_while_only() {
        let holds = Holds::default();
        holds.received(NODE, 5);
        holds.matched(NODE, 7);
        tokio::time::advance(CATCH_UP_MAX / 2).await;
        assert_eq!(holds.purgeable(9), 7);
        tokio::time::advance(CATCH_UP_MAX / 2).await;
        assert_eq!(holds.purgeable(9), 9);
    }
}
