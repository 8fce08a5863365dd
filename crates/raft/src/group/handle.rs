//! The handle of a group.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use eunoe_core::{Machine, StateView};
use eunoe_types::{Fault, GroupId, LogPosition, NodeId};
use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::Instant;

use super::{Barrier, GroupStatus, Leadership, Replication, Senders, Tombstone};
use crate::admission::Admission;
use crate::log_store::LogMeter;
use crate::network::{AckTracker, Followers};
use crate::rounds::Rounds;
use crate::state::machine::GroupRaft;
use crate::state::{GroupState, Snapshots, stored_position};
use crate::tasks::TaskSet;
use crate::types::{Metrics, position};
use crate::usage::{UsageToken, UsageWaiter};
use crate::{ReadError, watch};

/// How long shutdown waits for work in progress, mainly a snapshot build.
const SHUTDOWN_MAX: Duration = Duration::from_mins(1);

/// A Raft group on this node. Clones are cheap and refer to the same group.
#[derive(Clone)]
pub struct GroupHandle {
    pub(crate) inner: Arc<GroupInner>,
}

/// A reference to a group that does not delay the deletion of its replica.
pub struct WeakGroupHandle(Weak<GroupInner>);

impl WeakGroupHandle {
    /// Returns a handle, unless the group has stopped.
    pub fn upgrade(&self) -> Option<GroupHandle> {
        let inner = self.0.upgrade()?;
        let is_running = inner.leadership.has_changed().is_ok();
        is_running.then_some(GroupHandle { inner })
    }
}

/// State shared by all handles of a group.
pub(crate) struct GroupInner {
    pub(crate) group: GroupId,
    pub(crate) node: NodeId,
    pub(crate) raft: GroupRaft,
    pub(crate) state: Arc<dyn GroupState>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) machine: Arc<dyn Machine>,
    pub(crate) applied: watch::Receiver<Option<LogPosition>>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) admission: Admission,
    /// Held while voters are checked and changed. Two changes that each leave a majority may leave none
    /// together.
    pub(crate) change_lock: Arc<tokio::sync::Mutex<()>>,
    pub(crate) barrier: Barrier,
    pub(crate) meter: Arc<LogMeter>,
    pub(crate) tasks: TaskSet,
    pub(crate) usage_waiter: UsageWaiter,
    pub(crate) leader_contact: LeaderContact,
    pub(crate) senders: Arc<Senders>,
    pub(crate) followers: Followers,
    pub(crate) acknowledged: Arc<AckTracker>,
    pub(crate) rounds: Rounds,
    pub(crate) election_timeout_max: Duration,
    pub(crate) tombstone: Tombstone,
    /// Waits for the users that `usage_waiter` waits for, and for all handles.
    pub(crate) users: Arc<UsageWaiter>,
    /// Declared last, so that the state is closed before it is dropped.
    pub(crate) _usage: UsageToken,
}

/// The time of the last message from a leader. Clones share the value.
#[derive(Clone, Default)]
pub(crate) struct LeaderContact(Arc<Mutex<Option<Instant>>>);

impl LeaderContact {
    /// Records a message from a leader.
    pub(crate) fn note(&self) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    pub(super) fn elapsed(&self) -> Option<Duration> {
        let last = *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        last.map(|last| last.elapsed())
    }
}

impl GroupHandle {
    /// The group's id.
    pub fn id(&self) -> GroupId {
        self.inner.group
    }

    /// The id of this node.
    pub fn node_id(&self) -> NodeId {
        self.inner.node
    }

    /// Returns a reference for a holder whose lifetime a peer decides.
    pub fn downgrade(&self) -> WeakGroupHandle {
        WeakGroupHandle(Arc::downgrade(&self.inner))
    }

    /// Waits until the group has stopped on this node. [`Self::leadership`] no longer changes then.
    pub async fn stopped(&self) {
        let mut leadership = self.watch_leadership();
        while leadership.changed().await.is_ok() {}
    }

    /// The position of the last entry applied on this node.
    pub fn applied(&self) -> Option<LogPosition> {
        *self.inner.applied.borrow()
    }

    /// Watches [`Self::applied`]. It also advances when a snapshot is installed, which emits no effects.
    pub fn watch_applied(&self) -> watch::Receiver<Option<LogPosition>> {
        self.inner.applied.clone()
    }

    /// Leader and members, as this node knows them.
    pub fn leadership(&self) -> Leadership {
        self.inner.leadership.borrow().clone()
    }

    /// Returns the leader if it is known and is another node.
    pub fn remote_leader(&self) -> Option<NodeId> {
        self.inner
            .leadership
            .borrow()
            .leader
            .filter(|leader| *leader != self.inner.node)
    }

    /// Watches [`Self::leadership`].
    pub fn watch_leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    /// Runs `read` over a consistent view of the state as applied on this node.
    ///
    /// `read` must be short, because it blocks the installation of snapshots.
    pub fn with_view<T>(&self, read: impl FnOnce(&dyn StateView) -> T) -> Result<T, Fault> {
        let mut read = Some(read);
        let mut value = None;
        self.inner
            .state
            .with_view(&mut |view| value = read.take().map(|read| read(view)))?;
        Ok(value.expect("with_view runs the closure once or returns an error"))
    }

    /// Returns the size of the state on disk.
    pub fn state_bytes(&self) -> Result<u64, Fault> {
        self.inner.state.disk_bytes()
    }

    /// Waits until the entry at `index` is applied on this node.
    pub async fn wait_applied(&self, index: u64, timeout: Duration) -> Result<LogPosition, ReadError> {
        let mut applied = self.inner.applied.clone();
        let reached = applied.wait_for(|applied| applied.is_some_and(|at| at.index >= index));
        match tokio::time::timeout(timeout, reached).await {
            Ok(Ok(applied)) => Ok(applied.unwrap_or_default()),
            Ok(Err(_)) => Err(ReadError::Stopped),
            Err(_) => Err(ReadError::Timeout),
        }
    }

    /// Returns a log index that no earlier view was newer than. It may be slightly ahead of [`Self::applied`].
    pub fn visible_index(&self) -> Result<u64, Fault> {
        Ok(stored_position(&*self.inner.state)?
            .0
            .map_or(0, |visible| visible.index))
    }

    /// Waits until the observer has been notified of everything that [`Self::with_view`] currently shows. A
    /// commit is visible in views slightly before the notification.
    pub async fn wait_announced(&self, timeout: Duration) -> Result<(), ReadError> {
        match stored_position(&*self.inner.state) {
            Ok((Some(visible), _)) => self.wait_applied(visible.index, timeout).await.map(drop),
            Ok((None, _)) => Ok(()),
            Err(_) => Err(ReadError::Stopped),
        }
    }

    /// Waits until everything that this node applied before its restart is applied again.
    ///
    /// State is not synced on every commit, so a node that served earlier could expose an older state than it
    /// already had.
    pub async fn wait_recovered(&self, timeout: Duration) -> Result<(), ReadError> {
        match self.inner.raft.wait_for_recovery(Some(timeout)).await {
            Ok(_) => Ok(()),
            Err(openraft::metrics::WaitError::Timeout(..)) => Err(ReadError::Timeout),
            Err(openraft::metrics::WaitError::ShuttingDown) => Err(ReadError::Stopped),
        }
    }

    /// Returns the group's status and progress.
    pub fn status(&self) -> GroupStatus {
        let metrics = self.metrics();
        GroupStatus {
            group: self.inner.group,
            leadership: self.leadership(),
            failure: match &metrics.running_state {
                Ok(()) | Err(openraft::errors::Fatal::Stopped) => None,
                Err(fatal) => Some(fatal.to_string()),
            },
            last_log: metrics.last_log_index,
            committed: metrics.local_committed.as_ref().map(position),
            applied: self.applied(),
            snapshot: metrics.snapshot.as_ref().map(position),
            purged: metrics.purged.as_ref().map(position),
            live_log_bytes: self.inner.meter.live_bytes(),
            replication: self.replication(&metrics),
        }
    }

    /// Returns the time since this node last had evidence of a quorum. On the leader, that is the last
    /// response from a majority; on other nodes, the last message from a leader. Returns `None` if no leader
    /// is known, or if no majority has responded to this leader yet.
    pub fn time_since_quorum(&self) -> Option<Duration> {
        let now = self.leadership();
        if !now.is_leader {
            // A failed leader remains the known leader until another is elected.
            return self
                .inner
                .leader_contact
                .elapsed()
                .filter(|_| now.leader.is_some());
        }
        if now.members.voters == [self.inner.node] {
            return Some(Duration::ZERO);
        }
        self.metrics()
            .last_quorum_acked
            .map(|at| openraft::Instant::elapsed(&*at))
    }

    /// Returns the leader, if this node had evidence of a quorum within the election timeout. Raft itself
    /// keeps the last leader until another is elected.
    pub fn confirmed_leader(&self) -> Option<NodeId> {
        let is_recent = self.time_since_quorum()? < self.inner.election_timeout_max;
        self.leadership().leader.filter(|_| is_recent)
    }

    /// Whether this node leads, and no majority has responded to it within the election timeout. Its
    /// remaining followers may not notice that, because it sends heartbeats again after each pause.
    pub fn leads_without_quorum(&self) -> bool {
        let is_old = |elapsed: Duration| elapsed >= self.inner.election_timeout_max;
        self.leadership().is_leader && self.time_since_quorum().is_some_and(is_old)
    }

    fn replication(&self, metrics: &Metrics) -> Vec<Replication> {
        let next = metrics.last_log_index.map_or(0, |last| last + 1);
        let others = metrics
            .replication
            .iter()
            .flatten()
            .filter(|(id, _)| **id != self.inner.node.0);
        others
            .map(|(id, matched)| {
                let matched = matched.as_ref().map(|id| id.index);
                let lag = next.saturating_sub(matched.map_or(0, |matched| matched + 1));
                Replication {
                    node: NodeId(*id),
                    matched,
                    lag,
                }
            })
            .collect()
    }

    /// Requests a snapshot of the applied state. It is built in the background.
    pub async fn trigger_snapshot(&self) -> Result<(), ReadError> {
        self.inner
            .raft
            .trigger()
            .snapshot()
            .await
            .map_err(|_| ReadError::Stopped)
    }

    /// Requests a log purge up to `index`, but no further than the newest snapshot.
    pub async fn trigger_purge(&self, index: u64) -> Result<(), ReadError> {
        let metrics = self.metrics();
        let last = metrics.snapshot.map(|snapshot| snapshot.index.min(index));
        let last = last.filter(|last| Some(*last) > metrics.purged.map(|purged| purged.index));
        let requested = self.inner.raft.trigger().purge_log(index).await;
        requested.map_err(|_| ReadError::Stopped)?;
        if let Some(last) = last {
            self.inner.meter.pins().purge_requested(last);
        }
        Ok(())
    }

    /// Returns a copy of openraft's metrics. Its core blocks while the original is borrowed.
    pub(crate) fn metrics(&self) -> Metrics {
        self.inner.raft.metrics().borrow_watched().clone()
    }

    /// Stops the group on this node and waits up to a minute for its tasks to exit. Close the peer server
    /// first. The log is released only when all handles are dropped.
    pub async fn shutdown(&self) {
        if self.inner.raft.try_shutdown().await.is_err() {
            tracing::error!(group = %self.inner.group, "the group's task panicked");
        }
        self.inner.tasks.stop().await;
        if !self.inner.usage_waiter.wait(SHUTDOWN_MAX).await {
            tracing::error!(group = %self.inner.group, "the group's log or state is still in use");
        }
    }
}
