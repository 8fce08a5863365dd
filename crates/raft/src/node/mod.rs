//! The Raft groups of a node, sharing one log.

mod compaction;
mod deletion;
mod first_state;
mod fork;
mod frames;
mod log_excerpt;
mod maintenance;
mod pinned_snapshot;
mod rebuild;
mod recovery;
mod serve;
mod start;

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use eunoe_core::Machine;
use eunoe_store::{LogEngine, StateFactory};
use eunoe_types::{GroupId, NodeId};
use futures::future::join_all;

use crate::group::GroupFailure;
use crate::network::{Excluding, Links};
use crate::rounds::{DeferSyncs, Rounds, Scheduler};
use crate::state::StateObserver;
use crate::tasks::TaskSet;
use crate::{Blocking, GroupHandle, PeerTransport, RaftConfig, StartError, watch};
use compaction::LogFiles;
pub use deletion::StoredLog;
pub use log_excerpt::LoggedEntry;
pub use pinned_snapshot::PinnedSnapshot;
use start::{DynParts, Starter};
use std::sync::atomic::{AtomicU64, Ordering};

/// The components from which a node's groups are built.
pub struct NodeParts<L, F: ?Sized> {
    /// This node's id.
    pub id: NodeId,
    /// The settings of all groups.
    pub config: RaftConfig,
    /// The log of all groups.
    pub log: L,
    /// Their state stores.
    pub states: Arc<F>,
    /// The connections to the other nodes.
    pub transport: Arc<dyn PeerTransport>,
    /// The observer of state changes.
    pub observer: Arc<dyn StateObserver>,
    /// Where long blocking disk calls run.
    pub blocking: Blocking,
}

/// A Raft node: it hosts the groups and serves other nodes' messages to them. Clones refer to the same node.
#[derive(Clone)]
pub struct RaftNode {
    inner: Arc<Inner>,
}

/// How often a node's groups have shared work.
pub struct Counts {
    rounds: Rounds,
    frames: Arc<AtomicU64>,
}

impl Counts {
    /// The rounds that the node has started.
    pub fn rounds(&self) -> u64 {
        self.rounds.started()
    }

    /// The frames with log entries that it has sent to its peers.
    pub fn frames_with_entries(&self) -> u64 {
        self.frames.load(Ordering::Relaxed)
    }
}

struct Inner {
    starter: Starter,
    groups: RwLock<BTreeMap<GroupId, GroupHandle>>,
    failure: watch::Sender<Option<GroupFailure>>,
    files: LogFiles,
    links: Links,
    rounds: Rounds,
    defer_syncs: DeferSyncs,
    tasks: TaskSet,
}

impl RaftNode {
    /// Creates a node without groups. Must be called within a tokio runtime.
    pub fn new<L: LogEngine, F: StateFactory>(parts: NodeParts<L, F>) -> Result<Self, StartError> {
        Self::with(DynParts {
            id: parts.id,
            config: parts.config,
            log: Arc::new(parts.log),
            states: parts.states,
            transport: Arc::new(Excluding {
                transport: parts.transport,
                observer: Arc::clone(&parts.observer),
            }),
            observer: parts.observer,
            blocking: parts.blocking,
        })
    }

    fn with(parts: DynParts) -> Result<Self, StartError> {
        let log = parts.log.clone();
        let config = parts.config.clone();
        let links = Links::new(Arc::clone(&parts.transport), config.append_timeout);
        let rounds = Rounds::default();
        let deferred = log.clone();
        let defer_syncs: DeferSyncs = Arc::new(move || deferred.defer_syncs());
        let observer = Arc::clone(&parts.observer);
        let starter = Starter::new(parts, links.clone(), rounds.clone())?;
        let scheduler = Scheduler {
            rounds: rounds.clone(),
            links: links.clone(),
            defer_syncs: Arc::clone(&defer_syncs),
            observer,
        };
        let failure = watch::Sender::new(None);
        let inner = Inner {
            starter,
            groups: RwLock::default(),
            failure,
            files: LogFiles::of(log.clone()),
            links,
            rounds,
            defer_syncs,
            tasks: TaskSet::default(),
        };
        let node = Self {
            inner: Arc::new(inner),
        };
        node.inner.tasks.spawn(scheduler.run());
        // The task holds a weak reference, so it exits if the node is dropped without a shutdown.
        node.inner
            .tasks
            .spawn(maintenance::run(Arc::downgrade(&node.inner), log, config));
        Ok(node)
    }

    /// Starts `group` from its log and state, which are initially empty. Its members come from
    /// [`GroupHandle::initialize`] on one node, or from the leader that adds this node.
    pub async fn start_group(
        &self,
        group: GroupId,
        machine: Arc<dyn Machine>,
    ) -> Result<GroupHandle, StartError> {
        if self.group(group).is_some() {
            return Err(StartError::Running);
        }
        let handle = self
            .inner
            .starter
            .start(group, machine, self.inner.failure.clone())
            .await?;
        self.inner
            .groups
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(group, handle.clone());
        Ok(handle)
    }

    /// Returns the node's counters, which do not keep its groups or its log alive.
    pub fn counts(&self) -> Counts {
        Counts {
            rounds: self.inner.rounds.clone(),
            frames: self.inner.links.frames_with_entries(),
        }
    }

    /// The handle of `group`, if it runs here.
    pub fn group(&self, group: GroupId) -> Option<GroupHandle> {
        self.inner.handle(group)
    }

    /// The handles of all groups that run here, sorted by id.
    pub fn groups(&self) -> Vec<GroupHandle> {
        self.inner.handles()
    }

    /// Completes when a group fails. This node is then faulted and must shut down.
    pub async fn failed(&self) -> GroupFailure {
        let mut failure = self.inner.failure.subscribe();
        loop {
            if let Some(failure) = failure.borrow_and_update().clone() {
                return failure;
            }
            if failure.changed().await.is_err() {
                // The node was dropped, so nothing can fail any more.
                std::future::pending::<()>().await;
            }
        }
    }

    /// How long the oldest log write has been waiting for the disk. A leader with a hung disk still sends
    /// heartbeats, so the caller should shut the node down when this grows too long.
    pub fn log_stalled_for(&self) -> Duration {
        let stalls = self
            .groups()
            .into_iter()
            .map(|group| group.inner.meter.stalled_for());
        stalls.max().unwrap_or_default()
    }

    /// Stops all groups and waits for their tasks to exit, except the deletion of old snapshots. Close the
    /// peer server first.
    pub async fn shutdown(&self) {
        self.inner.tasks.stop().await;
        let groups = std::mem::take(&mut *self.inner.groups.write().unwrap_or_else(PoisonError::into_inner));
        join_all(groups.values().map(GroupHandle::shutdown)).await;
        self.inner.links.stop().await;
    }
}

impl Inner {
    fn handle(&self, group: GroupId) -> Option<GroupHandle> {
        self.groups
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&group)
            .cloned()
    }

    fn handles(&self) -> Vec<GroupHandle> {
        let groups = self.groups.read().unwrap_or_else(PoisonError::into_inner);
        groups.values().cloned().collect()
    }
}
