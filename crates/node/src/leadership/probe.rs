//! Measures the links to the voters, and collects their reports.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::Groups;
use eunoe_cluster::links::Answer;
use eunoe_cluster::node_error::NodeError;
use eunoe_types::NodeId;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};

/// Delay between two calls to a voter.
const INTERVAL: Duration = Duration::from_secs(1);
/// A new or returning voter is noticed within this time.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Calls each voter periodically. A slow link does not delay the probes of the others.
pub(crate) async fn probe_voters(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut probed = BTreeSet::new();
    let mut probes = FuturesUnordered::new();
    // The groups are gone when the node is shutting down.
    while let Ok(mut voters) = shared.groups().map(|groups| voters_of(&groups)) {
        voters.remove(&shared.config.node_id);
        shared.links.retain(&voters);
        for voter in voters {
            if probed.insert(voter) {
                probes.push(probe(&shared, voter));
            }
        }
        tokio::select! {
            biased;
            Some(voter) = probes.next() => drop(probed.remove(&voter)),
            () = sleep(RETRY_DELAY) => {}
        }
    }
    Ok(())
}

/// Returns the voters of the groups that this node stores.
pub(crate) fn voters_of(groups: &Groups) -> BTreeSet<NodeId> {
    groups
        .local()
        .into_iter()
        .flat_map(|group| group.leadership().members.voters)
        .collect()
}

/// Probes a voter, and returns it once the next probe is due.
async fn probe(shared: &NodeContext, voter: NodeId) -> NodeId {
    let started = Instant::now();
    let state = shared.peers.ping(voter).await.ok();
    let took = started.elapsed();
    let is_running = state.as_ref().is_some_and(|state| state.started);
    shared
        .headroom
        .record(voter, state.as_ref().and_then(|state| state.disk_headroom));
    shared
        .links
        .record(voter, state.map(|state| Answer { state, took }));
    if shared.links.needs_new_connection(voter) {
        let works = shared.peers.connects(voter).await;
        shared.links.record_new_connection(voter, works);
    }
    sleep(if is_running { INTERVAL } else { RETRY_DELAY }).await;
    voter
}
