//! How long a round waits for more callers.
//!
//! A round costs nearly the same for one caller as for hundreds. Without a wait, a steady load would spend all spare
//! CPU time on rounds. A few callers never wait.

use std::time::Duration;

use tokio::time::Instant;

/// The longest time between the starts of two rounds, if the first is still running or had many callers.
pub(super) const INTERVAL_MAX: Duration = Duration::from_millis(8);
/// A round waits only after one with this many callers.
const SHARED_MIN: usize = 3;

#[derive(Default)]
pub(super) struct Spacing {
    /// The smoothed duration of a round.
    duration: Duration,
}

/// The next round starts once this many callers are there, or else at the deadline.
pub(super) struct Wait {
    pub(super) callers: usize,
    pub(super) deadline: Instant,
}

impl Spacing {
    /// Records that a round has ended. `waiting` callers arrived during it.
    pub(super) fn after(&mut self, started: Instant, served: usize, waiting: usize) -> Option<Wait> {
        let ended = Instant::now();
        let duration = INTERVAL_MAX.min(ended - started);
        self.duration = (7 * self.duration + duration) / 8;
        let deadline = started + INTERVAL_MAX.min(2 * self.duration);
        (served >= SHARED_MIN).then(|| Wait {
            // A served caller returns either soon or not at all. Once all have, waiting gains nothing.
            callers: served + waiting,
            deadline: deadline.max(ended + duration / 2),
        })
    }
}
