//! Batching delay between rounds of work that callers share.

use std::time::Duration;

use tokio::time::Instant;

/// How long to linger after a round that served several callers.
///
/// A round costs nearly the same for one caller as for hundreds. Callers that arrive during the delay share
/// the next round, so fewer rounds are needed under load. A single caller never waits.
#[derive(Clone, Copy, Debug)]
pub struct Linger {
    /// The delay is the round's duration divided by this.
    pub divisor: u32,
    /// The maximum delay. It is rounded down to whole milliseconds, the resolution of the timers.
    pub longest: Duration,
}

impl Linger {
    /// Lingers after a round that served `served` callers and lasted `took`. Ends early once as many callers
    /// are waiting again, because a served caller returns either soon or not at all.
    pub async fn after(self, served: usize, took: Duration, waiting: impl Fn() -> usize) {
        if served < 2 {
            return;
        }
        let linger = (took / self.divisor).min(self.longest);
        let linger_ms = u64::try_from(linger.as_millis()).unwrap_or(u64::MAX);
        let started = Instant::now();
        // A timer fires up to a millisecond late, so wait one millisecond less.
        for ms in 1..linger_ms {
            if waiting() >= served {
                return;
            }
            tokio::time::sleep_until(started + Duration::from_millis(ms)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_shared_rounds_linger_and_the_delay_is_bounded() {
        let linger = Linger {
            divisor: 4,
            longest: Duration::from_millis(3),
        };
        // The paused clock's timers are exact.
        for (served, took_ms, lingered_ms) in [(1, 1_000, 0), (2, 4, 0), (2, 11, 1), (2, 1_000, 2)] {
            let started = Instant::now();
            linger.after(served, Duration::from_millis(took_ms), || 1).await;
            assert_eq!(
                started.elapsed(),
                Duration::from_millis(lingered_ms),
                "{took_ms} ms"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lingering_ends_when_as_many_callers_wait_again() {
        let linger = Linger {
            divisor: 1,
            longest: Duration::from_millis(10),
        };
        let started = Instant::now();
        let waiting = || 2 * usize::from(started.elapsed() >= Duration::from_millis(3));
        linger.after(2, Duration::from_secs(1), waiting).await;
        assert_eq!(started.elapsed(), Duration::from_millis(3));
    }
}
