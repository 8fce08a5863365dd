//! Draining a node without an election.

use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::transfer_leadership;
use eunoe_cluster::node_error::NodeError;
use eunoe_raft::GroupHandle;
use eunoe_types::{GroupId, NodeId};

use crate::leadership::candidates::{Candidates, suspended};
use crate::leadership::steering::transfer_to_first;

/// How often a node checks whether it leads while it is suspended.
const INTERVAL: Duration = Duration::from_secs(2);

/// Transfers all of this node's leaderships. It accepts none back until it restarts. Returns the groups that
/// it still leads.
#[boxed]
pub async fn drain(shared: &Arc<NodeContext>) -> Vec<GroupId> {
    shared.set_draining();
    let Ok(groups) = shared.groups() else {
        return Vec::new();
    };
    let candidates = Candidates::collect(shared, &groups);
    let led: Vec<GroupHandle> = groups
        .local()
        .into_iter()
        .filter(|group| group.leadership().is_leader)
        .collect();
    let transfers = led
        .iter()
        .map(async |group| match give_up(group, &candidates).await {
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
async fn give_up(group: &GroupHandle, candidates: &Candidates) -> Option<NodeId> {
    let best = candidates.rank(group).best();
    match transfer_to_first(group, &best).await {
        Some(to) => Some(to),
        None => transfer_leadership(group, &[candidates.suspended(), &best].concat()).await,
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
