//! The round trip of one link, from its latest probes.

use std::collections::VecDeque;
use std::time::Duration;

/// How many probes count.
const PROBES: usize = 12;
/// A probe that is this much slower than the fastest is late. TCP waits at least as long before it retransmits.
const LATE: Duration = Duration::from_millis(200);
/// What a probe without a response counts as: its timeout.
const LOST: Duration = Duration::from_secs(2);
/// This many failures in a row are an outage, which says nothing about the link once it is back.
const OUTAGE: usize = 4;

/// The latest probes of a link.
#[derive(Default)]
pub(super) struct RoundTrips {
    probes: VecDeque<Duration>,
    failures_in_a_row: usize,
}

impl RoundTrips {
    /// Records how long a probe took, or that it failed.
    pub(super) fn record(&mut self, took: Option<Duration>) {
        self.failures_in_a_row = match took {
            Some(_) => 0,
            None => self.failures_in_a_row.saturating_add(1),
        };
        if self.failures_in_a_row >= OUTAGE {
            return self.probes.clear();
        }
        if self.probes.len() == PROBES {
            self.probes.pop_front();
        }
        self.probes.push_back(took.unwrap_or(LOST));
    }

    /// Returns the fastest probe, because a busy node adds milliseconds to the others. If a third are late or lost, the
    /// link loses packets or has become slow, and this returns the fastest of that third.
    pub(super) fn typical(&self) -> Option<Duration> {
        let mut sorted = Vec::from_iter(self.probes.iter().copied());
        sorted.sort_unstable();
        let fastest = *sorted.first()?;
        let slow = sorted.iter().rev().nth(PROBES / 3 - 1).copied();
        slow.filter(|slow| *slow >= fastest + LATE).or(Some(fastest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The round trip after these probes, in milliseconds. 0 is a failure.
    fn typical(probes: &[u64]) -> Option<u128> {
        let mut round_trips = RoundTrips::default();
        for ms in probes {
            round_trips.record((*ms > 0).then(|| Duration::from_millis(*ms)));
        }
        round_trips.typical().map(|it| it.as_millis())
    }

    #[test]
    fn a_busy_node_and_a_few_lost_probes_do_not_make_a_link_slow() {
        assert_eq!(typical(&[900, 20, 150, 150, 150, 150, 0, 0, 30]), Some(20));
    }

    #[test]
    fn a_link_is_slow_once_a_third_of_its_probes_are_late_or_lost() {
        assert_eq!(typical(&[20, 20, 600, 600, 600]), Some(20));
        assert_eq!(typical(&[20, 20, 600, 610, 620, 630]), Some(600));
        assert_eq!(typical(&[0, 20, 0, 20, 0, 20, 0, 20]), Some(2_000));
    }

    #[test]
    fn old_probes_and_those_before_an_outage_are_forgotten() {
        assert_eq!(typical(&[[5].as_slice(), &[50; PROBES]].concat()), Some(50));
        assert_eq!(typical(&[5, 0, 0, 0, 0, 0]), None);
        assert_eq!(typical(&[5, 0, 0, 0, 0, 0, 50]), Some(50));
    }
}
