//! Draining a node without an election, and moving leaderships to the preferred node.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::{Groups, transfer_leadership};
use eunoe_cluster::node_error::NodeError;
use eunoe_raft::GroupHandle;
use eunoe_types::{GroupId, NodeId};
use tokio::time::Instant;

use super::step_down::{rank, suspended, transfer_to_best};

/// How often leader balance is checked.
const INTERVAL: Duration = Duration::from_secs(2);
/// A newly elected leader keeps its group for at least this long, so that leadership does not flap.
const MIN_TENURE: Duration = Duration::from_secs(6);
/// Leadership is not transferred to a preferred leader that lags by more entries than this.
const LAG_MAX: u64 = 10_000;

/// Transfers all of this node's leaderships. It accepts none back until it restarts. Returns the groups that
/// it still leads.
pub async fn drain(shared: &Arc<NodeContext>) -> Vec<GroupId> {
    shared.set_draining();
    let Ok(groups) = shared.groups() else {
        return Vec::new();
    };
    let suspended = suspended(&groups);
    let led: Vec<GroupHandle> = groups
        .local()
        .into_iter()
        .filter(|group| group.leadership().is_leader)
        .collect();
    let transfers = led
        .iter()
        .map(async |group| match give_up(shared, group, &suspended).await {
            Some(to) => {
                tracing::info!(group = %group.id(), %to, "leadership transferred");
                None
            }
            None => Some(group.id()),
        });
    futures::future::join_all(transfers)
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// Transfers leadership of a group to one of the best other voters, or else to any that is not suspended.
async fn give_up(shared: &NodeContext, group: &GroupHandle, suspended: &[NodeId]) -> Option<NodeId> {
    let ranking = rank(shared, group, suspended);
    match transfer_to_best(group, &ranking).await {
        Some(to) => Some(to),
        None => {
            let barred = [suspended.to_vec(), ranking.best()].concat();
            transfer_leadership(group, &barred).await
        }
    }
}

/// Transfers leadership of the control group whenever this node leads it while suspended. It may be elected
/// if no other node runs for election. It grants no leases then, so it must lead only until it finds a
/// successor.
pub(crate) async fn step_down_while_suspended(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    loop {
        tokio::time::sleep(INTERVAL).await;
        // The groups are gone when the node is shutting down.
        let Ok(groups) = shared.groups() else {
            return Ok(());
        };
        let control = groups.control();
        if shared.is_suspended()
            && control.leadership().is_leader
            && let Some(to) = transfer_leadership(control, &suspended(&groups)).await
        {
            tracing::info!(%to, "control group leadership transferred to a node that is not suspended");
        }
    }
}

/// Moves leaderships to their preferred nodes for as long as the node runs.
pub(crate) async fn balance_leaders(shared: Arc<NodeContext>) {
    let mut since: Vec<(GroupId, Instant)> = Vec::new();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let Ok(groups) = shared.groups() else { continue };
        if shared.is_draining() || shared.is_suspended() {
            continue;
        }
        since.retain(|(id, _)| groups.get(*id).is_some_and(|group| group.leadership().is_leader));
        for group in groups.local().iter().filter(|group| group.leadership().is_leader) {
            let led_since = match since.iter().find(|(id, _)| *id == group.id()) {
                Some((_, led_since)) => *led_since,
                None => {
                    since.push((group.id(), Instant::now()));
                    continue;
                }
            };
            if led_since.elapsed() >= MIN_TENURE
                && let Some(preferred) = preferred(&groups, group)
                && rank(&shared, group, &suspended(&groups)).is_best(preferred)
            {
                try_transfer(&shared, group, preferred).await;
            }
        }
    }
}

/// Returns the node that should lead a group instead of this one.
fn preferred(groups: &Groups, group: &GroupHandle) -> Option<NodeId> {
    let members = group.leadership().members;
    if members.is_changing() {
        return None;
    }
    let placed = groups.nodes_of(group.id()).map(|nodes| nodes.leader);
    let preferred = placed.or(members.by_preference().first().copied());
    preferred.filter(|preferred| *preferred != group.node_id() && members.is_voter(*preferred))
}

async fn try_transfer(shared: &NodeContext, group: &GroupHandle, to: NodeId) {
    let caught_up = |replica: &eunoe_raft::Replication| replica.node == to && replica.lag <= LAG_MAX;
    if !group.status().replication.iter().any(caught_up) {
        return;
    }
    // A node of an earlier release may prefer another leader, and hand the group back.
    match shared.peers.ping(to).await {
        Ok(state) if state.unsealed && !state.draining && state.prefers_one_leader => {}
        Ok(_) | Err(_) => return,
    }
    match group.transfer_leader(to, Duration::from_secs(5)).await {
        Ok(()) => tracing::info!(group = %group.id(), %to, "leadership transferred to the preferred node"),
        Err(error) => tracing::debug!(group = %group.id(), %to, %error, "leadership was not transferred"),
    }
}
