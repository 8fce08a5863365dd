//! Tracks how long fences have waited for a re-key.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use eunoe_types::{ErasureId, TimeMs};
use tokio::time::Instant;

/// Timers for fences and holds. An erasure's timestamp comes from another node's wall clock, which may be
/// wrong by days, so a fence waits at most `period` from when this node first saw it.
pub(super) struct Waiting {
    period: Duration,
    /// When each fence was first seen, by log index.
    seen: BTreeMap<u64, Instant>,
    /// Erasures on hold, with the log indexes of their fences, ordered by when the hold ends.
    holds: BTreeSet<(Instant, Held)>,
    last_hold: Option<Held>,
}

/// The log index of a fence, and its erasure.
type Held = (u64, ErasureId);

impl Waiting {
    /// Creates timers under which a fence waits for `period`.
    pub(crate) fn new(period: Duration) -> Self {
        Self {
            period,
            seen: BTreeMap::new(),
            holds: BTreeSet::new(),
            last_hold: None,
        }
    }

    /// Records an erasure that is on hold for `hold_s` seconds after its fence. Like the period, a hold
    /// expires either by the wall clocks of the fence's proposer and this node, or by the time elapsed since
    /// this node first saw it, whichever comes first.
    pub(crate) fn hold(&mut self, held: Held, fenced: TimeMs, hold_s: u32, (time, now): (TimeMs, Instant)) {
        let by_clocks = Duration::from_millis(time.0.saturating_sub(fenced.0));
        let left = Duration::from_secs(hold_s.into()).saturating_sub(by_clocks);
        self.holds.insert((now + left, held));
        self.last_hold = Some(held);
    }

    /// The most recently recorded hold. Holds are recorded in fence order.
    pub(crate) fn last_hold(&self) -> Option<&Held> {
        self.last_hold.as_ref()
    }

    /// Up to `max` erasures whose holds have expired, earliest expiry first.
    pub(crate) fn let_go(&self, now: Instant, max: usize) -> Vec<Held> {
        let over = self.holds.iter().take_while(|(end, _)| *end <= now);
        over.take(max).map(|(_, held)| *held).collect()
    }

    /// Removes erasures that are no longer on hold.
    pub(crate) fn forget_holds(&mut self, gone: &BTreeSet<Held>) {
        if !gone.is_empty() {
            self.holds.retain(|(_, known)| !gone.contains(known));
        }
    }

    /// Records that these fences are present at `now`, and drops all others.
    pub(crate) fn look(&mut self, now: Instant, fences: impl Iterator<Item = u64>) {
        self.seen = fences
            .map(|index| (index, self.seen.get(&index).copied().unwrap_or(now)))
            .collect();
    }

    /// Whether the fence at `index`, with timestamp `fenced` from its proposer's clock, has waited for the
    /// period: either by this node's wall clock `time`, or by the time from its first sighting to `now`.
    pub(crate) fn is_over(&self, index: u64, fenced: TimeMs, (time, now): (TimeMs, Instant)) -> bool {
        let by_clocks = Duration::from_millis(time.0.saturating_sub(fenced.0));
        let seen = self.seen.get(&index);
        let since_seen = seen.map_or(Duration::ZERO, |seen| now.saturating_duration_since(*seen));
        by_clocks.max(since_seen) >= self.period
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 24 * 3_600 * 1_000;
    const PERIOD: Duration = Duration::from_secs(60);

    #[test]
    fn a_fence_of_tomorrow_waits_for_the_period_and_not_for_a_day() {
        let (today, tomorrow) = (TimeMs(DAY_MS), TimeMs(2 * DAY_MS));
        let begin = Instant::now();
        let (half, over) = (begin + PERIOD / 2, begin + PERIOD);
        let mut waiting = Waiting::new(PERIOD);
        waiting.look(begin, [7].into_iter());
        waiting.look(half, [7, 9].into_iter());
        assert!(!waiting.is_over(7, tomorrow, (today, half)));
        waiting.look(over, [7, 9].into_iter());
        assert!(waiting.is_over(7, tomorrow, (today, over)));
        assert!(
            !waiting.is_over(9, tomorrow, (today, over)),
            "it was first seen later"
        );
        waiting.look(over, [9].into_iter());
        assert!(
            !waiting.is_over(7, tomorrow, (today, over)),
            "a fence that is absent is dropped"
        );
    }

    #[test]
    fn a_fence_that_waited_under_another_leader_does_not_wait_again() {
        let begin = Instant::now();
        let mut waiting = Waiting::new(PERIOD);
        waiting.look(begin, [7].into_iter());
        let (fenced, now) = (TimeMs(DAY_MS), (TimeMs(DAY_MS + 60_000), begin));
        assert!(waiting.is_over(7, fenced, now));
        assert!(!waiting.is_over(7, TimeMs(fenced.0 + 1), now));
    }

    #[test]
    fn a_hold_is_over_when_it_lasted_by_one_of_two_clocks_and_in_the_order_of_the_ends() {
        let (today, tomorrow) = (TimeMs(DAY_MS), TimeMs(2 * DAY_MS));
        let begin = Instant::now();
        let (long, short, late) = (
            (7, ErasureId([1; 16])),
            (8, ErasureId([2; 16])),
            (9, ErasureId([3; 16])),
        );
        let mut waiting = Waiting::new(PERIOD);
        // Fenced half a minute ago, now, and tomorrow according to a wrong clock.
        waiting.hold(long, TimeMs(DAY_MS - 30_000), 120, (today, begin));
        waiting.hold(short, today, 60, (today, begin));
        waiting.hold(late, tomorrow, 60, (today, begin));
        assert_eq!(waiting.last_hold(), Some(&late));
        let after = |seconds| begin + Duration::from_secs(seconds);
        assert!(waiting.let_go(after(59), 9).is_empty());
        assert_eq!(waiting.let_go(after(60), 9), [short, late]);
        assert_eq!(waiting.let_go(after(90), 9), [short, late, long]);
        assert_eq!(waiting.let_go(after(90), 1), [short]);
        waiting.forget_holds(&BTreeSet::from([short]));
        assert_eq!(waiting.let_go(after(90), 9), [late, long]);
    }
}
