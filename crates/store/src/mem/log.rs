//! The in-memory log engine.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use eunoe_types::{Fault, GroupId};

use crate::span::Span;
use crate::{Completion, Deferral, GroupLog, LogEngine, LogRecord};

#[derive(Clone, Debug, Default)]
struct Group {
    vote: Option<Bytes>,
    committed: Option<Bytes>,
    purged: Option<(u64, Bytes)>,
    tombstone: Option<Bytes>,
    span: Span,
    records: BTreeMap<u64, Bytes>,
}

#[derive(Clone, Debug)]
enum Change {
    Append(Vec<LogRecord>),
    Truncate(Option<u64>),
    Purge(u64, Bytes),
    Clear(Bytes),
    Vote(Bytes),
    Committed(Bytes),
    /// There are no files to rotate, so this only completes in order.
    Rotate,
}

impl Group {
    fn apply(&mut self, change: &Change) -> Result<(), &'static str> {
        match change {
            Change::Append(records) => return self.append(records),
            Change::Truncate(keep) => self.span.truncate_after(*keep),
            Change::Purge(index, log_id) => self.purge(*index, log_id),
            Change::Clear(tombstone) => {
                *self = Self {
                    vote: self.vote.take(),
                    tombstone: Some(tombstone.clone()),
                    ..Self::default()
                };
            }
            Change::Vote(vote) => self.vote = Some(vote.clone()),
            Change::Committed(committed) => self.committed = Some(committed.clone()),
            Change::Rotate => {}
        }
        let span = self.span;
        self.records
            .retain(|index, _| span.clip(*index, *index + 1).count() == 1);
        Ok(())
    }

    fn append(&mut self, records: &[LogRecord]) -> Result<(), &'static str> {
        let purged = self.purged.as_ref().map(|(index, _)| *index);
        let mut span = self.span;
        records
            .iter()
            .try_for_each(|record| span.append(record.index, purged))?;
        self.span = span;
        self.records
            .extend(records.iter().map(|record| (record.index, record.data.clone())));
        Ok(())
    }

    fn purge(&mut self, index: u64, log_id: &Bytes) {
        if self.purged.as_ref().is_none_or(|(purged, _)| *purged < index) {
            self.purged = Some((index, log_id.clone()));
            self.span.purge(index);
        }
    }

    fn bytes(&self) -> u64 {
        self.records.values().map(|data| data.len() as u64).sum()
    }
}

struct Pending {
    group: GroupId,
    change: Change,
    done: Option<Completion>,
    /// A lost sync reported success for this call, so the caller considers it durable.
    acknowledged: bool,
}

#[derive(Default)]
struct Disk {
    durable: BTreeMap<GroupId, Group>,
    visible: BTreeMap<GroupId, Group>,
    pending: VecDeque<Pending>,
    /// Completions to run in order, by one thread at a time, without the lock.
    ready: VecDeque<(Completion, bool)>,
    completing: bool,
    held: bool,
    sync_fails: bool,
    syncs_lost: bool,
    reads_fail: bool,
    failed: bool,
    crashed: bool,
    syncs: u64,
}

/// An in-memory log. By default each call is synced and completed before it returns.
#[derive(Clone)]
pub struct MemLog {
    disk: Arc<Mutex<Disk>>,
}

impl Default for MemLog {
    fn default() -> Self {
        Self::new()
    }
}

impl MemLog {
    /// An empty log.
    pub fn new() -> Self {
        Self { disk: Arc::default() }
    }

    /// Holds back later calls: they are readable but not durable until [`MemLog::sync`] or
    /// [`MemLog::release`].
    pub fn hold(&self) {
        self.lock().held = true;
    }

    /// Syncs all waiting calls, and syncs each later call immediately.
    pub fn release(&self) {
        self.lock().held = false;
        self.sync(usize::MAX);
    }

    /// Makes the first `count` waiting calls durable and completes them. Saving a committed position counts
    /// as a call.
    pub fn sync(&self, count: usize) {
        let mut disk = self.lock();
        disk.sync(count);
        drop(disk);
        self.complete();
    }

    /// Returns the number of waiting calls, including saved committed positions.
    pub fn waiting(&self) -> usize {
        self.lock()
            .pending
            .iter()
            .filter(|pending| !pending.acknowledged)
            .count()
    }

    /// Returns the number of syncs so far.
    pub fn syncs(&self) -> u64 {
        self.lock().syncs
    }

    /// Makes the next sync fail and, as the contract requires, every write after it.
    pub fn fail_next_sync(&self) {
        self.lock().sync_fails = true;
    }

    /// Sets whether syncs report success without making anything durable, like a disk that ignores flushes.
    /// The next real sync also persists the writes of the lost ones. This breaks the contract, so a test that
    /// does not detect it after a crash is ineffective.
    pub fn lose_syncs(&self, lose: bool) {
        self.lock().syncs_lost = lose;
    }

    /// Sets whether reads fail.
    pub fn fail_reads(&self, fail: bool) {
        self.lock().reads_fail = fail;
    }

    /// Returns a separate log with what is durable now, like a snapshot of the disk.
    pub fn copy(&self) -> Self {
        Self::with(self.lock().durable.clone())
    }

    /// Simulates a crash and reopens the log. The first `kept` calls that were not durable survive, as with a
    /// torn last batch. Calls whose sync was lost count as not durable. This handle and its clones become
    /// unusable.
    pub fn crash(&self, kept: usize) -> Self {
        let mut disk = self.lock();
        disk.crashed = true;
        disk.ready.clear();
        let mut durable = std::mem::take(&mut disk.durable);
        for pending in disk.pending.drain(..).take(kept) {
            let applied = durable.entry(pending.group).or_default().apply(&pending.change);
            applied.expect("this is a prefix of the changes already applied to the callers' view");
        }
        disk.pending.clear();
        Self::with(durable)
    }

    fn with(durable: BTreeMap<GroupId, Group>) -> Self {
        let visible = durable.clone();
        Self {
            disk: Arc::new(Mutex::new(Disk {
                durable,
                visible,
                ..Disk::default()
            })),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn call(&self, group: GroupId, change: Change, done: Option<Completion>) {
        let mut disk = self.lock();
        if disk.crashed {
            return;
        }
        disk.failed |= disk.visible.entry(group).or_default().apply(&change).is_err();
        if disk.failed {
            // The change never reaches the disk, as in the production log.
            disk.ready.extend(done.map(|done| (done, false)));
        } else {
            let syncs = done.is_some() && !disk.held;
            disk.pending.push_back(Pending {
                group,
                change,
                done,
                acknowledged: false,
            });
            if syncs {
                disk.sync(usize::MAX);
            }
        }
        drop(disk);
        self.complete();
    }

    /// Runs the ready completions. A completion that calls the log again only adds to the queue.
    fn complete(&self) {
        let mut disk = self.lock();
        if std::mem::replace(&mut disk.completing, true) {
            return;
        }
        while let Some((done, succeeded)) = disk.ready.pop_front() {
            drop(disk);
            done(if succeeded {
                Ok(())
            } else {
                Err(io::Error::other("a sync failed"))
            });
            disk = self.lock();
        }
        disk.completing = false;
    }
}

impl Disk {
    fn sync(&mut self, count: usize) {
        self.failed |= std::mem::take(&mut self.sync_fails);
        self.syncs += 1;
        if self.failed {
            // Keep the changes: `crash` decides whether they survive.
            self.ready.extend(
                self.pending
                    .iter_mut()
                    .filter_map(|it| Some((it.done.take()?, false))),
            );
            return;
        }
        let upto = self.nth_waiting(count);
        if self.syncs_lost {
            for pending in self.pending.range_mut(..upto) {
                pending.acknowledged = true;
                self.ready.extend(pending.done.take().map(|done| (done, true)));
            }
            return;
        }
        for pending in self.pending.drain(..upto) {
            let applied = self
                .durable
                .entry(pending.group)
                .or_default()
                .apply(&pending.change);
            applied.expect("this is a prefix of the changes already applied to the callers' view");
            self.ready.extend(pending.done.map(|done| (done, true)));
        }
    }

    /// Returns the queue position after the first `count` waiting calls and any earlier calls whose sync was
    /// lost.
    fn nth_waiting(&self, count: usize) -> usize {
        let waiting = self.pending.iter().enumerate().filter(|(_, it)| !it.acknowledged);
        waiting.map(|(at, _)| at).nth(count).unwrap_or(self.pending.len())
    }
}

impl LogEngine for MemLog {
    fn group(&self, group: GroupId) -> GroupLog {
        let disk = self.lock();
        let Some(Group {
            vote,
            committed,
            purged,
            tombstone,
            span,
            ..
        }) = disk.visible.get(&group).cloned()
        else {
            return GroupLog::default();
        };
        GroupLog {
            vote,
            committed,
            purged,
            first: span.first(),
            last: span.last(),
            tombstone,
        }
    }

    fn append(&self, group: GroupId, records: Vec<LogRecord>, done: Completion) {
        self.call(group, Change::Append(records), Some(done));
    }

    /// Its syncs cost nothing, so none is deferred.
    fn defer_syncs(&self) -> Deferral {
        Box::new(())
    }

    fn truncate_after(&self, group: GroupId, index: Option<u64>, done: Completion) {
        self.call(group, Change::Truncate(index), Some(done));
    }

    fn purge(&self, group: GroupId, index: u64, log_id: Bytes, done: Completion) {
        self.call(group, Change::Purge(index, log_id), Some(done));
    }

    fn clear(&self, group: GroupId, tombstone: Bytes, done: Completion) {
        self.call(group, Change::Clear(tombstone), Some(done));
    }

    fn save_vote(&self, group: GroupId, vote: Bytes, done: Completion) {
        self.call(group, Change::Vote(vote), Some(done));
    }

    fn save_committed(&self, group: GroupId, committed: Bytes) {
        self.call(group, Change::Committed(committed), None);
    }

    fn read(&self, group: GroupId, from: u64, to: u64, bytes_max: usize) -> Result<Vec<LogRecord>, Fault> {
        let disk = self.lock();
        if disk.reads_fail || disk.crashed {
            return Err(Fault::io(
                "read the log",
                io::Error::other("the disk is not responding"),
            ));
        }
        let mut bytes = 0usize;
        let records = disk
            .visible
            .get(&group)
            .into_iter()
            .flat_map(|group| group.records.range(from..to.max(from)));
        let fitting = records.enumerate().take_while(|(at, (_, data))| {
            bytes = bytes.saturating_add(data.len());
            *at == 0 || bytes <= bytes_max
        });
        Ok(fitting
            .map(|(_, (index, data))| LogRecord {
                index: *index,
                data: data.clone(),
            })
            .collect())
    }

    fn live_bytes(&self, group: GroupId) -> u64 {
        self.lock().visible.get(&group).map_or(0, Group::bytes)
    }

    fn disk_bytes(&self) -> u64 {
        self.lock().durable.values().map(Group::bytes).sum()
    }

    fn rotate(&self, done: Completion) {
        self.call(GroupId::CONTROL, Change::Rotate, Some(done));
    }

    fn files(&self) -> (u64, u64) {
        (0, 0)
    }

    fn pinning_group(&self) -> Option<GroupId> {
        None
    }
}
