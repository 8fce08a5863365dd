//! Limits the events that a tenant's own credentials can cause, because each grows the control group.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_types::Role;
use tokio::time::Instant;

use super::event::{Credential, Recording};
use super::rate::Rate;

const PLATFORM_BURST: u32 = 100_000;
const OTHER_BURST: u32 = 10_000;
const PERIOD: Duration = Duration::from_secs(10);

/// How long the event of a read also stands for its repetitions.
const REPETITION: Duration = Duration::from_hours(1);
const READS_MAX: usize = 1_024;

/// Each kind of call has its own rate, so that a flood of visitors or completions hides no platform's export.
pub(super) struct Allowance {
    platforms: Rate,
    visitors: Rate,
    removals: Rate,
    reads: Rate,
    /// When each credential's read with the hash of its filters last had an event.
    last_reads: BTreeMap<(Credential, [u8; 32]), Instant>,
}

impl Allowance {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            platforms: Rate::new(PLATFORM_BURST, PERIOD, now),
            visitors: Rate::new(OTHER_BURST, PERIOD, now),
            removals: Rate::new(OTHER_BURST, PERIOD, now),
            reads: Rate::new(OTHER_BURST, PERIOD, now),
            last_reads: BTreeMap::new(),
        }
    }

    /// Takes one event, unless the call must only be counted.
    pub(super) fn allows(&mut self, recording: Recording, role: Role, now: Instant) -> bool {
        let rate = match recording {
            Recording::AfterNewRead => &mut self.reads,
            Recording::After | Recording::AfterRemoval if role == Role::Subject => &mut self.visitors,
            Recording::After | Recording::AfterRemoval => &mut self.removals,
            Recording::Before | Recording::BeforeIfPossible if role == Role::Platform => &mut self.platforms,
            Recording::Before | Recording::BeforeIfPossible => return true,
        };
        rate.allows(1, now)
    }

    /// Notes a read, and returns whether no recent event stands for it.
    pub(super) fn is_new_read(&mut self, reader: &Credential, filters: [u8; 32], now: Instant) -> bool {
        self.last_reads
            .retain(|_, last| now.duration_since(*last) < REPETITION);
        let read = (reader.clone(), filters);
        let is_new = !self.last_reads.contains_key(&read);
        if is_new && self.last_reads.len() < READS_MAX {
            self.last_reads.insert(read, now);
        }
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_one_kind_leaves_the_others_their_events() {
        let now = Instant::now();
        let mut allowance = Allowance::new(now);
        for (recording, role) in [
            (Recording::After, Role::Subject),
            (Recording::AfterRemoval, Role::Platform),
            (Recording::AfterNewRead, Role::Auditor),
        ] {
            let allowed = (0..20_000).filter(|_| allowance.allows(recording, role, now));
            assert_eq!(allowed.count(), 10_000);
        }
        assert!(allowance.allows(Recording::Before, Role::Platform, now));
    }

    #[test]
    fn a_repeated_read_has_one_event_an_hour() {
        let start = Instant::now();
        let mut allowance = Allowance::new(start);
        let reader = Credential::default();
        let minutes = (0..150).filter(|minute| {
            allowance.is_new_read(&reader, [1; 32], start + Duration::from_secs(minute * 60))
        });
        assert_eq!(Vec::from_iter(minutes), [0, 60, 120]);
        assert!(allowance.is_new_read(&reader, [2; 32], start + Duration::from_mins(150)));
    }
}
