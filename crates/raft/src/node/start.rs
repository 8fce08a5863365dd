//! Assembles a group. The starter is not generic and boxes its futures, so that openraft is compiled once, in this
//! crate and at its optimisation level, instead of in every crate that starts a node.

use std::sync::Arc;

use eunoe_core::Machine;
use eunoe_store::{LogEngine, StateFactory};
use eunoe_types::{Fault, GroupId, LogPosition};
use futures::FutureExt;
use futures::future::BoxFuture;

use super::{NodeParts, StoredLog, first_state, recovery};
use crate::admission::Admission;
use crate::codec::{RECOVERY_STEP, decode_stored_vote};
use crate::group::{
    Barrier, GroupFailure, GroupInner, LeaderContact, Senders, Tombstone, campaign_at_startup,
    complete_interrupted_changes, follow_successors, watch_leadership,
};
use crate::log_store::{LogMeter, LogStore};
use crate::network::{Followers, Links, Network};
use crate::rounds::Rounds;
use crate::state::machine::GroupRaft;
use crate::state::{GroupState, Slot, Snapshots, StateMachine};
use crate::tasks::TaskSet;
use crate::types::Vote;
use crate::usage::{UsageToken, UsageWaiter, usage_token};
use crate::{GroupHandle, Leadership, Panicked, StartError, watch};

/// A group's opened state, and the measures of its progress and of its log.
struct GroupStorage {
    state: Arc<dyn GroupState>,
    snapshots: Arc<Snapshots>,
    machine: Arc<dyn Machine>,
    applied: watch::Receiver<Option<LogPosition>>,
    meter: Arc<LogMeter>,
}

/// A group's running Raft instance.
struct StartedRaft {
    raft: GroupRaft,
    network: Network,
    leadership_tx: watch::Sender<Leadership>,
    tombstone: Tombstone,
}

/// A group's tasks, and what they share with its handles.
struct Background {
    tasks: TaskSet,
    barrier: Barrier,
    leader_contact: LeaderContact,
    change_lock: Arc<tokio::sync::Mutex<()>>,
}

/// Tracks who still uses a group, so that it is not removed or reopened under them.
struct Usage {
    /// Held for as long as a handle of the group exists.
    handles: UsageToken,
    /// Waits for the log store and the state machine.
    engines: UsageWaiter,
    /// Waits for those and for the handles.
    users: UsageWaiter,
}

type Failures = watch::Sender<Option<GroupFailure>>;
type OpenedState = (Arc<dyn GroupState>, Arc<Snapshots>);

/// A node's components without the types of its engines.
pub(super) type DynParts = NodeParts<Arc<dyn LogEngine>, dyn GroupStates>;

/// A [`StateFactory`] without the type of its engine.
pub(super) trait GroupStates: Send + Sync {
    fn open_slot(
        self: Arc<Self>,
        group: GroupId,
        cached_rows: usize,
        groups: u32,
    ) -> Result<Arc<dyn GroupState>, Fault>;

    fn delete(&self, group: GroupId) -> Result<(), Fault>;
}

impl<F: StateFactory> GroupStates for F {
    fn open_slot(
        self: Arc<Self>,
        group: GroupId,
        cached_rows: usize,
        groups: u32,
    ) -> Result<Arc<dyn GroupState>, Fault> {
        Ok(Arc::new(
            Slot::open(group, self)?.with_cached_rows(cached_rows, groups),
        ))
    }

    fn delete(&self, group: GroupId) -> Result<(), Fault> {
        self.remove(group)
    }
}

/// Starts and deletes groups.
pub(super) struct Starter {
    parts: DynParts,
    openraft: Arc<openraft::Config>,
    rounds: Rounds,
    links: Links,
}

impl Starter {
    pub(super) fn new(parts: DynParts, links: Links, rounds: Rounds) -> Result<Self, StartError> {
        let openraft = parts.config.for_openraft()?;
        Ok(Self {
            parts,
            openraft,
            rounds,
            links,
        })
    }

    /// Starts one group.
    pub(super) fn start(
        &self,
        group: GroupId,
        machine: Arc<dyn Machine>,
        failures: Failures,
    ) -> BoxFuture<'_, Result<GroupHandle, StartError>> {
        self.start_group(group, machine, failures).boxed()
    }

    /// Opens the state and the snapshots of a group that does not run.
    pub(super) fn open_state(&self, group: GroupId) -> BoxFuture<'_, Result<OpenedState, Fault>> {
        let states = Arc::clone(&self.parts.states);
        let rows = self.parts.config.cached_rows;
        let groups = self.parts.config.initial_groups;
        Box::pin(async move {
            let state = self.open(move || states.open_slot(group, rows, groups)).await?;
            let root = state.snapshot_dir();
            let blocking = self.parts.blocking;
            let snapshots = self.open(move || Snapshots::open(root, blocking)).await?;
            Ok((state, Arc::new(snapshots)))
        })
    }

    /// Returns what the log has of a group.
    pub(super) fn stored(&self, group: GroupId) -> StoredLog {
        let log = self.parts.log.group(group);
        let last = log.last.or(log.purged.map(|(index, _)| index));
        let vote = log.vote.and_then(|vote| decode_stored_vote(&vote).ok());
        let is_later = |(vote, last): (Vote, u64)| vote.leader_id.term / RECOVERY_STEP > last / RECOVERY_STEP;
        StoredLog {
            has_entries: last.is_some(),
            is_abandoned: vote.zip(last).is_some_and(is_later),
            was_deleted: log.tombstone.is_some(),
        }
    }

    /// Opens the log of a group that does not run.
    pub(super) fn open_log(&self, group: GroupId) -> LogStore {
        LogStore::new(group, self.parts.log.clone(), usage_token().0)
    }

    /// Deletes the entries and files of a group that does not run.
    pub(super) fn delete(&self, group: GroupId) -> BoxFuture<'_, Result<(), Fault>> {
        let log = self.open_log(group);
        let states = Arc::clone(&self.parts.states);
        Box::pin(async move {
            // The log first: a state without a log can be opened, but a purged log without a state cannot.
            log.clear()
                .await
                .map_err(|error| Fault::io("clear a group's log", error))?;
            let removed = self.parts.blocking.run(move || states.delete(group)).await;
            removed.map_err(|Panicked| Fault::broken("deleting a group's state panicked"))?
        })
    }

    async fn start_group(
        &self,
        group: GroupId,
        machine: Arc<dyn Machine>,
        failures: Failures,
    ) -> Result<GroupHandle, StartError> {
        let (state, snapshots) = self.open_state(group).await?;
        first_state::inherit(group, &*state)?;
        let (handles, users) = usage_token();
        let (usage, usage_waiter) = handles.nested();
        let observer = Arc::clone(&self.parts.observer);
        let (state_machine, applied) = StateMachine::new(
            group,
            Arc::clone(&machine),
            Arc::clone(&state),
            Arc::clone(&snapshots),
            observer,
            usage.clone(),
        )?;
        let mut log = LogStore::new(group, self.parts.log.clone(), usage);
        let meter = log.meter();
        let tombstone = Tombstone::new(log.tombstone()?);
        recovery::reconcile(&mut log, &state_machine).await?;
        let leadership = watch::Sender::default();
        let network = self.network(group, &meter, leadership.subscribe());
        let raft = self
            .start_raft(network.clone(), log, state_machine, &tombstone)
            .await?;
        let started = StartedRaft {
            raft,
            network,
            leadership_tx: leadership,
            tombstone,
        };
        let storage = GroupStorage {
            state,
            snapshots,
            machine,
            applied,
            meter,
        };
        let usage = Usage {
            handles,
            engines: usage_waiter,
            users,
        };
        Ok(self.handle(group, started, storage, usage, failures))
    }

    /// Runs a blocking open.
    async fn open<T: Send + Sync + 'static>(
        &self,
        open: impl FnOnce() -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, Fault> {
        match self.parts.blocking.run(open).await {
            Ok(opened) => opened,
            Err(Panicked) => Err(Fault::broken("opening a group's state panicked")),
        }
    }

    fn network(&self, group: GroupId, meter: &LogMeter, leadership: watch::Receiver<Leadership>) -> Network {
        Network {
            group,
            node: self.parts.id,
            transport: Arc::clone(&self.parts.transport),
            append_timeout: self.parts.config.append_timeout,
            snapshot_chunk_bytes: self.parts.config.snapshot_chunk_bytes,
            blocking: self.parts.blocking,
            acknowledged: Arc::default(),
            pins: meter.pins(),
            followers: Followers::new(leadership, self.links.demands()),
            links: self.links.clone(),
        }
    }

    async fn start_raft(
        &self,
        network: Network,
        log: LogStore,
        state_machine: StateMachine,
        tombstone: &Tombstone,
    ) -> Result<GroupRaft, Fault> {
        let enable_elect = !tombstone.forbids_campaign();
        let group = network.group;
        let config = Arc::new(openraft::Config {
            enable_elect,
            ..(*self.openraft).clone()
        });
        let started = GroupRaft::new(
            self.parts.id.0,
            config,
            network,
            log.without_lease(),
            state_machine,
        )
        .await;
        started.map_err(|error| Fault::broken(format!("group {group} failed to start: {error}")))
    }

    /// Starts the tasks that run for as long as a group does.
    fn spawn_tasks(&self, group: GroupId, started: StartedRaft, failures: Failures) -> Background {
        let StartedRaft {
            raft,
            network,
            leadership_tx,
            tombstone,
        } = started;
        let config = &self.parts.config;
        let (barrier, confirmer) = Barrier::new(raft.clone(), &network, &self.rounds, config);
        let leadership = leadership_tx.subscribe();
        let leader_contact = LeaderContact::default();
        let tasks = TaskSet::default();
        tasks.spawn(confirmer.run());
        tasks.spawn(campaign_at_startup(
            self.parts.id,
            raft.clone(),
            leader_contact.clone(),
            tombstone,
            config.clone(),
        ));
        let transfers = barrier.watch_transfers();
        tasks.spawn(follow_successors(
            raft.clone(),
            network,
            transfers,
            config.clone(),
        ));
        tasks.spawn(watch_group(group, raft.clone(), leadership_tx, failures));
        let change_lock = Arc::new(tokio::sync::Mutex::new(()));
        tasks.spawn(complete_interrupted_changes(
            group,
            raft,
            Arc::clone(&change_lock),
            leadership,
            config.election_timeout_min,
        ));
        Background {
            tasks,
            barrier,
            leader_contact,
            change_lock,
        }
    }

    fn handle(
        &self,
        group: GroupId,
        started: StartedRaft,
        storage: GroupStorage,
        usage: Usage,
        failures: Failures,
    ) -> GroupHandle {
        let config = &self.parts.config;
        let leadership = started.leadership_tx.subscribe();
        let raft = started.raft.clone();
        let network = started.network.clone();
        let tombstone = started.tombstone.clone();
        let Background {
            tasks,
            barrier,
            leader_contact,
            change_lock,
        } = self.spawn_tasks(group, started, failures);
        let admission = Admission::new(
            config.proposals_in_flight_max,
            config.proposal_bytes_in_flight_max,
        );
        let inner = GroupInner {
            group,
            node: self.parts.id,
            senders: Arc::new(Senders::new(
                raft.clone(),
                &network,
                config,
                Arc::clone(&self.parts.observer),
            )),
            raft,
            state: storage.state,
            snapshots: storage.snapshots,
            machine: storage.machine,
            applied: storage.applied,
            leadership,
            admission,
            change_lock,
            barrier,
            meter: storage.meter,
            tasks,
            usage_waiter: usage.engines,
            leader_contact,
            followers: network.followers,
            acknowledged: network.acknowledged,
            rounds: self.rounds.clone(),
            election_timeout_max: config.election_timeout_max,
            tombstone,
            users: Arc::new(usage.users),
            _usage: usage.handles,
        };
        GroupHandle {
            inner: Arc::new(inner),
        }
    }
}

/// Publishes the group's leadership until it stops, and then its failure, if there was one.
async fn watch_group(
    group: GroupId,
    raft: GroupRaft,
    leadership: watch::Sender<Leadership>,
    failures: Failures,
) {
    if let Some(failure) = watch_leadership(group, raft, leadership).await {
        tracing::error!(%group, what = failure.what, "the group failed; this node must stop");
        failures.send_replace(Some(failure));
    }
}
