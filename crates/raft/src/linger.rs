//! Batching delay between rounds of work that callers share.

use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::Cadence;

/// Collects the callers of each round, and spaces the rounds while callers share them.
///
/// A round costs nearly the same for one caller as for hundreds. Without a delay, a steady moderate load would
/// pay a round for almost every caller. A single caller never waits.
pub struct Linger {
    interval: Duration,
    cadence: Cadence,
    /// When the last round started, and how many callers it had.
    last: Option<(Instant, usize)>,
}

impl Linger {
    /// Shared rounds start at least `interval` apart, and no caller is delayed by more than that. If `cadence`
    /// is on, all rounds start on its ticks instead.
    pub fn new(interval: Duration, cadence: Cadence) -> Self {
        Self {
            interval,
            cadence,
            last: None,
        }
    }

    /// Waits for the callers of the next round, at most `max`, and appends them to the empty `round`. Call it
    /// when the previous round ends. Returns false once the channel is closed.
    pub async fn collect<T>(
        &mut self,
        callers: &mut mpsc::Receiver<T>,
        round: &mut Vec<T>,
        max: usize,
    ) -> bool {
        if self.cadence.is_on() {
            // A backlog must not be limited to one round per tick.
            if (1..max).contains(&callers.recv_many(round, max).await) {
                self.cadence.tick().await;
                round.extend(std::iter::from_fn(|| callers.try_recv().ok()).take(max - round.len()));
            }
            return !round.is_empty();
        }
        let ended = Instant::now();
        let (started, served) = self.last.unwrap_or((ended, 0));
        // A served caller returns either soon or not at all. Once all have, waiting gains nothing.
        let expected = (served + callers.len()).min(max);
        let deadline = (started + self.interval).max(ended + self.interval.min((ended - started) / 2));
        let mut is_open = callers.recv_many(round, max).await > 0;
        while is_open && round.len() < expected && Instant::now() < deadline {
            let capacity = max - round.len();
            let received = timeout_at(deadline, callers.recv_many(round, capacity)).await;
            is_open = received.is_ok_and(|count| count > 0);
        }
        self.last = Some((Instant::now(), round.len()));
        !round.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the start and size of the rounds for callers that arrive at these times. A round takes 1 ms.
    async fn rounds(tick_ms: u64, arrivals_ms: &'static [u64]) -> Vec<(u128, usize)> {
        let (started, (sender, mut callers)) = (Instant::now(), mpsc::channel(64));
        tokio::spawn(async move {
            for at in arrivals_ms {
                tokio::time::sleep_until(started + Duration::from_millis(*at)).await;
                sender.send(()).await.unwrap();
            }
        });
        let (mut linger, mut round, mut rounds) = (
            Linger::new(
                Duration::from_millis(10),
                Cadence::new(Duration::from_millis(tick_ms)),
            ),
            Vec::new(),
            Vec::new(),
        );
        while linger.collect(&mut callers, &mut round, 4).await {
            rounds.push((started.elapsed().as_millis(), std::mem::take(&mut round).len()));
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        rounds
    }

    #[tokio::test(start_paused = true)]
    async fn single_caller_never_waits() {
        assert_eq!(rounds(0, &[0, 2, 4]).await, [(0, 1), (2, 1), (4, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn shared_rounds_are_spaced_by_the_interval() {
        let rounds = rounds(0, &[0, 0, 0, 2, 4, 50]).await;
        assert_eq!(rounds, [(0, 3), (10, 2), (50, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn delay_ends_when_the_served_callers_are_back() {
        assert_eq!(rounds(0, &[0, 0, 2, 3, 50]).await, [(0, 2), (3, 2), (50, 1)]);
    }

    #[tokio::test(start_paused = true)]
    async fn full_round_starts_immediately() {
        assert_eq!(rounds(0, &[0; 8]).await, [(0, 4), (1, 4)]);
    }

    #[tokio::test(start_paused = true)]
    async fn cadence_delays_every_round_that_is_not_full() {
        assert_eq!(rounds(5, &[1, 3, 22]).await, [(5, 2), (25, 1)]);
        assert_eq!(rounds(5, &[1; 5]).await, [(1, 4), (5, 1)]);
    }
}
