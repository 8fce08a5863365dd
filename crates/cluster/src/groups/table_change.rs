//! Proposes changes of the replica table for background tasks, which repeat a step that fails.

use std::time::Duration;

use eunoe_core::control::{Command, GroupReplicas, ReplicaCommand, ReplicaReport, Reply};
use eunoe_types::GroupId;

use super::Groups;

/// How long a step waits for a barrier.
pub const BARRIER_TIMEOUT: Duration = Duration::from_secs(3);

/// Proposes a change of the table, and returns whether it was made and this node has applied it.
pub async fn propose(groups: &Groups, change: ReplicaCommand) -> bool {
    let reply = groups
        .propose_control(Command::Replicas(change).encode().into())
        .await;
    let is_done = reply.is_ok_and(|reply| matches!(Reply::decode(&reply), Ok(Reply::Done)));
    groups.control().read_barrier(BARRIER_TIMEOUT).await.is_ok() && is_done
}

/// Reports that the phase of this version of a group has ended, and returns whether the table has that now.
pub async fn end_phase(groups: &Groups, group: GroupId, nodes: &GroupReplicas) -> bool {
    let node = groups.control().node_id();
    let version = nodes.version;
    propose(
        groups,
        ReplicaCommand::PhaseEnded(ReplicaReport { node, group, version }),
    )
    .await
}
