//! The Raft groups as the services use them. Commands are forwarded to the leader, and data group operations are
//! batched into shared log entries. A data group is read through queries, which run on this node or on another.

mod batcher;
mod clients;
mod data_group;
mod held;
mod membership;
mod pacer;
mod proposal;
mod proposer;
mod query_error;
mod recoveries;
mod remote;
mod route;
pub mod serve;
mod shortcuts;
mod survivors;
pub mod table_change;
mod traffic;
pub mod usage;

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::control::{GroupReplicas, ReplicaTable};
use eunoe_core::data::Query;
use eunoe_core::{ShardMap, ShardRange, control, data};
use eunoe_raft::{GroupHandle, Turn, watch};
use eunoe_types::{ConversationId, Fault, GroupId, Kid, VirtualShard};
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use crate::clock::cluster_clock::ClusterClock;
use crate::peer::calls::Peers;
pub use batcher::COMMAND_BYTES;
use clients::{ClientParts, Clients};
pub use data_group::DataGroup;
pub(crate) use held::while_held;
pub use membership::{ChangeError, change, change_locally, transfer_leadership};
use pacer::Pacer;

pub use proposal::propose_as_leader;
pub use proposer::may_propose;
pub use proposer::{may_propose_data, needs_voter};
pub use query_error::{QueryError, RemoteError};
use recoveries::Recoveries;
pub use remote::Following;
pub use remote::RemoteParts;
use route::Route;
use serve::ChangeStreams;
pub use shortcuts::Chained;
pub use traffic::Traffic;

/// How long a caller's operation waits for a leader. Shorter than an SDK attempt, so that the caller learns
/// that there is no leader.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(8);
/// Minimum time for an operation that was queued behind a command that found no leader.
const PROPOSE_TIMEOUT_MIN: Duration = Duration::from_secs(1);
/// The timeout for commands that no caller submitted and for control group commands, which may involve more
/// work.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(15);

/// Why a command has no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// Too many writes are queued. The command had no effect.
    #[error("too many writes are waiting")]
    Overloaded,
    /// No leader was found in time. It had no effect.
    #[error("no leader was found in time")]
    NoLeader,
    /// It may or may not take effect.
    #[error("the outcome is unknown")]
    Unknown,
    /// The node is stopping. It had no effect.
    #[error("the node is stopping")]
    Stopped,
    /// The leader accepts the command only from another node, because this one is suspended or would be
    /// readmitting itself. It had no effect.
    #[error("only another node may propose this command")]
    OtherNode,
    /// The group is being restored or recovered. It had no effect.
    #[error("the group is not loaded yet")]
    Unloaded,
}

/// Waits for `watched` to change, for at most `timeout`. If the sender is dropped, waits for the full
/// timeout, so that the caller does not retry in a busy loop.
pub async fn wait_changed<T>(watched: &mut watch::Receiver<T>, timeout: Duration) {
    let waiting = async {
        if watched.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    };
    let _changed_or_timed_out = tokio::time::timeout(timeout, waiting).await;
}

/// The reply to a submitted operation.
pub type Submitted = oneshot::Receiver<Result<data::Reply, SubmitError>>;

/// The replica table as this node has applied it, if the cluster has one.
pub type Table = Option<Arc<ReplicaTable>>;

/// The realm's groups, and this node's replicas of them.
pub struct Groups {
    control: GroupHandle,
    replicas: RwLock<BTreeMap<GroupId, GroupHandle>>,
    table: watch::Sender<Table>,
    clients: Clients,
    recoveries: Recoveries,
    /// Reports the changes in this node's replicas to other nodes.
    pub changes: ChangeStreams,
    /// Admits the chunks of uploads.
    pub pacer: Pacer,
    clock: ClusterClock,
}

impl Groups {
    /// Wraps this node's replicas, in a realm that was created with `count` data groups. Every route is remote until it
    /// is switched. The batchers' tasks end when the groups are dropped.
    pub fn new(
        control: GroupHandle,
        count: u32,
        replicas: Vec<GroupHandle>,
        remote: RemoteParts,
        traffic: Traffic,
        peers: Peers,
        tasks: &TaskTracker,
    ) -> Arc<Self> {
        let table = watch::Sender::default();
        let parts = ClientParts {
            control: control.clone(),
            table: table.subscribe(),
            peers,
            remote,
            tasks: tasks.clone(),
        };
        Arc::new(Self {
            clients: Clients::start(count, parts),
            control,
            replicas: RwLock::new(
                replicas
                    .into_iter()
                    .map(|replica| (replica.id(), replica))
                    .collect(),
            ),
            table,
            recoveries: Recoveries::new(),
            changes: ChangeStreams::default(),
            pacer: Pacer::new(traffic),
            clock: ClusterClock::default(),
        })
    }

    /// The control group.
    pub fn control(&self) -> &GroupHandle {
        &self.control
    }

    /// Returns a key's state, as far as this node has applied it.
    pub fn key_state(&self, kid: &Kid) -> Result<Option<control::KeyStateRow>, Fault> {
        self.control.with_view(|view| control::key_state(view, kid))?
    }

    /// Returns whether a key is in use, as far as this node has applied it.
    pub fn is_in_use(&self, kid: Kid) -> Result<bool, Fault> {
        self.control.with_view(|view| control::is_in_use(view, kid))?
    }

    /// The cluster's time, which continues from the time that the control group stores.
    pub fn clock(&self) -> &ClusterClock {
        &self.clock
    }

    /// All data groups, wherever they are stored, in the order of their shards.
    pub fn data(&self) -> Vec<DataGroup<'_>> {
        let ranges = self.shards().ranges();
        ranges.into_iter().map(|shards| self.of_shards(shards)).collect()
    }

    /// The shards of the data groups. After a control barrier, they are current.
    pub fn shards(&self) -> Arc<ShardMap> {
        Arc::clone(&self.clients.shards.borrow())
    }

    /// Subscribes to the assignment of shards to groups, which a split changes.
    pub fn watch_shards(&self) -> watch::Receiver<Arc<ShardMap>> {
        self.clients.shards.subscribe()
    }

    /// This node's replicas of data groups, for work on its own files and on the groups that it leads.
    pub fn replicas(&self) -> Vec<GroupHandle> {
        self.lock_replicas().values().cloned().collect()
    }

    fn lock_replicas(&self) -> RwLockReadGuard<'_, BTreeMap<GroupId, GroupHandle>> {
        self.replicas.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// This node's replica of a data group. Its deletion waits until the handle is dropped.
    pub fn replica(&self, id: GroupId) -> Option<GroupHandle> {
        self.lock_replicas().get(&id).cloned()
    }

    /// Records that this node has started a replica.
    pub fn add_replica(&self, replica: GroupHandle) {
        self.replicas
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(replica.id(), replica);
    }

    /// Records that this node no longer runs a replica.
    pub fn remove_replica(&self, id: GroupId) {
        self.replicas
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&id);
    }

    /// The groups that this node stores, the control group first.
    pub fn local(&self) -> Vec<GroupHandle> {
        std::iter::once(self.control.clone())
            .chain(self.replicas())
            .collect()
    }

    /// The groups that every node is a member of, the control group first.
    pub fn common(&self) -> Vec<GroupHandle> {
        match self.table() {
            Some(_) => vec![self.control.clone()],
            None => self.local(),
        }
    }

    /// One of the groups that this node stores.
    pub fn get(&self, id: GroupId) -> Option<GroupHandle> {
        match id.is_control() {
            true => Some(self.control.clone()),
            false => self.replica(id),
        }
    }

    /// The replica table. After a control barrier, it is current.
    pub fn table(&self) -> Table {
        self.table.borrow().clone()
    }

    /// The nodes of a data group, if there is a table.
    pub fn nodes_of(&self, id: GroupId) -> Option<GroupReplicas> {
        self.table()?.group(id).cloned()
    }

    /// Subscribes to the replica table.
    pub fn watch_table(&self) -> watch::Receiver<Table> {
        self.table.subscribe()
    }

    /// Reads the table from the control group's state again.
    pub fn reload_table(&self) -> Result<(), Fault> {
        let read = self.control.with_view(control::replica_table)??;
        let version = |table: Option<&ReplicaTable>| table.map(|it| it.version);
        if let Some(newer) = read
            .as_ref()
            .filter(|it| Some(it.version) > version(self.table().as_deref()))
        {
            // First, so that every group in the table can be reached.
            self.clients.grow(newer.shards());
            self.leave_recovered(newer)?;
        }
        let has_changed = self.table.send_if_modified(|table| {
            // Two callers may overtake each other.
            let is_newer = version(read.as_ref()) > version(table.as_deref());
            if is_newer {
                *table = read.map(Arc::new);
            }
            is_newer
        });
        // Last, so that what is read under a new number comes from the recovered group.
        if let Some(table) = self.table().filter(|_| has_changed) {
            self.recoveries.update(&table);
        }
        Ok(())
    }

    /// Whether a query of a serving node may have gone to another node.
    pub fn may_be_remote(&self) -> bool {
        self.clients.parts.remote.is_only_route || self.table.borrow().is_some()
    }

    /// The data group that has, or had, exactly these shards.
    pub fn of_shards(&self, shards: ShardRange) -> DataGroup<'_> {
        let clients = &self.clients;
        DataGroup { clients, shards }
    }

    /// The data group of a virtual shard.
    pub fn of_shard(&self, shard: VirtualShard) -> DataGroup<'_> {
        self.of_shards(ShardRange::of(shard))
    }

    /// The data group of a conversation.
    pub fn of(&self, conversation: &ConversationId) -> DataGroup<'_> {
        self.of_shard(conversation.shard())
    }

    /// The data group with an id, which must be in the table or that of a local replica.
    pub fn with_id(&self, id: GroupId) -> DataGroup<'_> {
        let shards = self.clients.shards.borrow().shards(id);
        self.of_shards(shards.expect("the map has every group of the table"))
    }

    /// Asks the whole group that has a shard. Also returns the first shard of the next group, so that a scan in the
    /// order of the shards misses and repeats nothing when a group splits.
    pub async fn ask_from<Q: Query>(
        &self,
        shard: VirtualShard,
        query: impl Fn() -> Q,
    ) -> Result<(Q::Answer, Option<VirtualShard>), QueryError> {
        loop {
            let group = self.of_shard(shard).whole();
            match group.ask(query()).await {
                Err(error) if error.is_split() => {}
                answer => return Ok((answer?, group.shards().last().0.checked_add(1).map(VirtualShard))),
            }
        }
    }

    /// Sorts items into the groups of their conversations, and keeps their order in each.
    pub fn by_group<T>(
        &self,
        items: impl IntoIterator<Item = T>,
        conversation: impl Fn(&T) -> ConversationId,
    ) -> Vec<(DataGroup<'_>, Vec<T>)> {
        let mut sorted = BTreeMap::<ShardRange, Vec<T>>::new();
        for item in items {
            let shards = self.of(&conversation(&item)).whole().shards();
            sorted.entry(shards).or_default().push(item);
        }
        sorted
            .into_iter()
            .map(|(shards, items)| (self.of_shards(shards), items))
            .collect()
    }

    /// Submits an operation. A conversation's operations take effect in submission order. Waits for queue
    /// capacity until `deadline`.
    pub async fn submit(
        &self,
        conversation: &ConversationId,
        operation: Vec<u8>,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        self.of(conversation)
            .client()
            .batcher
            .submit(None, operation, None, deadline)
            .await
    }

    /// Submits two operations for one command. Each takes effect by itself. The reply is that of the second, unless
    /// the first is rejected.
    pub async fn submit_pair(
        &self,
        conversation: &ConversationId,
        first: Vec<u8>,
        second: Vec<u8>,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        self.of(conversation)
            .client()
            .batcher
            .submit(Some(first), second, None, deadline)
            .await
    }

    /// Submits a large, non-urgent operation. It is not ordered with respect to those of [`Groups::submit`].
    pub async fn submit_bulk(
        &self,
        conversation: &ConversationId,
        operation: Vec<u8>,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        self.of(conversation)
            .client()
            .bulk
            .submit(None, operation, None, deadline)
            .await
    }

    /// Fails if a conversation's group is too far behind for another message of this tenant.
    pub fn admit(&self, conversation: &ConversationId, tenant: Kid) -> Result<(), SubmitError> {
        let is_admitted = self.of(conversation).client().batcher.backlog.admits(tenant);
        is_admitted.then_some(()).ok_or(SubmitError::Overloaded)
    }

    /// Like [`Self::submit`], for messages that were [admitted](Self::admit).
    pub async fn submit_admitted(
        &self,
        conversation: &ConversationId,
        tenant: Kid,
        operation: Vec<u8>,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        let batcher = &self.of(conversation).client().batcher;
        batcher.submit(None, operation, Some(tenant), deadline).await
    }

    /// Proposes a command to the control group's leader. It may be retried, so the command must be
    /// idempotent.
    pub async fn propose_control(&self, command: Bytes) -> Result<Bytes, SubmitError> {
        self.propose_control_in(&mut Turn::default(), command).await
    }

    /// Like [`Self::propose_control`], for a routine command. It shares a round, and followers apply it later.
    pub async fn propose_control_in(&self, turn: &mut Turn, command: Bytes) -> Result<Bytes, SubmitError> {
        proposal::propose(
            || Route::Local(self.control.clone()),
            &self.clients.parts.peers,
            turn,
            command,
            Instant::now() + COMMAND_TIMEOUT,
        )
        .await
    }
}
