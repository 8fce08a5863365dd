//! The times at which the unanswered requests of an append stream were sent.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Requests that await a response, oldest first.
#[derive(Default)]
pub(super) struct InFlight(Mutex<VecDeque<Instant>>);

impl InFlight {
    pub(super) fn sent(&self) {
        self.times().push_back(Instant::now());
    }

    /// Marks the oldest request as answered and returns how long it waited.
    pub(super) fn answered(&self) -> Duration {
        self.times()
            .pop_front()
            .map_or(Duration::ZERO, |sent_at| sent_at.elapsed())
    }

    /// Completes when the oldest request has waited longer than `timeout`.
    pub(super) async fn stalled(&self, timeout: Duration) {
        loop {
            let now = Instant::now();
            // A request sent during the sleep expires only after the sleep ends.
            let oldest = self.times().front().copied().unwrap_or(now);
            if now >= oldest + timeout {
                return;
            }
            tokio::time::sleep_until(oldest + timeout).await;
        }
    }

    fn times(&self) -> MutexGuard<'_, VecDeque<Instant>> {
        // No code panics while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
