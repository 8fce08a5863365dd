//! The task that moves leaderships.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_raft::{GroupHandle, Replication};
use eunoe_types::{GroupId, NodeId};
use futures::future::join_all;
use tokio::time::{Instant, sleep};

use super::candidates::Candidates;
use super::tenure::{Handover, Role, Tenure};

/// How often the voters are ranked.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a successor may take to catch up, and then to be elected.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
/// A voter that lacks more entries than this is unlikely to catch up in time.
const LAG_MAX: u64 = 10_000;

/// Hands each group over when another node should lead it, and leaves its elections to others while this node is
/// outranked.
pub(crate) async fn steer_leaders(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut tenures = BTreeMap::<GroupId, Tenure>::new();
    loop {
        sleep(INTERVAL).await;
        // The groups are gone when the node is shutting down.
        let Ok(groups) = shared.groups() else {
            return Ok(());
        };
        let candidates = Candidates::collect(&shared, &groups);
        let local = groups.local();
        // A suspended node cannot lead a data group, and has its own rule for the control group.
        let is_suspended = candidates.suspended().contains(&shared.config.node_id);
        tenures.retain(|id, _| !is_suspended && local.iter().any(|group| group.id() == *id));
        let now = Instant::now();
        let mut handovers = Vec::new();
        for group in local {
            if is_suspended {
                group.defer_elections(None);
                continue;
            }
            let tenure = tenures.entry(group.id()).or_default();
            let handover = tenure.observe(now, role_in(&group), &candidates.rank(&group));
            group.defer_elections(tenure.outranked_since());
            handovers.extend(handover.map(|handover| hand_over(&shared, group, handover)));
        }
        let resting = tenures.iter().filter(|(_, tenure)| tenure.is_resting(now));
        shared.links.set_resting(resting.map(|(id, _)| *id).collect());
        drop((candidates, groups));
        join_all(handovers).await;
    }
}

fn role_in(group: &GroupHandle) -> Role {
    if !group.leadership().is_leader {
        Role::Follower
    } else if group.leads_without_quorum() {
        Role::LeaderWithoutQuorum
    } else {
        Role::Leader
    }
}

async fn hand_over(shared: &NodeContext, group: GroupHandle, handover: Handover) {
    match handover {
        Handover::StepDown { to, why } => {
            if let Some(to) = transfer_to_first(&group, &to).await {
                tracing::warn!(group = %group.id(), %to, why, "leadership transferred to a better node");
            }
        }
        Handover::Return(to) => return_to(shared, &group, to).await,
    }
}

/// Transfers the leadership to the first of these voters that accepts it, and returns that one. Those that lag are
/// tried last.
pub(crate) async fn transfer_to_first(group: &GroupHandle, successors: &[NodeId]) -> Option<NodeId> {
    let mut successors = successors.to_vec();
    successors.sort_by_key(|to| !is_caught_up(group, *to));
    for to in successors {
        match group.transfer_leader(to, TRANSFER_TIMEOUT).await {
            Ok(()) => return Some(to),
            Err(error) => tracing::info!(group = %group.id(), %to, %error, "leadership transfer failed"),
        }
    }
    None
}

fn is_caught_up(group: &GroupHandle, node: NodeId) -> bool {
    let is_it = |replica: &Replication| replica.node == node && replica.lag <= LAG_MAX;
    group.status().replication.iter().any(is_it)
}

async fn return_to(shared: &NodeContext, group: &GroupHandle, to: NodeId) {
    if shared.is_draining() || group.leadership().members.is_changing() || !is_caught_up(group, to) {
        return;
    }
    // The node may have started to shut down since its report.
    match shared.peers.ping(to).await {
        Ok(state) if state.unsealed && !state.draining => {}
        Ok(_) | Err(_) => return,
    }
    match group.transfer_leader(to, TRANSFER_TIMEOUT).await {
        Ok(()) => tracing::info!(group = %group.id(), %to, "leadership transferred to the preferred node"),
        Err(error) => tracing::debug!(group = %group.id(), %to, %error, "leadership was not transferred"),
    }
}
