//! Counts the calls that anyone can repeat without limit, so that a flood makes events rarer and not more numerous.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_proto::record::AuditEvent;
use eunoe_types::TimeMs;
use tokio::time::Instant;

use super::action;
use super::event::{Credential, Event};
use super::rate::Rate;

/// The kinds of call that are counted in full. As many again are counted by credential, and the rest together.
const KINDS: usize = 256;
/// The events that may be made without a pause.
const BURST: u32 = 1_024;
/// The average time between events after that.
const PERIOD: Duration = Duration::from_secs(30);

/// The counts since the last events were made.
pub(super) struct Counters {
    counts: BTreeMap<Event, (TimeMs, TimeMs, u64)>,
    rate: Rate,
}

impl Counters {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            counts: BTreeMap::new(),
            rate: Rate::new(BURST, PERIOD, now),
        }
    }

    /// Counts a call, and returns whether it is the first since the last events.
    pub(super) fn add(&mut self, mut event: Event, now: TimeMs) -> bool {
        let kinds = self.counts.len();
        for (limit, credential) in [
            (KINDS, event.credential.clone()),
            (2 * KINDS, Credential::default()),
        ] {
            if kinds >= limit && !self.counts.contains_key(&event) {
                let ending = (event.ending.0, "");
                event = Event {
                    action: action::VARIOUS,
                    ending,
                    credential,
                    ..Event::default()
                };
            }
        }
        let (_, last, count) = self.counts.entry(event).or_insert((now, now, 0));
        *last = now;
        *count += 1;
        kinds == 0
    }

    /// Turns all counts into events, unless that would exceed the rate.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<AuditEvent> {
        match self.rate.allows(self.counts.len(), now) {
            true => self.take(),
            false => Vec::new(),
        }
    }

    /// Turns all counts into events.
    pub(super) fn take(&mut self) -> Vec<AuditEvent> {
        let counts = std::mem::take(&mut self.counts).into_iter();
        counts
            .map(|(event, (first, last, count))| event.stored(first, last, count))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::ObjectId;
    use super::*;

    fn refusal(key: u32, object: u64) -> Event {
        let key = Some(key.to_be_bytes().repeat(8).try_into().unwrap());
        Event {
            action: "ReleaseHold",
            credential: Credential {
                key,
                ..Credential::default()
            },
            object: Some(("node", ObjectId::Number(object))),
            ..Event::default()
        }
    }

    #[test]
    fn a_day_of_flooding_makes_few_events_that_count_every_call() {
        let start = Instant::now();
        let mut counters = Counters::new(start);
        let mut events = Vec::new();
        for tick in 0..8_640 {
            for number in tick * 20..(tick + 1) * 20 {
                counters.add(refusal(number, 0), TimeMs(1));
            }
            events.extend(counters.take_due(start + Duration::from_secs(10) * tick));
            assert!(counters.counts.len() <= 2 * KINDS + 1);
        }
        assert!(
            (2_880..=2_880 + 1_024).contains(&events.len()),
            "{}",
            events.len()
        );
        events.extend(counters.take());
        assert_eq!(events.iter().map(|it| it.count).sum::<u64>(), 8_640 * 20);
    }

    #[test]
    fn the_flood_of_one_credential_hides_no_other() {
        let mut counters = Counters::new(Instant::now());
        for object in 0..10_000 {
            counters.add(refusal(1, object), TimeMs(1));
        }
        counters.add(refusal(2, 0), TimeMs(1));
        let events = counters.take();
        assert_eq!(events.len(), KINDS + 2);
        assert_eq!(events.iter().filter(|it| it.key[3] == 2).count(), 1);
    }
}
