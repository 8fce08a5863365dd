//! Decides which notification the relay sends, and when. It does no I/O and reads no clock.
//!
//! A round offers the outbox's notifications in order. A notification that fails or is skipped holds back the
//! later ones of the same person for the rest of the round, but not those of other people.

use std::collections::{HashMap, HashSet};
use std::iter;
use std::time::{Duration, Instant};

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};
use eunoe_client::accountability_types::Notification;

const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_mins(5);
const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// Further failed notifications are retried in every round, slowed only by the pause.
const BACKOFFS_MAX: usize = 10_000;
/// A round that has this many ids and handles to remember ends early.
const ROUND_ENTRIES_MAX: usize = 100_000;

/// The state of the deliveries.
pub(crate) struct Schedule {
    backoffs: HashMap<String, Backoff>,
    /// The pauses after consecutive failures, whichever notifications they concern.
    pauses: ExponentialBackoff,
    paused_until: Option<Instant>,
    round: Round,
}

struct Backoff {
    delays: ExponentialBackoff,
    due: Instant,
    /// Whether this round found the notification in the outbox.
    is_present: bool,
}

#[derive(Default)]
struct Round {
    attempted: HashSet<String>,
    held_handles: HashSet<String>,
    /// When the first backoff ends that is all that delays its notification.
    next_due: Option<Instant>,
    has_found: bool,
    has_delivered: bool,
}

impl Round {
    fn hold(&mut self, notification: &Notification, due: Option<Instant>) {
        self.held_handles.extend(handles(notification).cloned());
        self.next_due = self.next_due.into_iter().chain(due).min();
    }
}

/// Returns delays that double from `min` to `max`, without end.
pub(crate) fn delays(min: Duration, max: Duration) -> ExponentialBackoff {
    let builder = ExponentialBuilder::new().without_max_times();
    builder.with_min_delay(min).with_max_delay(max).build()
}

fn handles(notification: &Notification) -> impl Iterator<Item = &String> {
    let all = iter::once(&notification.handle).chain(&notification.linked_handles);
    all.filter(|handle| !handle.is_empty())
}

impl Schedule {
    pub(crate) fn new() -> Self {
        Self {
            backoffs: HashMap::new(),
            pauses: delays(PAUSE_MIN, PAUSE_MAX),
            paused_until: None,
            round: Round::default(),
        }
    }

    /// Returns whether to send the next notification of the round. A notification may be offered again.
    pub(crate) fn admit(&mut self, notification: &Notification, now: Instant) -> bool {
        self.round.has_found = true;
        let due = self.backoffs.get_mut(&notification.id).map(|backoff| {
            backoff.is_present = true;
            backoff.due
        });
        if self.round.attempted.contains(&notification.id) {
            return false;
        }
        if handles(notification).any(|handle| self.round.held_handles.contains(handle)) {
            self.round.hold(notification, None);
            return false;
        }
        if due.is_some_and(|due| due > now) {
            self.round.hold(notification, due);
            return false;
        }
        true
    }

    /// Returns how long to wait before the next request.
    pub(crate) fn pause(&self, now: Instant) -> Duration {
        self.paused_until.unwrap_or(now).saturating_duration_since(now)
    }

    /// Records that the endpoint accepted a notification.
    pub(crate) fn delivered(&mut self, notification: &Notification) {
        self.round.attempted.insert(notification.id.clone());
        self.round.has_delivered = true;
        self.backoffs.remove(&notification.id);
        self.pauses = delays(PAUSE_MIN, PAUSE_MAX);
        self.paused_until = None;
    }

    /// Records a failed attempt. `retry_after` is the delay that the endpoint asked for, which pauses all requests.
    pub(crate) fn failed(
        &mut self,
        notification: &Notification,
        retry_after: Option<Duration>,
        now: Instant,
    ) {
        let earlier = self.backoffs.remove(&notification.id);
        let mut own = earlier.map_or_else(|| delays(BACKOFF_MIN, BACKOFF_MAX), |backoff| backoff.delays);
        let delay = own.next().unwrap_or(BACKOFF_MAX);
        let asked = retry_after.unwrap_or_default().min(BACKOFF_MAX);
        let due = now + asked.max(delay);
        if self.backoffs.len() < BACKOFFS_MAX {
            let backoff = Backoff {
                delays: own,
                due,
                is_present: true,
            };
            self.backoffs.insert(notification.id.clone(), backoff);
        }
        self.round.attempted.insert(notification.id.clone());
        self.round.hold(notification, Some(due));
        self.paused_until = Some(now + asked.max(self.pauses.next().unwrap_or(PAUSE_MAX)));
    }

    /// Returns whether the round must end before the outbox does, to bound its memory.
    pub(crate) fn is_round_full(&self) -> bool {
        self.round.attempted.len() + self.round.held_handles.len() >= ROUND_ENTRIES_MAX
    }

    /// Ends the round. Returns how long to wait before the next one, at most `interval`, or `None` if the
    /// round found nothing.
    pub(crate) fn end_round(&mut self, interval: Duration, now: Instant) -> Option<Duration> {
        // A notification also leaves the outbox when it is waived, superseded or acknowledged elsewhere.
        let is_partial = self.is_round_full();
        self.backoffs
            .retain(|_, backoff| std::mem::take(&mut backoff.is_present) || is_partial);
        let round = std::mem::take(&mut self.round);
        let wait = match round.next_due {
            _ if round.has_delivered => Duration::ZERO,
            Some(due) => due.saturating_duration_since(now).min(interval),
            None => interval,
        };
        round.has_found.then_some(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_hours(24);

    fn item(id: &str, handle: &str, linked: &[&str]) -> Notification {
        Notification {
            id: id.to_owned(),
            handle: handle.to_owned(),
            linked_handles: linked.iter().map(|handle| (*handle).to_owned()).collect(),
            ..Default::default()
        }
    }

    /// Offers the items, fails those whose id starts with `bad`, and returns the ids that were sent.
    fn offer(schedule: &mut Schedule, items: &[Notification], now: Instant) -> String {
        let mut sent = Vec::new();
        for item in items {
            if !schedule.admit(item, now) {
                continue;
            }
            sent.push(item.id.as_str());
            match item.id.starts_with("bad") {
                true => schedule.failed(item, None, now),
                false => schedule.delivered(item),
            }
        }
        sent.join(" ")
    }

    #[test]
    fn a_failure_holds_back_only_the_same_person() {
        let mut schedule = Schedule::new();
        let now = Instant::now();
        let items = [
            item("bad", "anna", &[]),
            item("link", "visitor", &["anna"]),
            item("visit", "visitor", &[]),
            item("bad-conversation", "", &[]),
            item("other", "ben", &[]),
            item("conversation", "", &[]),
        ];
        assert_eq!(
            offer(&mut schedule, &items, now),
            "bad bad-conversation other conversation"
        );
        assert_eq!(
            offer(&mut schedule, &items, now + DAY),
            "",
            "the same page, pulled again"
        );
        assert_eq!(schedule.end_round(DAY, now), Some(Duration::ZERO));
        assert_eq!(offer(&mut schedule, &items[..4], now), "", "during the backoff");
        assert_eq!(schedule.end_round(DAY, now), Some(BACKOFF_MIN));
        assert_eq!(offer(&mut schedule, &items[1..3], now), "link visit");
    }

    #[test]
    fn the_backoff_and_the_pause_grow_to_their_limits() {
        let mut schedule = Schedule::new();
        let mut now = Instant::now();
        let items = [item("bad", "anna", &[])];
        let mut waits = Vec::new();
        for _ in 0..13 {
            now += waits.last().copied().unwrap_or(Duration::ZERO);
            assert_eq!(offer(&mut schedule, &items, now), "bad");
            waits.push(schedule.end_round(DAY, now).unwrap());
        }
        assert!(waits.is_sorted() && waits[1] > waits[0]);
        assert_eq!((waits[0], waits[12]), (BACKOFF_MIN, BACKOFF_MAX));
        assert_eq!(schedule.pause(now), PAUSE_MAX);
        schedule.delivered(&item("other", "ben", &[]));
        assert_eq!(schedule.pause(now), Duration::ZERO);
    }

    #[test]
    fn retry_after_pauses_all_requests_within_the_limits() {
        let minute = Duration::from_mins(1);
        for (asked, expected) in [
            (Duration::ZERO, BACKOFF_MIN),
            (minute, minute),
            (Duration::MAX, BACKOFF_MAX),
        ] {
            let mut schedule = Schedule::new();
            let now = Instant::now();
            let item = item("bad", "anna", &[]);
            assert!(schedule.admit(&item, now));
            schedule.failed(&item, Some(asked), now);
            assert_eq!(
                schedule.pause(now),
                if asked.is_zero() { PAUSE_MIN } else { expected }
            );
            assert_eq!(schedule.end_round(DAY, now), Some(expected));
        }
    }

    #[test]
    fn a_notification_that_is_due_but_held_back_causes_no_busy_loop() {
        let mut schedule = Schedule::new();
        let now = Instant::now();
        let items = [item("bad-erasure", "anna", &[]), item("bad-update", "anna", &[])];
        assert_eq!(offer(&mut schedule, &items[1..], now), "bad-update");
        schedule.end_round(DAY, now);
        assert_eq!(offer(&mut schedule, &items, now + DAY), "bad-erasure");
        assert_eq!(schedule.end_round(DAY, now + DAY), Some(BACKOFF_MIN));
    }

    #[test]
    fn backoffs_are_bounded_and_end_with_their_notifications() {
        let mut schedule = Schedule::new();
        let now = Instant::now();
        let items = Vec::from_iter((0..=BACKOFFS_MAX).map(|number| item(&format!("bad{number}"), "", &[])));
        offer(&mut schedule, &items, now);
        schedule.end_round(DAY, now);
        assert_eq!(schedule.backoffs.len(), BACKOFFS_MAX);
        assert_eq!(schedule.end_round(DAY, now), None);
        assert!(schedule.backoffs.is_empty());
    }
}
