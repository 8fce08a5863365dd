//! Detects whether the cluster is busy with messages. Every node applies every command of the data groups, so
//! this needs no communication.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_raft::APPLY_INTERVAL;
use tokio::time::Instant;

/// The cluster is busy while this many writes were counted within [`WINDOW`]. That is more than a few people
/// type, and less than one caller achieves with consecutive appends next to uploads at full speed.
const BUSY_WRITES: usize = 12;
const WINDOW: Duration = Duration::from_secs(1);
/// A write that follows a counted one sooner than this is ignored. A short burst thus does not count as load.
const SPACING: Duration = Duration::from_millis(20);

/// The recent writes to conversations, apart from bulk work. Clones share their state.
#[derive(Clone, Default)]
pub struct Traffic {
    /// The times of the last [`BUSY_WRITES`] counted writes, oldest first.
    writes: Arc<Mutex<VecDeque<Instant>>>,
}

impl Traffic {
    /// Returns whether messages are being written at a sustained rate.
    pub(super) fn is_busy(&self) -> bool {
        let writes = self.lock();
        writes.len() == BUSY_WRITES && writes.front().is_some_and(|oldest| oldest.elapsed() < WINDOW)
    }

    /// Counts an applied batch with this many changes of conversations. Bulk work changes none. A follower applies
    /// in one batch what was written since the last one.
    pub fn count(&self, changes: usize) {
        let mut writes = self.lock();
        let elapsed = writes.back().map(Instant::elapsed);
        let spanned = elapsed
            .filter(|elapsed| *elapsed < 2 * APPLY_INTERVAL)
            .unwrap_or(SPACING);
        let counted = (1..)
            .take_while(|number| SPACING * *number <= spanned)
            .take(changes);
        writes.extend(counted.map(|_| Instant::now()));
        let surplus = writes.len().saturating_sub(BUSY_WRITES);
        writes.drain(..surplus);
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Instant>> {
        self.writes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Counts `times` writes, each followed by `interval_ms`.
    pub(in crate::groups) async fn repeat(traffic: Traffic, times: u32, interval_ms: u64) {
        for _ in 0..times {
            traffic.count(1);
            tokio::time::sleep(Duration::from_millis(interval_ms)).await;
        }
    }

    async fn is_busy_after(times: u32, interval_ms: u64) -> bool {
        let traffic = Traffic::default();
        repeat(traffic.clone(), times, interval_ms).await;
        traffic.is_busy()
    }

    #[tokio::test(start_paused = true)]
    async fn only_sustained_writes_are_load() {
        assert!(is_busy_after(500, 1).await);
        assert!(is_busy_after(20, 50).await);
        assert!(!is_busy_after(100, 200).await, "a trickle");
        assert!(!is_busy_after(100, 1).await, "a burst");
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_sees_the_load_in_its_late_batches() {
        let traffic = Traffic::default();
        traffic.count(100);
        assert!(!traffic.is_busy(), "a burst");
        tokio::time::sleep(APPLY_INTERVAL).await;
        traffic.count(100);
        assert!(traffic.is_busy());
    }

    #[tokio::test(start_paused = true)]
    async fn load_ends_after_the_last_write() {
        let traffic = Traffic::default();
        repeat(traffic.clone(), 100, 25).await;
        assert!(traffic.is_busy());
        tokio::time::sleep(WINDOW).await;
        assert!(!traffic.is_busy());
    }
}
