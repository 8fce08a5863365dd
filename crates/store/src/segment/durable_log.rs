//! A group's log as stored in the segment files: the result of applying its frames in order.
//!
//! Recovery builds it from the files, and the writer updates it after each durable batch. Checkpoints and
//! decisions about which segments to remove are based on this view, never on pending calls.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use eunoe_types::GroupId;

use super::frame::{BatchEncoder, Damage, Frame, Kind, Location};
use crate::span::Span;

/// The durable part of a group's log.
#[derive(Debug, Default)]
pub(crate) struct DurableLog {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<Bytes>,
    pub(crate) purged: Option<(u64, Bytes)>,
    pub(crate) tombstone: Option<Bytes>,
    pub(crate) span: Span,
    /// Locations of the last records of `span`: those read or written since the oldest checkpoint.
    locations: VecDeque<Location>,
    /// New locations of earlier records that were relocated. Other earlier records have no location until
    /// recovery reads either the purge that freed their segment or the segment they were relocated to. They
    /// get no placeholder, because a checkpoint can claim any number of records and must not determine memory
    /// use.
    relocated: BTreeMap<u64, Location>,
    /// Number of live records in each segment.
    in_segments: BTreeMap<u64, u64>,
}

/// A group's state in a checkpoint.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    vote: Option<Bytes>,
    committed: Option<Bytes>,
    purged: Option<(u64, Bytes)>,
    tombstone: Option<Bytes>,
    span: Span,
}

impl DurableLog {
    /// Applies a frame that was read or written at `at`.
    pub(crate) fn apply(&mut self, frame: &Frame<'_>, at: Location) -> Result<(), Damage> {
        let data = || Bytes::copy_from_slice(frame.data);
        match frame.kind {
            Kind::Entry => self.append(frame.index, at)?,
            Kind::Relocated => self.relocate(frame.index, at)?,
            Kind::Vote => self.vote = Some(data()),
            Kind::Committed => self.committed = Some(data()),
            Kind::Truncate => self.truncate_after((frame.data != [0]).then_some(frame.index)),
            Kind::Purge => self.purge(frame.index, data()),
            Kind::Clear => self.clear(data()),
            Kind::Held => return Err(Damage("a checkpoint frame appears outside a checkpoint")),
        }
        Ok(())
    }

    pub(crate) fn append(&mut self, index: u64, at: Location) -> Result<(), Damage> {
        let purged = self.purged.as_ref().map(|(index, _)| *index);
        self.span.append(index, purged).map_err(Damage)?;
        self.locations.push_back(at);
        *self.in_segments.entry(at.segment).or_default() += 1;
        Ok(())
    }

    /// Records that a live record is now stored at `at`.
    pub(crate) fn relocate(&mut self, index: u64, at: Location) -> Result<(), Damage> {
        let live = self.offset(index).filter(|offset| *offset < self.span.count());
        let offset = live.ok_or(Damage("a relocated record is not in the log"))?;
        let slot = self.slot(offset);
        let before = match slot.and_then(|slot| self.locations.get_mut(slot)) {
            Some(slot) => Some(std::mem::replace(slot, at)),
            None => self.relocated.insert(index, at),
        };
        *self.in_segments.entry(at.segment).or_default() += 1;
        self.forget(before);
        Ok(())
    }

    pub(crate) fn truncate_after(&mut self, keep: Option<u64>) {
        let before = self.before_locations();
        self.span.truncate_after(keep);
        // Truncation removes from the end. Relocated records precede `locations` and may remain.
        while before + self.locations.len() as u64 > self.span.count()
            && let Some(dropped) = self.locations.pop_back()
        {
            self.forget(Some(dropped));
        }
        self.forget_relocated();
    }

    pub(crate) fn purge(&mut self, index: u64, log_id: Bytes) {
        self.purged = Some((index, log_id));
        self.span.purge(index);
        while self.locations.len() as u64 > self.span.count() {
            let dropped = self.locations.pop_front();
            self.forget(dropped);
        }
        self.forget_relocated();
    }

    pub(crate) fn clear(&mut self, tombstone: Bytes) {
        *self = Self {
            vote: self.vote.take(),
            tombstone: Some(tombstone),
            ..Self::default()
        };
    }

    /// Drops the relocated records that are outside `span`.
    fn forget_relocated(&mut self) {
        let span = self.span;
        while let Some(first) = self.relocated.first_entry()
            && span.first().is_none_or(|live| *first.key() < live)
        {
            let dropped = first.remove();
            self.forget(Some(dropped));
        }
        while let Some(last) = self.relocated.last_entry()
            && span.last().is_none_or(|live| *last.key() > live)
        {
            let dropped = last.remove();
            self.forget(Some(dropped));
        }
    }

    fn forget(&mut self, dropped: Option<Location>) {
        let Some(Location { segment, .. }) = dropped else {
            return;
        };
        if let Some(records) = self.in_segments.get_mut(&segment) {
            *records -= 1;
            if *records == 0 {
                self.in_segments.remove(&segment);
            }
        }
    }

    /// Whether every live record is in an existing segment.
    pub(crate) fn is_complete(&self) -> bool {
        self.relocated.len() as u64 == self.before_locations()
    }

    /// Returns the number of live records that precede those in `locations`.
    fn before_locations(&self) -> u64 {
        self.span.count() - self.locations.len() as u64
    }

    fn offset(&self, index: u64) -> Option<u64> {
        index.checked_sub(self.span.first()?)
    }

    /// Returns the index into `locations` of the live record at `offset`, or `None` if it precedes them.
    fn slot(&self, offset: u64) -> Option<usize> {
        offset.checked_sub(self.before_locations())?.try_into().ok()
    }

    /// Returns the location of the record at `index`.
    pub(crate) fn locate(&self, index: u64) -> Option<Location> {
        match self.slot(self.offset(index)?) {
            Some(slot) => self.locations.get(slot).copied(),
            None => self.relocated.get(&index).copied(),
        }
    }

    /// Returns the index and location of each record in `segment`.
    pub(crate) fn records_in(&self, segment: u64) -> impl Iterator<Item = (u64, Location)> {
        let indexes = self.span.first().unwrap_or_default() + self.before_locations()..;
        let relocated = self.relocated.iter().map(|(index, at)| (*index, *at));
        relocated
            .chain(indexes.zip(self.locations.iter().copied()))
            .filter(move |(_, at)| at.segment == segment)
    }

    /// Returns the total size of the records.
    pub(crate) fn data_bytes(&self) -> u64 {
        let all_locations = self.relocated.values().chain(&self.locations);
        all_locations.map(|at| u64::from(at.data_bytes)).sum()
    }

    /// Returns the oldest segment that this group needs.
    pub(crate) fn oldest_segment(&self) -> Option<u64> {
        self.in_segments.keys().next().copied()
    }

    /// Writes this group's checkpoint frames.
    pub(crate) fn write_checkpoint(&self, group: GroupId, out: &mut BatchEncoder<'_>) {
        if let Some(tombstone) = &self.tombstone {
            out.push(Kind::Clear, group, 0, tombstone);
        }
        if let Some(vote) = &self.vote {
            out.push(Kind::Vote, group, 0, vote);
        }
        if let Some(committed) = &self.committed {
            out.push(Kind::Committed, group, 0, committed);
        }
        if let Some((index, log_id)) = &self.purged {
            out.push(Kind::Purge, group, *index, log_id);
        }
        if let (Some(first), Some(last)) = (self.span.first(), self.span.last()) {
            out.push(Kind::Held, group, last, &first.to_le_bytes());
        }
    }

    /// Returns the contents of a checkpoint written now.
    pub(crate) fn checkpoint(&self) -> Checkpoint {
        let Self {
            vote,
            committed,
            purged,
            tombstone,
            span,
            ..
        } = self;
        Checkpoint {
            vote: vote.clone(),
            committed: committed.clone(),
            purged: purged.clone(),
            tombstone: tombstone.clone(),
            span: *span,
        }
    }
}

impl Checkpoint {
    /// Applies a checkpoint frame.
    pub(crate) fn apply(&mut self, frame: &Frame<'_>) -> Result<(), Damage> {
        let data = Bytes::copy_from_slice(frame.data);
        match frame.kind {
            Kind::Vote => self.vote = Some(data),
            Kind::Committed => self.committed = Some(data),
            Kind::Purge => self.purged = Some((frame.index, data)),
            Kind::Clear => self.tombstone = Some(data),
            Kind::Held => {
                let first = frame.data.try_into().map(u64::from_le_bytes);
                let first = first.map_err(|_| Damage("a checkpoint is malformed"))?;
                if frame.index == u64::MAX {
                    return Err(Damage("a checkpoint is malformed"));
                }
                self.span = Span::between(first, frame.index);
            }
            Kind::Entry | Kind::Truncate | Kind::Relocated => {
                return Err(Damage("a checkpoint contains a frame of another kind"));
            }
        }
        Ok(())
    }

    /// Converts the oldest checkpoint into the group's initial state. Its records have yet to be located or
    /// purged.
    pub(crate) fn into_durable(self) -> DurableLog {
        let Self {
            vote,
            committed,
            purged,
            tombstone,
            span,
        } = self;
        DurableLog {
            vote,
            committed,
            purged,
            tombstone,
            span,
            ..DurableLog::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(segment: u64, offset: u32) -> Location {
        Location {
            segment,
            offset,
            data_bytes: 1,
        }
    }

    /// Builds a log whose oldest checkpoint lists records 1 to 3. They were relocated to the next segment,
    /// then records 4 to 6 were appended.
    fn recovered() -> DurableLog {
        let checkpoint = Checkpoint {
            span: Span::between(1, 3),
            ..Checkpoint::default()
        };
        let mut durable = checkpoint.into_durable();
        for index in 1..=3 {
            durable
                .relocate(index, at(2, index as u32))
                .expect("the record is in the log");
        }
        for index in 4..=6 {
            durable
                .append(index, at(3, index as u32))
                .expect("the index is consecutive");
        }
        durable
    }

    #[test]
    fn truncation_after_relocated_records_keeps_locations() {
        for (keep, append) in [(5, 6), (4, 5), (3, 4), (2, 3)] {
            let mut durable = recovered();
            durable.truncate_after(Some(keep));
            durable
                .append(append, at(4, append as u32))
                .expect("the index is consecutive");
            assert!(durable.is_complete());
            for index in 1..=append {
                let segment = match index {
                    index if index == append => 4,
                    1..=3 => 2,
                    _ => 3,
                };
                let expected = at(segment, index as u32);
                assert_eq!(durable.locate(index), Some(expected), "{index} of {keep}");
            }
            assert_eq!(durable.locate(append + 1), None);
            let in_segments = |segment| durable.records_in(segment).count() as u64;
            let counted: Vec<_> = durable
                .in_segments
                .iter()
                .map(|(at, count)| (*at, *count))
                .collect();
            assert!(
                counted
                    .iter()
                    .all(|(segment, count)| in_segments(*segment) == *count),
                "{counted:?}"
            );
        }
    }

    #[test]
    fn relocated_records_are_purged_before_the_others() {
        let mut durable = recovered();
        durable.purge(2, Bytes::new());
        assert_eq!((durable.locate(2), durable.locate(3)), (None, Some(at(2, 3))));
        durable.purge(4, Bytes::new());
        assert_eq!((durable.locate(4), durable.locate(5)), (None, Some(at(3, 5))));
        assert_eq!(durable.oldest_segment(), Some(3));
        durable.truncate_after(None);
        assert_eq!(durable.oldest_segment(), None);
    }
}
