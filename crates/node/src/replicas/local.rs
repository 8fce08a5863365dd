//! Starts and deletes this node's replicas as the replica table assigns them, and chooses the route to each group.

use std::sync::Arc;
use std::time::Duration;

use eunoe_chat::messaging::Hub;
use eunoe_cluster::backup::setup::BackupHandle;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{Groups, wait_changed};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::Machine;
use eunoe_core::control::{self, GroupPhase, GroupReplicas, ReplicaCommand, ReplicaReport};
use eunoe_raft::{GroupHandle, RaftNode, ReadError};
use eunoe_types::{Fault, GroupId};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};

use super::{BARRIER_TIMEOUT, RETRY, confirmed, members, propose, split};

/// Interval between warnings while recovery to the committed index is in progress.
const RECOVERY_REPORT: Duration = Duration::from_secs(30);
/// Number of stored replicas that start together.
const CONCURRENT_STARTS: usize = 8;

/// This node's replicas of the data groups.
#[derive(Clone)]
pub(crate) struct LocalReplicas {
    pub(crate) shared: Arc<NodeContext>,
    pub(crate) backups: BackupHandle,
    pub(crate) hub: Arc<Hub>,
    pub(crate) raft: RaftNode,
    pub(crate) machine: Arc<dyn Machine>,
    /// For tests: no route is ever local.
    pub(crate) reads_remotely: bool,
}

/// Waits until a group has applied what it had applied before this process started.
pub(crate) async fn recover(group: &GroupHandle) {
    while let Err(error) = group.wait_recovered(RECOVERY_REPORT).await {
        if error == ReadError::Stopped {
            // The task that monitors the groups reports the cause and shuts the node down.
            std::future::pending::<()>().await;
        }
        tracing::warn!(group = %group.id(), "the group has not recovered to its committed index yet");
    }
}

/// The child of the split in progress has the highest id, and its parent may be the child of an earlier one.
fn is_child(groups: &Groups, id: GroupId) -> bool {
    groups.shards().count() == id.0
}

impl LocalReplicas {
    /// Starts the replicas that are on disk, or all of them unless this node knows of a replica table. The child of a
    /// split that it does not know of yet starts when it does.
    pub(crate) async fn start_stored(&self, control: &GroupHandle) -> Result<Vec<GroupHandle>, NodeError> {
        let table = control.with_view(control::replica_table)??;
        let config = &self.shared.config;
        let count = table
            .as_ref()
            .map_or(config.data_groups, |table| table.shards().count());
        let has_table = table.is_some();
        let mut starts = Vec::new();
        for id in (1..=count).map(GroupId).filter(|_| !config.recovery) {
            let stored = self.raft.stored(id);
            if !stored.is_abandoned && (stored.has_entries || !(has_table || stored.was_deleted)) {
                starts.push(self.raft.start_group(id, Arc::clone(&self.machine)));
            }
        }
        // After a crash, each applies the entries that its state had not flushed.
        Ok(stream::iter(starts)
            .buffered(CONCURRENT_STARTS)
            .try_collect()
            .await?)
    }

    /// Follows the table from now on. Without one, it first waits for the replicas to recover, because no other
    /// node needs to be able to answer queries then. The control group must have recovered.
    pub(crate) async fn follow_table(&self) -> Result<(), NodeError> {
        if self.shared.config.recovery {
            return Ok(());
        }
        let groups = self.shared.groups()?;
        for replica in groups.replicas() {
            let mut table = groups.watch_table();
            let has_table = async { table.wait_for(Option::is_some).await.is_ok() };
            tokio::select! {
                biased;
                _ = has_table => {}
                () = recover(&replica) => self.route(&groups, replica.id(), Some(replica.clone()))?,
            }
        }
        let mut shards = groups.watch_shards();
        let local = self.clone();
        let mut followed = 0;
        self.shared.spawn(async move {
            while let Ok(map) = shards.wait_for(|map| map.count() > followed).await {
                for id in (followed + 1..=map.count()).map(GroupId) {
                    local.shared.spawn(local.clone().follow(id));
                    local
                        .shared
                        .spawn(members::follow_table(Arc::clone(&local.shared), id));
                }
                followed = map.count();
            }
            Ok(())
        });
        Ok(())
    }

    async fn follow(self, id: GroupId) -> Result<(), NodeError> {
        let mut table = self.shared.groups()?.watch_table();
        let mut awaited = 0;
        // The groups are gone when the node is shutting down.
        while let Ok(groups) = self.shared.groups() {
            table.mark_unchanged();
            let is_done = self.step(&groups, id, &mut awaited).await?;
            drop(groups);
            if !is_done {
                wait_changed(&mut table, RETRY).await;
            } else if table.changed().await.is_err() {
                break;
            }
        }
        Ok(())
    }

    /// Returns whether the replica and the route match the table. `awaited` is the last recovery of the group for which
    /// this process has awaited the leases.
    async fn step(&self, groups: &Arc<Groups>, id: GroupId, awaited: &mut u32) -> Result<bool, NodeError> {
        let (own, Some(nodes)) = (self.shared.config.node_id, groups.nodes_of(id)) else {
            return Ok(true);
        };
        if !nodes.is_settled_on(own) || nodes.is_recovering() {
            self.route(groups, id, None)?;
        }
        let replica = groups.replica(id);
        let is_unloaded = nodes.phase == GroupPhase::Unloaded;
        let deletes = nodes.deleting.contains(&own);
        let runs = nodes.is_holder(own) && !is_unloaded;
        let loads = nodes.is_settled_on(own) && is_unloaded;
        if replica.is_some() != runs || deletes || loads {
            // The last replica of a group is the source of its recovery.
            let must_delete = replica.is_some() && !nodes.is_recovering();
            drop(replica);
            if confirmed(groups, id).await.as_ref() != Some(&nodes) {
                return Ok(false);
            }
            match (runs, loads && !must_delete) {
                (true, _) => self.create(groups, id, &nodes).await?,
                (false, true) => self.load(groups, id, &nodes, awaited).await?,
                (false, false) => self.delete(groups, id, deletes.then_some(nodes.version)).await?,
            }
            return Ok(false);
        }
        let is_due = nodes.is_settled_on(own) && !self.reads_remotely && groups.with_id(id).is_remote();
        let Some(replica) = replica.filter(|_| is_due) else {
            return Ok(true);
        };
        let has_caught_up = replica.read_barrier(BARRIER_TIMEOUT).await.is_ok();
        // The group may have been recovered on other nodes meanwhile.
        let has_caught_up = has_caught_up
            && groups
                .nodes_of(id)
                .is_some_and(|now| now.recovery == nodes.recovery);
        self.route(groups, id, has_caught_up.then_some(replica))?;
        Ok(has_caught_up)
    }

    fn route(&self, groups: &Groups, id: GroupId, replica: Option<GroupHandle>) -> Result<(), Fault> {
        let group = groups.with_id(id);
        let replica = replica.filter(|_| !self.reads_remotely);
        if group.is_remote() == replica.is_none() {
            return Ok(());
        }
        // The subscriptions may have missed changes that only the former route reports.
        group.switch(replica, || self.hub.replaced())
    }

    async fn create(&self, groups: &Groups, id: GroupId, nodes: &GroupReplicas) -> Result<(), NodeError> {
        // Its log may get entries with ciphertext that the other files are purged of.
        self.shared.record_snapshot_install();
        // During a split, the child runs only with a copy of the parent. Later, its leader sends a snapshot.
        if nodes.phase == GroupPhase::Splitting && !self.raft.stored(id).has_entries && is_child(groups, id) {
            let Some(parent) = nodes.parent.and_then(|parent| groups.replica(parent)) else {
                return Ok(());
            };
            if !(split::await_frozen(&parent, id).await? && self.raft.copy_group(&parent, id).await?) {
                return Ok(());
            }
            failpoint::reached(Failpoint::ChildCopied);
        }
        groups.add_replica(self.raft.start_group(id, Arc::clone(&self.machine)).await?);
        self.shared.record_snapshot_install();
        tracing::info!(group = %id, "started a replica");
        failpoint::reached(Failpoint::ReplicaStarted);
        Ok(())
    }

    /// Deletes a replica, and reports that if this `version` of the group's nodes waits for it.
    async fn delete(&self, groups: &Groups, id: GroupId, version: Option<u64>) -> Result<(), NodeError> {
        groups.remove_replica(id);
        self.raft.delete_group(id).await?;
        // The log's files still have its entries.
        self.shared.record_snapshot_install();
        if let Some(version) = version {
            failpoint::reached(Failpoint::ReplicaDeleted);
            let report = ReplicaReport {
                node: self.shared.config.node_id,
                group: id,
                version,
            };
            if propose(groups, ReplicaCommand::Deleted(report)).await {
                tracing::info!(group = %id, "deleted a replica");
            }
        }
        Ok(())
    }
}
