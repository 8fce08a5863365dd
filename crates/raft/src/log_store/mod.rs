//! openraft's log storage, implemented on the node's shared [`LogEngine`].
//!
//! Any engine failure is returned as an `io::Error`, which openraft treats as fatal for the group. The engine
//! is fail-stop, so the node must shut down and report the cause.

mod arrivals;
mod meter;
mod pins;
mod reader;

use std::io;
use std::sync::Arc;

use eunoe_store::{Completion, LogEngine, LogRecord};
use eunoe_types::{Fault, GroupId};
use openraft::OptionalSend;
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use tokio::sync::oneshot;

pub(crate) use meter::{LogMeter, sync_time};
pub(crate) use pins::LogPins;

use crate::codec::{decode_entry, decode_log_id, encode_entry, encode_log_id, encode_stored_vote};
use crate::types::{Entry, LogId, TypeConfig, Vote};
use crate::usage::UsageToken;

/// The log of one group.
#[derive(Clone)]
pub(crate) struct LogStore {
    group: GroupId,
    engine: Arc<dyn LogEngine>,
    meter: Arc<LogMeter>,
    /// Whether a vote for an elected leader is read as such.
    restores_lease: bool,
    _usage: UsageToken,
}

impl LogStore {
    /// Opens the log of `group` in `engine`.
    pub(crate) fn new(group: GroupId, engine: Arc<dyn LogEngine>, usage: UsageToken) -> Self {
        let meter = LogMeter::new(engine.group(group).last, {
            let engine = engine.clone();
            move || engine.live_bytes(group)
        });
        Self {
            group,
            engine,
            meter: Arc::new(meter),
            restores_lease: true,
            _usage: usage,
        }
    }

    /// Makes the stored vote read as one for a candidate, which is how openraft itself treats a restarted leader's.
    ///
    /// For a vote that names an elected leader, openraft starts a new lease. Only lease reads need that, and a
    /// restarted cluster could not elect a leader until it has expired.
    pub(crate) fn without_lease(self) -> Self {
        Self {
            restores_lease: false,
            ..self
        }
    }

    /// Returns the log's byte counters.
    pub(crate) fn meter(&self) -> Arc<LogMeter> {
        Arc::clone(&self.meter)
    }

    /// Returns the last log id of the replica that this node has deleted.
    pub(crate) fn tombstone(&self) -> Result<Option<LogId>, Fault> {
        let stored = self.engine.group(self.group).tombstone;
        Ok(stored.map(|id| decode_log_id(&id)).transpose()?)
    }

    /// Durably drops everything but the vote, and keeps the newest log id as the tombstone.
    pub(crate) async fn clear(mut self) -> Result<(), io::Error> {
        let last = self.get_log_state().await?.last_log_id.max(self.tombstone()?);
        let last = last.unwrap_or(LogId::new(Vote::new(0, 0).leader_id, 0));
        let (done, cleared) = completion_channel();
        self.engine.clear(self.group, encode_log_id(&last), done);
        durable(cleared).await
    }

    /// Durably removes the entries from `index` on.
    pub(crate) async fn truncate_before(&self, index: u64) -> Result<(), io::Error> {
        self.truncate_to(index.checked_sub(1)).await
    }

    /// Durably removes the entries after `last`, or all entries if it is `None`.
    async fn truncate_to(&self, last: Option<u64>) -> Result<(), io::Error> {
        let (done, truncated) = completion_channel();
        self.meter.truncated(last);
        self.engine
            .truncate_after(self.group, last, self.meter.timed(done));
        durable(truncated).await
    }

    fn last_log_id(&self, last: u64) -> Result<LogId, Fault> {
        let records = self.engine.read(self.group, last, last + 1, 0)?;
        match records.first() {
            Some(record) if record.index == last => Ok(decode_entry(&record.data)?.log_id),
            _ => Err(Fault::broken("the log's last entry cannot be read")),
        }
    }
}

/// Creates a completion and a receiver that awaits it.
fn completion_channel() -> (Completion, oneshot::Receiver<Result<(), io::Error>>) {
    let (tx, rx) = oneshot::channel();
    (Box::new(move |result| drop(tx.send(result))), rx)
}

async fn durable(done: oneshot::Receiver<Result<(), io::Error>>) -> Result<(), io::Error> {
    done.await
        .unwrap_or_else(|_| Err(io::Error::other("the log's writer has exited")))
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let log = self.engine.group(self.group);
        let purged = log
            .purged
            .map(|(_, id)| decode_log_id(&id))
            .transpose()
            .map_err(Fault::from)?;
        let last = log.last.map(|last| self.last_log_id(last)).transpose()?;
        Ok(LogState {
            last_purged_log_id: purged,
            last_log_id: last.or(purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let (done, saved) = completion_channel();
        self.engine
            .save_vote(self.group, encode_stored_vote(vote), self.meter.timed(done));
        durable(saved).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        // The position only advances. An older one after a crash merely means waiting for the leader's commit
        // index.
        if let Some(id) = committed {
            self.meter.committed(id.index);
            self.engine.save_committed(self.group, encode_log_id(&id));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let log = self.engine.group(self.group);
        let committed = log
            .committed
            .map(|id| decode_log_id(&id))
            .transpose()
            .map_err(Fault::from)?;
        // The position is saved without a sync, unlike entries. After a crash it may refer to an entry that
        // the log does not have, or to a different entry.
        let last = self.get_log_state().await?.last_log_id;
        Ok(committed.filter(|committed| Some(committed) <= last.as_ref()))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let record = |entry: Entry| LogRecord {
            index: entry.index(),
            data: encode_entry(&entry),
        };
        let records: Vec<LogRecord> = entries.into_iter().map(record).collect();
        self.meter.appended(&records);
        let done: Completion = Box::new(move |result| callback.io_completed(result));
        self.engine.append(self.group, records, self.meter.timed(done));
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        self.truncate_to(last_log_id.map(|id| id.index)).await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        self.meter.purged(log_id.index);
        // Not awaited: openraft's core waits for this call, and a purge lost in a crash is simply repeated.
        // If the write fails, the next append fails too and stops the group.
        self.engine
            .purge(self.group, log_id.index, encode_log_id(&log_id), Box::new(drop));
        Ok(())
    }
}
