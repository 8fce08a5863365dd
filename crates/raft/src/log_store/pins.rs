//! Log pins: they retain entries that a snapshot already covers but a follower still needs.
//!
//! An append stream also pins entries, inside openraft: it defers a log purge until every open stream is past
//! it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use eunoe_types::NodeId;
use tokio::time::Instant;

/// Maximum time that the log is retained for a node that received a snapshot. It is enough for a busy node or
/// a broken connection, which is retried every second, and it keeps a failed node from pinning the log.
const CATCH_UP_MAX: Duration = Duration::from_secs(30);

/// The pins on one group's log. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct LogPins(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    /// The last indexes of snapshots that are being sent.
    sent: Vec<Weak<u64>>,
    /// Nodes that received a snapshot and are catching up from the log.
    received: BTreeMap<NodeId, Receiver>,
    /// The last index of the log purge that was requested and has not happened yet.
    requested: Option<u64>,
    /// The last index of a log purge that must not wait for append streams any longer.
    forced: Option<u64>,
    /// The last index that was purged since start-up.
    purged: Option<u64>,
}

struct Receiver {
    /// The last index of its snapshot.
    snapshot: u64,
    /// The last index that it is known to have.
    matched: u64,
    /// When its pin expires.
    until: Instant,
}

impl Receiver {
    /// Whether it would need another snapshot if entries up to `last` were purged, or has made no progress
    /// since its snapshot.
    fn is_behind(&self, last: u64) -> bool {
        self.matched == self.snapshot || self.matched < last
    }
}

impl LogPins {
    /// Pins the entries after `index` until the returned value is dropped.
    pub(crate) fn pin_after(&self, index: u64) -> Arc<u64> {
        let pin = Arc::new(index);
        let mut inner = self.lock();
        inner.sent.retain(|pin| pin.strong_count() > 0);
        inner.sent.push(Arc::downgrade(&pin));
        pin
    }

    /// Records that `node` has a snapshot that ends at `index`. Later entries are pinned until it has caught
    /// up, for at most [`CATCH_UP_MAX`].
    pub(crate) fn received(&self, node: NodeId, index: u64) {
        let receiver = Receiver {
            snapshot: index,
            matched: index,
            until: Instant::now() + CATCH_UP_MAX,
        };
        self.lock().received.insert(node, receiver);
    }

    /// Records that `node` has all entries up to `index`.
    pub(crate) fn matched(&self, node: NodeId, index: u64) {
        if let Some(receiver) = self.lock().received.get_mut(&node) {
            receiver.matched = receiver.matched.max(index);
        }
    }

    /// Returns the highest index, at most `last`, up to which no entry is pinned.
    pub(super) fn purgeable(&self, last: u64) -> u64 {
        let mut inner = self.lock();
        let now = Instant::now();
        inner
            .received
            .retain(|_, receiver| receiver.is_behind(last) && now < receiver.until);
        let sent = inner.sent.iter().filter_map(Weak::upgrade).map(|index| *index);
        let received = inner.received.values().map(|receiver| receiver.matched);
        sent.chain(received).fold(last, u64::min)
    }

    /// Records that a log purge up to `index` is requested.
    pub(crate) fn purge_requested(&self, index: u64) {
        let mut inner = self.lock();
        if Some(index) > inner.purged {
            inner.requested = inner.requested.max(Some(index));
        }
    }

    /// Whether a requested log purge has not happened yet.
    pub(crate) fn is_purge_deferred(&self) -> bool {
        self.lock().requested.is_some()
    }

    /// Makes the deferred log purge close the append streams that it waits for. Returns whether that is a
    /// change.
    pub(crate) fn force_purge(&self) -> bool {
        let mut inner = self.lock();
        let is_new = inner.forced.is_none() && inner.requested.is_some();
        inner.forced = inner.requested;
        is_new
    }

    /// Whether the append stream of a node that has all entries up to `matched` blocks a forced log purge.
    pub(crate) fn blocks_forced_purge(&self, matched: Option<u64>) -> bool {
        matched < self.lock().forced
    }

    /// Records that the log is purged up to `index`.
    pub(crate) fn purged(&self, index: u64) {
        let mut inner = self.lock();
        inner.purged = inner.purged.max(Some(index));
        inner.requested = inner.requested.filter(|last| *last > index);
        inner.forced = inner.forced.filter(|last| *last > index);
    }

    /// Locks the pins. No code panics while holding the lock.
    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_receiver_pins_the_log_until_it_catches_up() {
        let pins = LogPins::default();
        pins.received(NODE, 5);
        assert_eq!(pins.purgeable(3), 3, "a pin never raises the limit");
        assert_eq!(pins.purgeable(9), 5, "it has no entry after its snapshot");
        pins.matched(NODE, 7);
        assert_eq!(pins.purgeable(9), 7, "it still lacks some entries");
        pins.matched(NODE, 9);
        assert_eq!(pins.purgeable(9), 9);
        assert_eq!(pins.purgeable(20), 20, "it is treated like any other node");
    }

    #[test]
    fn a_forced_purge_concerns_only_the_streams_behind_it_until_it_happens() {
        let pins = LogPins::default();
        pins.purge_requested(7);
        assert!(pins.is_purge_deferred() && !pins.blocks_forced_purge(Some(6)));
        assert!(pins.force_purge());
        assert!(pins.blocks_forced_purge(Some(6)) && !pins.blocks_forced_purge(Some(7)));
        pins.purged(7);
        pins.purge_requested(7);
        assert!(!pins.is_purge_deferred() && !pins.force_purge());
        assert!(!pins.blocks_forced_purge(Some(6)));
    }

    #[tokio::test(start_paused = true)]
    async fn the_pin_of_a_failed_node_expires() {
        let pins = LogPins::default();
        pins.received(NODE, 5);
        pins.matched(NODE, 7);
        tokio::time::advance(CATCH_UP_MAX / 2).await;
        assert_eq!(pins.purgeable(9), 7);
        tokio::time::advance(CATCH_UP_MAX / 2).await;
        assert_eq!(pins.purgeable(9), 9);
    }
}
