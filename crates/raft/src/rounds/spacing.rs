//! How long a round waits for more callers.
//!
//! A round costs nearly the same for one caller as for hundreds. Callers that send again after each reply would split
//! into two groups that take turns, so a round waits for them. Independent callers do not come back, and a wait only
//! delays them. A wait that times out is therefore not repeated for a while. A few callers never wait.

use std::time::Duration;

use tokio::time::Instant;

/// The longest time between the starts of two rounds, if the first is still running or had many callers.
pub(super) const INTERVAL_MAX: Duration = Duration::from_millis(8);
/// A round waits only after one with this many callers.
const SHARED_MIN: usize = 3;
/// The rounds that do not wait after a wait has timed out.
pub(super) const UNSPACED_ROUNDS: u32 = 16;

#[derive(Default)]
pub(super) struct Spacing {
    /// The smoothed duration of a round.
    duration: Duration,
    /// The rounds that are yet to start without a wait.
    unspaced: u32,
}

/// The next round starts once this many callers are there, or else at the deadline.
pub(super) struct Wait {
    pub(super) callers: usize,
    pub(super) deadline: Instant,
}

impl Spacing {
    /// Records that the awaited callers did not come.
    pub(super) fn note_timeout(&mut self) {
        self.unspaced = UNSPACED_ROUNDS;
    }

    /// Records that a round has ended. `waiting` callers arrived during it.
    pub(super) fn after(&mut self, started: Instant, served: usize, waiting: usize) -> Option<Wait> {
        let ended = Instant::now();
        let duration = INTERVAL_MAX.min(ended - started);
        self.duration = (7 * self.duration + duration) / 8;
        if let Some(fewer) = self.unspaced.checked_sub(1) {
            self.unspaced = fewer;
            return None;
        }
        let deadline = started + INTERVAL_MAX.min(2 * self.duration);
        (served >= SHARED_MIN).then(|| Wait {
            // A served caller returns either soon or not at all. Once all have, waiting gains nothing.
            callers: served + waiting,
            deadline: deadline.max(ended + duration / 2),
        })
    }
}
