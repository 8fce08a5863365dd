//! Tracks how long each group has been without a quorum.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use eunoe_types::GroupId;
use tokio::time::Instant;

/// When each group last had a known quorum.
#[derive(Default)]
pub struct Quorums(Mutex<BTreeMap<GroupId, Instant>>);

impl Quorums {
    /// Records how long ago each group had a quorum, as this node currently knows it. `None` means that it
    /// knows of no quorum.
    pub fn observe(&self, now: Instant, groups: impl Iterator<Item = (GroupId, Option<Duration>)>) {
        let mut last_quorum = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let earlier = std::mem::take(&mut *last_quorum);
        for (group, elapsed) in groups {
            // A group that never had a quorum counts from its first observation.
            let before = earlier.get(&group).copied().unwrap_or(now);
            let confirmed = elapsed.and_then(|elapsed| now.checked_sub(elapsed));
            last_quorum.insert(group, confirmed.map_or(before, |confirmed| confirmed.max(before)));
        }
    }

    /// Returns how long each group has been without a quorum.
    pub fn time_without_quorum(&self, now: Instant) -> Vec<(GroupId, Duration)> {
        let last_quorum = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let since = |confirmed: &Instant| now.saturating_duration_since(*confirmed);
        last_quorum
            .iter()
            .map(|(group, confirmed)| (*group, since(confirmed)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_without_quorum_counts_from_the_last_known_quorum() {
        let quorums = Quorums::default();
        let started = Instant::now();
        let at = |seconds| started + Duration::from_secs(seconds);
        let one = GroupId(1);
        let two = GroupId(2);
        let time_without_quorum = |seconds| {
            let time_without_quorum = quorums.time_without_quorum(at(seconds)).into_iter();
            time_without_quorum
                .map(|(group, elapsed)| (group.0, elapsed.as_secs()))
                .collect::<Vec<_>>()
        };
        quorums.observe(at(10), [(one, Some(Duration::ZERO)), (two, None)].into_iter());
        assert_eq!(time_without_quorum(10), [(1, 0), (2, 0)]);
        quorums.observe(
            at(15),
            [(one, Some(Duration::from_secs(3))), (two, None)].into_iter(),
        );
        assert_eq!(time_without_quorum(15), [(1, 3), (2, 5)]);
        // The node lost leadership and knows no other leader, so the earlier observation counts.
        quorums.observe(at(20), [(one, None), (two, Some(Duration::ZERO))].into_iter());
        assert_eq!(time_without_quorum(21), [(1, 9), (2, 1)]);
    }
}
