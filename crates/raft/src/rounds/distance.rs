//! How soon a round may start while the one before still waits for a majority.
//!
//! A round is slow if the cores are busy, or if the peers are far away. More rounds would make the first worse. In the
//! second case they cost nothing but CPU time, and each millisecond between them is added to every call. Busy cores
//! still allow a fast confirmation now and then, which distance never does.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use super::spacing::INTERVAL_MAX;

/// The interval between rounds if the majority is far away.
pub(super) const DISTANT_INTERVAL: Duration = Duration::from_millis(2);
/// The majority counts as far away after this many slow confirmations in a row.
pub(super) const SLOW_MIN: u32 = 64;

#[derive(Default)]
pub(super) struct Distance {
    /// The confirmations since the last one that took less than [`INTERVAL_MAX`], up to [`SLOW_MIN`].
    slow: AtomicU32,
}

impl Distance {
    pub(super) fn note(&self, took: Duration) {
        let slow = match took < INTERVAL_MAX {
            true => 0,
            false => SLOW_MIN.min(self.slow.load(Ordering::Relaxed) + 1),
        };
        self.slow.store(slow, Ordering::Relaxed);
    }

    /// The time after the start of an unfinished round at which the next may start.
    pub(super) fn interval(&self) -> Duration {
        match self.slow.load(Ordering::Relaxed) < SLOW_MIN {
            true => INTERVAL_MAX,
            false => DISTANT_INTERVAL,
        }
    }
}
