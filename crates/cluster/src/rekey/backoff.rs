//! Exponential backoff after failed attempts.

use std::time::Duration;

use tokio::time::Instant;

/// The delay before the next attempt. It doubles after each failure.
#[derive(Default)]
pub(crate) struct Backoff {
    delay: Duration,
    /// `None` before the first failure.
    next: Option<Instant>,
}

impl Backoff {
    /// Records a failure at `now`. The next delay is between `min` and `max`.
    pub(crate) fn record_failure(&mut self, now: Instant, min: Duration, max: Duration) {
        self.delay = (self.delay * 2).max(min).min(max);
        self.next = Some(now + self.delay);
    }

    /// Returns whether any attempt has failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.next.is_some()
    }

    /// Returns whether an attempt is due `now`.
    pub(crate) fn is_due(&self, now: Instant) -> bool {
        self.next.is_none_or(|next| now >= next)
    }
}
