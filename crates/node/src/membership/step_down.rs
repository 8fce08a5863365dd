//! Keeps a node from leading while it is sealed or cannot be called, if another voter would lead better.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::{Groups, Ranking, transfer_leadership};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control;
use eunoe_raft::GroupHandle;
use eunoe_types::{GroupId, NodeId};
use futures::future::join_all;
use tokio::time::{Instant, sleep};

/// Delay between two rounds of calls to the voters.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the voters are ranked.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long a leader must be outranked before it steps down. Nodes notice the same event at different times,
/// and unseal at different times.
const GRACE: Duration = Duration::from_secs(3);

/// Calls all voters periodically. Each answer states which nodes that voter can call.
pub(crate) async fn probe_voters(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    loop {
        // The groups are gone when the node is shutting down.
        let Ok(mut voters) = shared.groups().map(|groups| voters_of(&groups)) else {
            return Ok(());
        };
        voters.remove(&shared.config.node_id);
        shared.reachability.retain(&voters);
        let mut probes = Vec::new();
        for voter in voters {
            probes.push(probe(&shared, voter));
        }
        join_all(probes).await;
        sleep(PROBE_INTERVAL).await;
    }
}

/// Returns the voters of the groups that this node stores.
pub(crate) fn voters_of(groups: &Groups) -> BTreeSet<NodeId> {
    groups
        .local()
        .into_iter()
        .flat_map(|group| group.leadership().members.voters)
        .collect()
}

async fn probe(shared: &NodeContext, voter: NodeId) {
    let answer = shared.peers.ping(voter).await.ok();
    shared
        .headroom
        .record(voter, answer.as_ref().and_then(|state| state.disk_headroom));
    shared.reachability.record(voter, answer);
}

/// Returns the nodes that must not lead. Empty if the state cannot be read, in which case this node is about
/// to shut down.
pub(super) fn suspended(groups: &Groups) -> Vec<NodeId> {
    let suspended = groups.control().with_view(control::suspended);
    suspended.ok().and_then(Result::ok).unwrap_or_default()
}

/// Ranks the voters of a group as its leaders.
pub(super) fn rank(shared: &NodeContext, group: &GroupHandle, suspended: &[NodeId]) -> Ranking {
    let own = shared.config.node_id;
    let unsealed = shared.keyring.unsealed().is_ok();
    let voters = group.leadership().members.voters;
    shared.reachability.rank(own, unsealed, &voters, suspended)
}

/// Transfers leadership of a group to one of the best other voters. Returns the new leader.
pub(super) async fn transfer_to_best(group: &GroupHandle, ranking: &Ranking) -> Option<NodeId> {
    let best = ranking.best();
    let mut barred = group.leadership().members.voters;
    barred.retain(|voter| !best.contains(voter));
    transfer_leadership(group, &barred).await
}

/// Gives up the leadership of each group, and leaves its elections to others, while this node is outranked.
pub(crate) async fn step_down_while_outranked(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut outranked: BTreeMap<GroupId, Instant> = BTreeMap::new();
    loop {
        sleep(INTERVAL).await;
        // The groups are gone when the node is shutting down.
        let Ok(groups) = shared.groups() else {
            return Ok(());
        };
        let suspended = suspended(&groups);
        // A suspended node cannot lead a data group, and has its own rule for the control group.
        let is_suspended = suspended.contains(&shared.config.node_id);
        let mut transfers = Vec::new();
        for group in groups.local() {
            let ranking = rank(&shared, &group, &suspended);
            if is_suspended || !ranking.is_outranked() {
                outranked.remove(&group.id());
                group.defer_elections(None);
                continue;
            }
            let since = *outranked.entry(group.id()).or_insert_with(Instant::now);
            group.defer_elections(Some(since));
            if since.elapsed() >= GRACE && group.leadership().is_leader {
                transfers.push(step_down(group.clone(), ranking));
            }
        }
        drop(groups);
        join_all(transfers).await;
    }
}

async fn step_down(group: GroupHandle, ranking: Ranking) {
    if let Some(to) = transfer_to_best(&group, &ranking).await {
        let why = ranking.reason();
        tracing::warn!(group = %group.id(), %to, why, "leadership transferred to a better node");
    }
}
