//! A group's log as its callers see it, with all calls applied whether or not they are durable.
//!
//! It holds the records that are not yet written and, within its memory budget, the newest written records.

use std::collections::VecDeque;

use bytes::Bytes;

use super::durable_log::DurableLog;
use crate::span::Span;
use crate::{GroupLog, LogRecord};

/// A group's log including pending writes.
#[derive(Debug, Default)]
pub(crate) struct PendingLog {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<Bytes>,
    pub(crate) purged: Option<(u64, Bytes)>,
    tombstone: Option<Bytes>,
    pub(crate) span: Span,
    /// Total size of the records in `span`.
    pub(crate) live_bytes: u64,
    /// The last records of `span`, each with the number of the call that appended it.
    tail: VecDeque<(u64, Bytes)>,
    tail_bytes: usize,
}

impl PendingLog {
    /// Creates the callers' view of a group that was just recovered.
    pub(crate) fn recovered(durable: &DurableLog) -> Self {
        Self {
            vote: durable.vote.clone(),
            committed: durable.committed.clone(),
            purged: durable.purged.clone(),
            tombstone: durable.tombstone.clone(),
            span: durable.span,
            live_bytes: durable.data_bytes(),
            ..Self::default()
        }
    }

    pub(crate) fn summary(&self) -> GroupLog {
        GroupLog {
            vote: self.vote.clone(),
            committed: self.committed.clone(),
            purged: self.purged.clone(),
            first: self.span.first(),
            last: self.span.last(),
            tombstone: self.tombstone.clone(),
        }
    }

    /// Appends the records of call number `call`, all or none.
    pub(crate) fn append(&mut self, call: u64, records: &[LogRecord]) -> Result<(), &'static str> {
        let purged = self.purged.as_ref().map(|(index, _)| *index);
        let mut span = self.span;
        records
            .iter()
            .try_for_each(|record| span.append(record.index, purged))?;
        self.span = span;
        for record in records {
            self.tail_bytes += record.data.len();
            self.live_bytes += record.data.len() as u64;
            self.tail.push_back((call, record.data.clone()));
        }
        Ok(())
    }

    pub(crate) fn truncate_after(&mut self, keep: Option<u64>, durable: &DurableLog) {
        while let Some(last) = self
            .span
            .last()
            .filter(|last| keep.is_none_or(|keep| *last > keep))
        {
            self.forget_bytes(last, durable);
            self.tail.pop_back();
            self.span.truncate_after(last.checked_sub(1));
        }
    }

    pub(crate) fn purge(&mut self, index: u64, log_id: Bytes, durable: &DurableLog) {
        self.purged = Some((index, log_id));
        while let Some(first) = self.span.first().filter(|first| *first <= index) {
            self.forget_bytes(first, durable);
            if self.tail.len() as u64 == self.span.count() {
                self.tail.pop_front();
            }
            self.span.purge(first);
        }
    }

    pub(crate) fn clear(&mut self, tombstone: Bytes) {
        *self = Self {
            vote: self.vote.take(),
            tombstone: Some(tombstone),
            ..Self::default()
        };
    }

    fn forget_bytes(&mut self, index: u64, durable: &DurableLog) {
        let in_memory = self.cached(index).map(Bytes::len);
        if let Some(bytes) = in_memory {
            self.tail_bytes -= bytes;
        }
        let in_file = || durable.locate(index).map_or(0, |at| at.data_bytes as usize);
        self.live_bytes -= in_memory.unwrap_or_else(in_file) as u64;
    }

    /// Returns the record at `index` if it is in memory.
    pub(crate) fn cached(&self, index: u64) -> Option<&Bytes> {
        let from_end = self.span.last()?.checked_sub(index)?;
        let at = (self.tail.len() as u64).checked_sub(from_end + 1)?;
        self.tail.get(at as usize).map(|(_, data)| data)
    }

    /// Evicts the oldest records from memory until the rest fits in `bytes_max`. Only records appended by
    /// calls up to number `written_call` are evicted.
    pub(crate) fn evict(&mut self, written_call: u64, bytes_max: usize) {
        while self.tail_bytes > bytes_max {
            match self.tail.front() {
                Some((call, data)) if *call <= written_call => self.tail_bytes -= data.len(),
                _ => break,
            }
            self.tail.pop_front();
        }
    }
}
