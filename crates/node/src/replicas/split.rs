//! Splits a data group (ADR 0040). The parent's leader freezes it, waits until the child has started, and resumes it.
//! Each step follows from the table and the parent's state, so any leader can continue.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{Groups, wait_changed};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::ShardRange;
use eunoe_core::control::{GroupReplicas, ReplicaTable};
use eunoe_core::data::{Operation, SplitRow, SplitStep};
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, GroupId, NodeId};
use futures::future::join_all;
use tokio::time::{sleep, timeout};

use super::{BARRIER_TIMEOUT, RETRY, end_phase};

/// How long the parent stays frozen for a replica beyond the majority. One that is too late receives the whole child.
const GRACE: Duration = Duration::from_secs(1);
/// How often a replica is checked while the group is frozen.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Continues the splits of the groups that this node leads, until it stops.
pub(crate) async fn follow_table(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut changed = shared.groups()?.watch_table();
    // The groups are gone when the node is shutting down.
    while let Ok(groups) = shared.groups() {
        changed.mark_unchanged();
        let split = groups.table().and_then(|table| {
            let parent = table.groups.last()?.parent?;
            Some((groups.replica(parent)?, table.child_of(parent)?, table))
        });
        let has_advanced = match split {
            Some((parent, child, table)) => Some(
                parent.leadership().is_leader && advance(&shared, &groups, &parent, child, &table).await?,
            ),
            None => None,
        };
        drop(groups);
        match has_advanced {
            Some(true) => {}
            Some(false) => wait_changed(&mut changed, RETRY).await,
            None if changed.changed().await.is_err() => break,
            None => {}
        }
    }
    Ok(())
}

/// Takes the next step, and returns whether it did.
async fn advance(
    shared: &NodeContext,
    groups: &Groups,
    parent: &GroupHandle,
    child: GroupId,
    table: &ReplicaTable,
) -> Result<bool, Fault> {
    let id = parent.id();
    let map = table.shards();
    let (Some(nodes), Some(kept), Some(given), Ok(_)) = (
        table.group(id),
        map.shards(id),
        map.shards(child),
        parent.read_barrier(BARRIER_TIMEOUT).await,
    ) else {
        return Ok(false);
    };
    let propose = async |step| {
        groups
            .with_id(id)
            .propose_one(&Operation::Split(step))
            .await
            .is_ok()
    };
    let (is_done, reached) = match parent.with_view(SplitRow::read)?? {
        // This node replays an old table.
        Some(own) if own.shards != kept && kept.covers(own.shards) => return Ok(false),
        Some(own) if own.frozen_for() == Some(child) => {
            // Only replicas with a copy run the child, so a majority has one once it commits an entry.
            if groups.with_id(child).propose_nothing().await.is_err() {
                return Ok(false);
            }
            let _all_or_late = timeout(GRACE, await_replicas(shared, child, nodes)).await;
            (propose(SplitStep::Resume(child)).await, Failpoint::ParentResumed)
        }
        Some(own) if own.shards == kept => (end_phase(groups, id, nodes).await, Failpoint::SplitEnded),
        Some(_) | None => {
            let members = parent.leadership().members;
            let is_settled = !members.is_changing()
                && members.learners().next().is_none()
                && members.nodes.keys().eq(&nodes.replicas);
            let Some(shards) = ShardRange::new(kept.first().0, given.last().0).filter(|_| is_settled) else {
                return Ok(false);
            };
            (
                propose(SplitStep::Freeze { child, shards }).await,
                Failpoint::ParentFrozen,
            )
        }
    };
    failpoint::reached_if(reached, || is_done);
    Ok(is_done)
}

/// Waits until every node of the child runs it or does not respond.
async fn await_replicas(shared: &NodeContext, child: GroupId, nodes: &GroupReplicas) {
    let lacks_it = async |node: NodeId| match node == shared.config.node_id {
        true => shared.group(child).is_none(),
        false => (shared.peers.describe_replicas(node).await)
            .is_ok_and(|answer| answer.groups.iter().all(|group| group.id != child.0)),
    };
    join_all(nodes.replicas.iter().copied().map(async |node| {
        while lacks_it(node).await {
            sleep(POLL_INTERVAL).await;
        }
    }))
    .await;
}

/// Waits briefly until this node's replica of the parent is frozen for `child`, and returns whether it is.
pub(super) async fn await_frozen(parent: &GroupHandle, child: GroupId) -> Result<bool, Fault> {
    let frozen = async {
        while !parent.is_frozen_for(child)? {
            sleep(POLL_INTERVAL).await;
            // A follower learns of commits late, unless it asks.
            let _passed_or_not = parent.read_barrier(BARRIER_TIMEOUT).await;
        }
        Ok(true)
    };
    timeout(BARRIER_TIMEOUT, frozen).await.unwrap_or(Ok(false))
}
