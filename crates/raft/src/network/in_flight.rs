//! The times at which the unanswered requests of an append stream were sent.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Requests that await a response.
#[derive(Default)]
pub(super) struct InFlight(Mutex<State>);

#[derive(Default)]
struct State {
    /// Oldest first.
    sent_at: VecDeque<Instant>,
    /// No more requests follow.
    is_closed: bool,
}

impl InFlight {
    pub(super) fn sent(&self) {
        self.state().sent_at.push_back(Instant::now());
    }

    /// Records that no more requests follow.
    pub(super) fn close(&self) {
        self.state().is_closed = true;
    }

    /// Marks the oldest request as answered and returns when it was sent.
    pub(super) fn answered(&self) -> Instant {
        self.state().sent_at.pop_front().unwrap_or_else(Instant::now)
    }

    /// Returns true when the oldest request has waited longer than `timeout`, and false at most that long after the
    /// last request of the stream was answered.
    pub(super) async fn stalled_or_done(&self, timeout: Duration) -> bool {
        loop {
            let now = Instant::now();
            let oldest = {
                let state = self.state();
                if state.is_closed && state.sent_at.is_empty() {
                    return false;
                }
                // A request sent during the sleep expires only after the sleep ends.
                state.sent_at.front().copied().unwrap_or(now)
            };
            if now >= oldest + timeout {
                return true;
            }
            tokio::time::sleep_until(oldest + timeout).await;
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // No code panics while holding the lock.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
