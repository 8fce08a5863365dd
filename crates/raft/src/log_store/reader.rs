//! Log reads, bounded in bytes.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use eunoe_store::LogRecord;
use eunoe_types::Fault;
use futures::stream::{self, Stream};
use openraft::{OptionalSend, RaftLogReader};

use super::LogStore;
use crate::codec::{decode_entry, decode_stored_vote};
use crate::types::{Entry, TypeConfig, Vote};

/// Maximum bytes of entries per read, and thus per append request. A single entry may be larger.
const READ_BYTES_MAX: usize = 1024 * 1024;

/// A larger command is not kept in memory while it waits to be applied. openraft reads 1,024 entries ahead, which
/// could otherwise take 1 GiB for each group of a node that is catching up.
const READ_AHEAD_COMMAND_BYTES_MAX: usize = 16 * 1024;

impl LogStore {
    /// Clamps the range to the stored entries and returns it as `[from, to)`.
    fn stored_range(&self, range: &impl RangeBounds<u64>) -> (u64, u64) {
        let from = match range.start_bound() {
            Bound::Included(from) => *from,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(to) => *to,
            Bound::Unbounded => u64::MAX,
        };
        let log = self.engine.group(self.group);
        match (log.first, log.last) {
            (Some(first), Some(last)) => (from.max(first), to.min(last.saturating_add(1))),
            _ => (from, from),
        }
    }

    /// Reads entries of `[from, to)`: at least one, then as many as fit.
    fn read_some(&self, from: u64, to: u64) -> Result<Vec<Entry>, io::Error> {
        let records = self.engine.read(self.group, from, to, READ_BYTES_MAX)?;
        if records.is_empty() {
            return Err(Fault::broken(format!("the log is missing entry {from}")).into());
        }
        let mut entries = Vec::with_capacity(records.len());
        for (record, index) in records.iter().zip(from..) {
            entries.push(checked(record, index)?);
        }
        Ok(entries)
    }

    /// Returns what stands for `entry` until it is applied.
    fn queued(&self, entry: Entry) -> Entry {
        if entry.command_bytes() <= READ_AHEAD_COMMAND_BYTES_MAX {
            return entry;
        }
        let log = self.clone();
        let index = entry.log_id.index;
        entry.unloaded(Arc::new(move || {
            Ok(log.read_some(index, index + 1)?.swap_remove(0))
        }))
    }

    fn read_all(&self, mut from: u64, to: u64) -> Result<Vec<Entry>, io::Error> {
        let mut entries = Vec::new();
        while from < to {
            let some = self.read_some(from, to)?;
            from += some.len() as u64;
            entries.extend(some);
        }
        Ok(entries)
    }
}

fn checked(record: &LogRecord, index: u64) -> Result<Entry, Fault> {
    let entry = decode_entry(&record.data)?;
    if record.index != index || entry.log_id.index != index {
        return Err(Fault::broken(format!(
            "the log has a different entry at index {index}"
        )));
    }
    Ok(entry)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let (from, to) = self.stored_range(&range);
        self.read_all(from, to)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        let (from, to) = self.stored_range(&(start..end));
        if from >= to {
            Ok(Vec::new())
        } else {
            self.read_some(from, to)
        }
    }

    /// Returns entries for the state machine, which calls [`Entry::loaded`].
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (from, to) = self.stored_range(&range);
        let log = self.clone();
        // Keep only one read in memory at a time, however many entries are to be applied.
        stream::unfold((from, Vec::new().into_iter()), move |(mut from, mut entries)| {
            let log = log.clone();
            async move {
                if let Some(entry) = entries.next() {
                    return Some((Ok(log.queued(entry)), (from, entries)));
                }
                if from >= to {
                    return None;
                }
                match log.read_some(from, to) {
                    Ok(read) => {
                        from += read.len() as u64;
                        entries = read.into_iter();
                        entries
                            .next()
                            .map(|entry| (Ok(log.queued(entry)), (from, entries)))
                    }
                    Err(error) => Some((Err(error), (to, entries))),
                }
            }
        })
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        let Some(stored) = self.engine.group(self.group).vote else {
            return Ok(None);
        };
        let vote = decode_stored_vote(&stored).map_err(Fault::from)?;
        Ok(Some(Vote {
            committed: vote.committed && self.restores_lease,
            ..vote
        }))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use eunoe_store::MemLog;
    use eunoe_types::GroupId;
    use futures::TryStreamExt as _;
    use openraft::entry::RaftEntry as _;
    use openraft::storage::RaftLogStorageExt as _;

    use super::*;
    use crate::types::{Command, LogId};
    use crate::usage::usage_token;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_large_command_takes_no_memory_until_it_is_applied() {
        let sizes = [10, READ_AHEAD_COMMAND_BYTES_MAX + 1, READ_BYTES_MAX / 2];
        let entries = (0..).zip(sizes).map(|(index, size)| {
            let id = LogId::new(Vote::new(1, 1).leader_id, index);
            Entry::new_normal(id, Command(Bytes::from(vec![7; size])))
        });
        let mut log = LogStore::new(GroupId(1), Arc::new(MemLog::new()), usage_token().0);
        log.blocking_append(Vec::from_iter(entries)).await.unwrap();
        let queued: Vec<Entry> = log.entries_stream(..).await.try_collect().await.unwrap();
        assert_eq!(
            Vec::from_iter(queued.iter().map(Entry::command_bytes)),
            [10, 0, 0]
        );
        let loaded = queued
            .into_iter()
            .map(|entry| entry.loaded().unwrap().command_bytes());
        assert_eq!(Vec::from_iter(loaded), sizes);
    }
}
