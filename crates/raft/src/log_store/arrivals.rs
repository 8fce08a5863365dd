//! When the committed entries reached this node's log. A live message needs a barrier that started after that. Later
//! entries must not count, or on a slow link each delivery would wait for the barrier of the newest one.

use std::collections::VecDeque;

use crate::Moment;

/// Beyond this many uncommitted writes, the oldest count as having arrived with the next.
const WRITES_MAX: usize = 1_024;

#[derive(Default)]
pub(super) struct Arrivals {
    /// The last index of each write that is not wholly committed, and its moment. Both ascend.
    writes: VecDeque<(u64, Moment)>,
    committed: Moment,
}

impl Arrivals {
    /// Records a write of these entries, which replace all from `first` on.
    pub(super) fn appended(&mut self, first: u64, last: u64) {
        while self.writes.pop_back_if(|(index, _)| *index >= first).is_some() {}
        if self.writes.len() == WRITES_MAX {
            self.writes.pop_front();
        }
        self.writes.push_back((last, Moment::now()));
    }

    pub(super) fn commit(&mut self, index: u64) {
        while self.writes.pop_front_if(|(last, _)| *last < index).is_some() {}
        // An entry from before the start of the process has no write.
        self.committed = self
            .writes
            .front()
            .map_or_else(Moment::now, |(_, moment)| *moment);
    }

    /// A moment after the arrival of every committed entry.
    pub(super) fn of_committed(&self) -> Moment {
        self.committed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_committed_entries_count() {
        let mut arrivals = Arrivals::default();
        let before = Moment::now();
        arrivals.appended(1, 2);
        let between = Moment::now();
        arrivals.appended(3, 3);
        arrivals.commit(2);
        assert!((before..between).contains(&arrivals.of_committed()));
        arrivals.commit(3);
        assert!(arrivals.of_committed() > between);
    }

    #[test]
    fn an_entry_that_replaces_another_has_its_own_arrival() {
        let mut arrivals = Arrivals::default();
        arrivals.appended(1, 5);
        let between = Moment::now();
        arrivals.appended(3, 3);
        arrivals.commit(3);
        assert!(arrivals.of_committed() > between);
    }
}
