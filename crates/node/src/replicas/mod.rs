//! Moves the replicas of data groups between nodes (ADR 0038). The balancer or an operator changes the replica
//! table. Each node then starts and deletes its own replicas, and each group's leader changes its members. Every
//! step follows from stored state and can be repeated.

pub(crate) mod balancer;
pub mod disk;
pub(crate) mod local;
mod members;
pub mod operator;
pub(crate) mod split;
pub mod status;

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{Command, GroupReplicas, ReplicaCommand, ReplicaReport, Reply};
use eunoe_types::GroupId;

use crate::groups::Groups;

/// How long a step waits for a barrier.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(3);
/// The delay before a step is repeated.
const RETRY: Duration = Duration::from_millis(200);

/// Returns a group's nodes as of the time of the call. After a restart or a join, a node replays old tables.
async fn confirmed(groups: &Arc<Groups>, id: GroupId) -> Option<GroupReplicas> {
    groups.control().read_barrier(BARRIER_TIMEOUT).await.ok()?;
    groups.nodes_of(id)
}

/// Proposes a change of the table, and returns whether it was made and this node has applied it.
async fn propose(groups: &Groups, change: ReplicaCommand) -> bool {
    let reply = groups
        .propose_control(Command::Replicas(change).encode().into())
        .await;
    let is_done = reply.is_ok_and(|reply| matches!(Reply::decode(&reply), Ok(Reply::Done)));
    groups.control().read_barrier(BARRIER_TIMEOUT).await.is_ok() && is_done
}

/// Reports that the phase of this version of a group has ended, and returns whether the table has that now.
pub(crate) async fn end_phase(groups: &Groups, group: GroupId, nodes: &GroupReplicas) -> bool {
    let (node, version) = (groups.control().node_id(), nodes.version);
    propose(
        groups,
        ReplicaCommand::PhaseEnded(ReplicaReport { node, group, version }),
    )
    .await
}
