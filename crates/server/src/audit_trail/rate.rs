//! Limits how many events are made.

use std::time::Duration;

use tokio::time::Instant;

/// Allows a burst, and after it one event in each period.
pub(super) struct Rate {
    burst: u32,
    period: Duration,
    /// Each event moves it on by a period, and none is made while it would be more than a burst ahead.
    paid_until: Instant,
}

impl Rate {
    pub(super) fn new(burst: u32, period: Duration, now: Instant) -> Self {
        Self {
            burst,
            period,
            paid_until: now,
        }
    }

    /// Takes all of `events` if the rate allows them.
    pub(super) fn allows(&mut self, events: usize, now: Instant) -> bool {
        let paid_until = self.paid_until.max(now) + self.period * u32::try_from(events).unwrap_or(self.burst);
        let is_allowed = paid_until <= now + self.period * self.burst;
        if is_allowed {
            self.paid_until = paid_until;
        }
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_earns_at_most_one_burst() {
        let start = Instant::now();
        let period = Duration::from_secs(10);
        let mut rate = Rate::new(3, period, start);
        for (periods, allowed) in [(0, 3), (1, 1), (100, 3)] {
            let found = (0..10)
                .filter(|_| rate.allows(1, start + period * periods))
                .count();
            assert_eq!(found, allowed, "{periods}");
        }
    }
}
