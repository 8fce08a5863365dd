//! Pauses after attempts that came to nothing.

use std::time::Duration;

use tokio::time::Instant;

/// The pause before the next attempt: twice as long after each one.
#[derive(Default)]
pub(crate) struct Pauses {
    pause: Duration,
    /// None before the first attempt came to nothing.
    next: Option<Instant>,
}

impl Pauses {
    /// An attempt came to nothing `now`. The pause after it is `least` to `most` long.
    pub(crate) fn lengthen(&mut self, now: Instant, least: Duration, most: Duration) {
        self.pause = (self.pause * 2).max(least).min(most);
        self.next = Some(now + self.pause);
    }

    /// Whether an attempt came to nothing.
    pub(crate) fn have_begun(&self) -> bool {
        self.next.is_some()
    }

    /// Whether an attempt is due `now`.
    pub(crate) fn are_over(&self, now: Instant) -> bool {
        self.next.is_none_or(|next| now >= next)
    }
}
