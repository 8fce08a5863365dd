//! Tracks how long fences have waited for a re-key.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use eunoe_types::{ErasureId, TimeMs};
use tokio::time::Instant;

/// Timers for fences and holds. An erasure's timestamp comes from another node's wall clock, which may be
/// wrong by days, so a fence waits at most `period` from when this node first saw it.
pub(super) struct FenceTimers {
    period: Duration,
    /// When each fence was first seen, by log index.
    first_seen: BTreeMap<u64, Instant>,
    /// Erasures on hold, with the log indexes of their fences, ordered by when the hold ends.
    holds: BTreeSet<(Instant, HeldErasure)>,
    /// The same, by erasure.
    ends: BTreeMap<HeldErasure, Instant>,
    last_hold: Option<HeldErasure>,
    /// How many holds had been shortened when they were read.
    shortened: u64,
}

/// The present by both clocks that can end a wait.
#[derive(Clone, Copy)]
pub(crate) struct Now {
    /// The cluster's confirmed time.
    pub(crate) time: TimeMs,
    /// This process's monotonic clock.
    pub(crate) instant: Instant,
}

/// The log index of a fence, and its erasure.
type HeldErasure = (u64, ErasureId);

impl FenceTimers {
    /// Creates timers under which a fence waits for `period`.
    pub(crate) fn new(period: Duration) -> Self {
        Self {
            period,
            first_seen: BTreeMap::new(),
            holds: BTreeSet::new(),
            ends: BTreeMap::new(),
            last_hold: None,
            shortened: 0,
        }
    }

    /// Records an erasure that is on hold for `hold_s` seconds after its fence. Like the period, a hold
    /// expires either by the fence's timestamp and the confirmed time, or by the time elapsed since this
    /// node first saw it, whichever comes first.
    pub(crate) fn hold(&mut self, held: HeldErasure, fenced: TimeMs, hold_s: u32, now: Now) {
        let by_clocks = Duration::from_millis(now.time.0.saturating_sub(fenced.0));
        let left = Duration::from_secs(hold_s.into()).saturating_sub(by_clocks);
        let end = self.ends.entry(held).or_insert(now.instant + left);
        self.holds.remove(&(*end, held));
        *end = (*end).min(now.instant + left);
        self.holds.insert((*end, held));
        self.last_hold = Some(held);
    }

    /// Has all holds recorded again if one was shortened since they were read.
    pub(crate) fn note_shortened(&mut self, count: u64) {
        if std::mem::replace(&mut self.shortened, count) != count {
            self.last_hold = None;
        }
    }

    /// The most recently recorded hold. Holds are recorded in fence order.
    pub(crate) fn last_hold(&self) -> Option<&HeldErasure> {
        self.last_hold.as_ref()
    }

    /// Up to `max` erasures whose holds have expired, earliest expiry first.
    pub(crate) fn expired_holds(&self, now: Instant, max: usize) -> Vec<HeldErasure> {
        let expired = self.holds.iter().take_while(|(end, _)| *end <= now);
        expired.take(max).map(|(_, held)| *held).collect()
    }

    /// Removes erasures that are no longer on hold.
    pub(crate) fn remove_holds(&mut self, released: &BTreeSet<HeldErasure>) {
        for held in released {
            if let Some(end) = self.ends.remove(held) {
                self.holds.remove(&(end, *held));
            }
        }
    }

    /// Records that these fences are present at `now`, and drops all others.
    pub(crate) fn observe(&mut self, now: Instant, fences: impl Iterator<Item = u64>) {
        self.first_seen = fences
            .map(|index| (index, self.first_seen.get(&index).copied().unwrap_or(now)))
            .collect();
    }

    /// Whether the fence at `index`, with timestamp `fenced` from its proposer's clock, has waited for the
    /// period: either by the confirmed time, or by the time from its first sighting to `now`.
    pub(crate) fn has_waited(&self, index: u64, fenced: TimeMs, now: Now) -> bool {
        let by_clocks = Duration::from_millis(now.time.0.saturating_sub(fenced.0));
        let first_seen = self.first_seen.get(&index);
        let since_seen = first_seen.map_or(Duration::ZERO, |first_seen| {
            now.instant.saturating_duration_since(*first_seen)
        });
        by_clocks.max(since_seen) >= self.period
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 24 * 3_600 * 1_000;
    const PERIOD: Duration = Duration::from_mins(1);

    fn at(time: TimeMs, instant: Instant) -> Now {
        Now { time, instant }
    }

    #[test]
    fn a_fence_dated_tomorrow_waits_only_for_the_period() {
        let today = TimeMs(DAY_MS);
        let tomorrow = TimeMs(2 * DAY_MS);
        let start = Instant::now();
        let half = start + PERIOD / 2;
        let expired = start + PERIOD;
        let mut timers = FenceTimers::new(PERIOD);
        timers.observe(start, [7].into_iter());
        timers.observe(half, [7, 9].into_iter());
        assert!(!timers.has_waited(7, tomorrow, at(today, half)));
        timers.observe(expired, [7, 9].into_iter());
        assert!(timers.has_waited(7, tomorrow, at(today, expired)));
        assert!(
            !timers.has_waited(9, tomorrow, at(today, expired)),
            "it was first seen later"
        );
        timers.observe(expired, [9].into_iter());
        assert!(
            !timers.has_waited(7, tomorrow, at(today, expired)),
            "a fence that is absent is dropped"
        );
    }

    #[test]
    fn a_fence_that_waited_under_another_leader_does_not_wait_again() {
        let start = Instant::now();
        let mut timers = FenceTimers::new(PERIOD);
        timers.observe(start, [7].into_iter());
        let fenced = TimeMs(DAY_MS);
        let now = at(TimeMs(DAY_MS + 60_000), start);
        assert!(timers.has_waited(7, fenced, now));
        assert!(!timers.has_waited(7, TimeMs(fenced.0 + 1), now));
    }

    #[test]
    fn a_shortened_hold_is_read_again_and_expires_once() {
        let today = TimeMs(DAY_MS);
        let start = Instant::now();
        let held = (7, ErasureId([1; 16]));
        let mut timers = FenceTimers::new(PERIOD);
        timers.hold(held, today, 600, at(today, start));
        timers.note_shortened(0);
        assert_eq!(timers.last_hold(), Some(&held));
        timers.note_shortened(1);
        assert_eq!(timers.last_hold(), None);
        timers.hold(held, today, 60, at(today, start));
        let after = |seconds| start + Duration::from_secs(seconds);
        assert!(timers.expired_holds(after(59), 9).is_empty());
        assert_eq!(timers.expired_holds(after(60), 9), [held]);
        assert_eq!(timers.expired_holds(after(600), 9), [held]);
    }

    #[test]
    fn holds_expire_by_either_clock_in_order_of_expiry() {
        let today = TimeMs(DAY_MS);
        let tomorrow = TimeMs(2 * DAY_MS);
        let start = Instant::now();
        let long = (7, ErasureId([1; 16]));
        let short = (8, ErasureId([2; 16]));
        let late = (9, ErasureId([3; 16]));
        let mut timers = FenceTimers::new(PERIOD);
        // Fenced half a minute ago, now, and tomorrow according to a wrong clock.
        timers.hold(long, TimeMs(DAY_MS - 30_000), 120, at(today, start));
        timers.hold(short, today, 60, at(today, start));
        timers.hold(late, tomorrow, 60, at(today, start));
        assert_eq!(timers.last_hold(), Some(&late));
        let after = |seconds| start + Duration::from_secs(seconds);
        assert!(timers.expired_holds(after(59), 9).is_empty());
        assert_eq!(timers.expired_holds(after(60), 9), [short, late]);
        assert_eq!(timers.expired_holds(after(90), 9), [short, late, long]);
        assert_eq!(timers.expired_holds(after(90), 1), [short]);
        timers.remove_holds(&BTreeSet::from([short]));
        assert_eq!(timers.expired_holds(after(90), 9), [late, long]);
    }
}
