//! Rests between rounds of work that callers share.

use std::time::Duration;

use tokio::time::Instant;

/// How long to rest after work that callers shared.
///
/// Such work costs nearly the same for one caller and for hundreds. Whoever comes during a rest shares the next round, so that a crowd
/// takes fewer of them; one that is alone never waits.
#[derive(Clone, Copy, Debug)]
pub struct Rest {
    /// The work's time is divided by this.
    pub divisor: u32,
    /// The longest rest. Only whole milliseconds count, because timers know no others.
    pub longest: Duration,
}

impl Rest {
    /// Rests after work that served so many and took so long, until as many wait again: whoever was served comes back soon, or
    /// not at all.
    pub async fn after(self, served: usize, took: Duration, waiting: impl Fn() -> usize) {
        if served < 2 {
            return;
        }
        let rest = (took / self.divisor).min(self.longest);
        let rest_ms = u64::try_from(rest.as_millis()).unwrap_or(u64::MAX);
        let begun = Instant::now();
        // A timer ends up to a millisecond late: one less is asked for.
        for ms in 1..rest_ms {
            if waiting() >= served {
                return;
            }
            tokio::time::sleep_until(begun + Duration::from_millis(ms)).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_crowd_rests_and_never_for_longer_than_it_should() {
        let rest = Rest {
            divisor: 4,
            longest: Duration::from_millis(3),
        };
        // This clock's timers are not late.
        for (served, took_ms, rested_ms) in [(1, 1_000, 0), (2, 4, 0), (2, 11, 1), (2, 1_000, 2)] {
            let begun = Instant::now();
            rest.after(served, Duration::from_millis(took_ms), || 1).await;
            assert_eq!(begun.elapsed(), Duration::from_millis(rested_ms), "{took_ms} ms");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn it_ends_when_as_many_are_back() {
        let rest = Rest {
            divisor: 1,
            longest: Duration::from_millis(10),
        };
        let begun = Instant::now();
        let back = || 2 * usize::from(begun.elapsed() >= Duration::from_millis(3));
        rest.after(2, Duration::from_secs(1), back).await;
        assert_eq!(begun.elapsed(), Duration::from_millis(3));
    }
}
