//! Moves the replicas of data groups between nodes (ADR 0038). The balancer or an operator changes the replica
//! table. Each node then starts and deletes its own replicas, and each group's leader changes its members. Every
//! step follows from stored state and can be repeated.

pub(crate) mod balancer;
pub mod disk;
mod loading;
pub(crate) mod local;
mod members;
pub mod operator;
pub mod recovery;
pub(crate) mod split;
pub mod status;

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::groups::Groups;
use eunoe_cluster::groups::table_change::{BARRIER_TIMEOUT, end_phase, propose};
use eunoe_core::control::GroupReplicas;
use eunoe_types::GroupId;

/// The delay before a step is repeated.
const RETRY: Duration = Duration::from_millis(200);

/// Returns a group's nodes as of the time of the call. After a restart or a join, a node replays old tables.
async fn confirmed(groups: &Arc<Groups>, id: GroupId) -> Option<GroupReplicas> {
    groups.control().read_barrier(BARRIER_TIMEOUT).await.ok()?;
    groups.nodes_of(id)
}
