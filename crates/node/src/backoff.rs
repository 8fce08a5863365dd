//! Exponential backoff after failed attempts.

use std::time::Duration;

use tokio::time::Instant;

/// The delay before the next attempt. It doubles after each failure.
#[derive(Default)]
pub(crate) struct Pauses {
    pause: Duration,
    /// `None` before the first failure.
    next: Option<Instant>,
}

impl Pauses {
    /// Records a failure at `now`. The next delay is between `min` and `max`.
    pub(crate) fn lengthen(&mut self, now: Instant, least: Duration, most: Duration) {
        self.pause = (self.pause * 2).max(least).min(most);
        self.next = Some(now + self.pause);
    }

    /// Returns whether any attempt has failed.
    pub(crate) fn have_begun(&self) -> bool {
        self.next.is_some()
    }

    /// Returns whether an attempt is due `now`.
    pub(crate) fn are_over(&self, now: Instant) -> bool {
        self.next.is_none_or(|next| now >= next)
    }
}
