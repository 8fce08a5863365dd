//! The range of stored indexes in a group's log. All engines and recovery share these rules for append,
//! truncate and purge, so that a log never has a gap.

/// An inclusive range of stored indexes, possibly empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Span {
    ends: Option<(u64, u64)>,
}

impl Span {
    /// Returns the span from `first` to `last`, which is empty if they are out of order.
    pub(crate) fn between(first: u64, last: u64) -> Self {
        Self {
            ends: (first <= last).then_some((first, last)),
        }
    }

    /// The first index.
    pub(crate) fn first(self) -> Option<u64> {
        self.ends.map(|(first, _)| first)
    }

    /// The last index.
    pub(crate) fn last(self) -> Option<u64> {
        self.ends.map(|(_, last)| last)
    }

    /// The number of indexes.
    pub(crate) fn count(self) -> u64 {
        self.ends.map_or(0, |(first, last)| last - first + 1)
    }

    /// Returns the intersection with `[from, to)`.
    pub(crate) fn clip(self, from: u64, to: u64) -> Self {
        match (self.ends, to.checked_sub(1)) {
            (Some((first, last)), Some(before)) => Self::between(first.max(from), last.min(before)),
            _ => Self::default(),
        }
    }

    /// Adds `index`. It must follow the last stored index or, if the span is empty, the last purged index, if
    /// any. It must not be `u64::MAX`, which has no successor.
    pub(crate) fn append(&mut self, index: u64, purged: Option<u64>) -> Result<(), &'static str> {
        let expected = self.last().or(purged).map(|before| before.checked_add(1));
        match expected {
            Some(next) if next != Some(index) => Err("a record does not follow the one before it"),
            _ if index == u64::MAX => Err("a record's index is out of range"),
            _ => {
                self.ends = Some((self.first().unwrap_or(index), index));
                Ok(())
            }
        }
    }

    /// Removes the indexes after `keep`, or all of them if it is `None`.
    pub(crate) fn truncate_after(&mut self, keep: Option<u64>) {
        self.ends = match (self.ends, keep) {
            (Some((first, last)), Some(keep)) => Self::between(first, last.min(keep)).ends,
            _ => None,
        };
    }

    /// Removes the indexes up to and including `index`.
    pub(crate) fn purge(&mut self, index: u64) {
        self.ends = match (self.ends, index.checked_add(1)) {
            (Some((first, last)), Some(next)) => Self::between(first.max(next), last).ends,
            _ => None,
        };
    }
}
