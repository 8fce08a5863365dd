//! Fixed times at which the rounds of all groups on a node start (ADR 0024).

use std::time::Duration;

use eunoe_types::GroupId;
use tokio::time::Instant;

/// A series of evenly spaced ticks. Work that waits for the same tick shares its syncs, packets and wake-ups.
#[derive(Clone, Copy, Debug)]
pub struct Cadence {
    origin: Instant,
    /// Zero if rounds start on demand.
    interval: Duration,
}

impl Cadence {
    /// Starts ticking now.
    pub fn new(interval: Duration) -> Self {
        let origin = Instant::now();
        Self { origin, interval }
    }

    /// Whether rounds wait for ticks.
    pub fn is_on(self) -> bool {
        !self.interval.is_zero()
    }

    /// The ticks of a group's proposals. No message waits for the control group, so it takes every second one.
    pub(crate) fn of_proposals(self, group: GroupId) -> Self {
        let interval = self.interval * if group.is_control() { 2 } else { 1 };
        Self { interval, ..self }
    }

    /// The ticks of read barriers. A message passes one after its proposal, so there are twice as many.
    pub(crate) fn of_barriers(self) -> Self {
        let interval = self.interval / 2;
        Self { interval, ..self }
    }

    /// Waits for the next tick.
    pub async fn tick(self) {
        let now = Instant::now();
        if let Some(into_tick) = (now - self.origin)
            .as_nanos()
            .checked_rem(self.interval.as_nanos())
        {
            let into_tick = Duration::from_nanos(u64::try_from(into_tick).unwrap_or_default());
            tokio::time::sleep_until(now + self.interval - into_tick).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn groups_and_barriers_share_their_ticks() {
        let cadence = Cadence::new(Duration::from_millis(10));
        let ticks = [
            cadence.of_barriers(),
            cadence.of_proposals(GroupId(1)),
            cadence.of_proposals(GroupId::CONTROL),
            Cadence::new(Duration::ZERO),
        ];
        tokio::time::advance(Duration::from_millis(23)).await;
        let at_ms = ticks.map(async |it| {
            it.tick().await;
            cadence.origin.elapsed().as_millis()
        });
        assert_eq!(futures::future::join_all(at_ms).await, [25, 30, 40, 23]);
    }
}
