//! The contract of the Raft log that all groups of a node share.

use bytes::Bytes;
use eunoe_types::{Fault, GroupId};

use crate::LogStats;

/// One entry of a group's log: its index and its encoded content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogRecord {
    /// The entry's index in its group.
    pub index: u64,
    /// The whole entry, term and payload included, as the raft crate encoded it.
    pub data: Bytes,
}

/// A callback that runs once, on the writer's thread, when its write is durable or has failed. It must not
/// block.
pub type Completion = Box<dyn FnOnce(Result<(), std::io::Error>) + Send>;

/// Keeps appends from starting a sync until it is dropped.
pub type Deferral = Box<dyn Send>;

/// A summary of one group's log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupLog {
    /// The last saved vote, encoded.
    pub vote: Option<Bytes>,
    /// The last saved committed position, encoded. After a crash it may be older than the last one saved.
    pub committed: Option<Bytes>,
    /// Index and encoded log id of the last purged entry.
    pub purged: Option<(u64, Bytes)>,
    /// Index of the first stored entry.
    pub first: Option<u64>,
    /// Index of the last stored entry.
    pub last: Option<u64>,
    /// What the last [`LogEngine::clear`] stored.
    pub tombstone: Option<Bytes>,
}

/// A Raft log shared by all groups of a node.
///
/// One writer serialises the writes of all groups, collects the pending ones into a batch, and syncs once per
/// batch.
///
/// ### To ensure correctness
///
/// - Writes of one group take effect, become durable and complete in call order. A completion implies that
///   all earlier writes are durable too, including votes.
/// - When `append` returns, the records can be read.
/// - A completion reports success only after the bytes are on stable storage.
/// - After the first failed write every later write fails: the log is fail-stop and the node must shut down.
/// - A crash leaves, per group, a prefix of the calls that includes every completed call.
/// - There is never a gap between `first` and `last`.
/// - Damage that a crash cannot explain is a [`Fault`] when the log is opened or read, never a shorter log.
pub trait LogEngine: Send + Sync + 'static {
    /// Returns the current summary of `group`, including writes that are not yet durable.
    fn group(&self, group: GroupId) -> GroupLog;

    /// Appends consecutive records after `last` (or after `purged`, or anywhere in an empty log).
    fn append(&self, group: GroupId, records: Vec<LogRecord>, done: Completion);

    /// Lets the following appends share one sync, which starts when any deferral is dropped. Every other write, and
    /// a full queue, starts it earlier.
    fn defer_syncs(&self) -> Deferral;

    /// Drops the records after `index`; `None` drops all.
    fn truncate_after(&self, group: GroupId, index: Option<u64>, done: Completion);

    /// Drops the records up to and including `index`, and stores `log_id` as the last purged one. Purging
    /// beyond `last` (after a snapshot was installed) leaves an empty log that continues after `index`.
    fn purge(&self, group: GroupId, index: u64, log_id: Bytes, done: Completion);

    /// Drops all records and the purged and committed positions, and stores `tombstone`. The vote remains. The log
    /// can then start again at any index.
    fn clear(&self, group: GroupId, tombstone: Bytes, done: Completion);

    /// Saves the vote.
    fn save_vote(&self, group: GroupId, vote: Bytes, done: Completion);

    /// Saves the committed position with the next batch, without triggering a sync.
    fn save_committed(&self, group: GroupId, committed: Bytes);

    /// Reads records in `[from, to)`: at least one if any exists, then as many as fit in `bytes_max`.
    fn read(&self, group: GroupId, from: u64, to: u64, bytes_max: usize) -> Result<Vec<LogRecord>, Fault>;

    /// Returns the size of the unpurged records of `group`, which a snapshot and a log purge would free.
    fn live_bytes(&self, group: GroupId) -> u64;

    /// Returns the size of the whole log on disk.
    fn disk_bytes(&self) -> u64;

    /// Rotates the log files: all writes made after `done` is called go into new files. `done` is called once
    /// all earlier calls have taken effect.
    fn rotate(&self, done: Completion);

    /// Returns the numbers of the oldest and the newest log file. Both only increase; the number of a deleted
    /// file is never reused.
    fn files(&self) -> (u64, u64);

    /// Returns the group whose oldest record prevents the oldest log file from being freed, if there is more
    /// than one file.
    fn pinning_group(&self) -> Option<GroupId>;

    /// Returns the counters of the log's files. They are zero for a log without files.
    fn stats(&self) -> LogStats {
        LogStats::default()
    }
}
