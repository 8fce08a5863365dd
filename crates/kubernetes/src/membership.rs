//! Adds the listed nodes to the cluster.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use eunoe_client::cluster_types::{AddNodeRequest, Node, NodeState};
use eunoe_client::{ClientError, Cluster};

use super::health;
use super::manager::Manager;
use super::release::{CLIENT_PORT, PEER_PORT};
use super::secrets::{CERT, Secret};
use super::wait::{self, Poll};
use super::workloads;

/// Refusals that end by themselves while nodes start, stop, move replicas or reshare the root key.
const TRANSIENT: [&str; 11] = [
    "CHANGE_UNDER_WAY",
    "GROUP_REFUSED",
    "NODE_ANSWERS",
    "NODE_SILENT",
    "NOT_JUDGED",
    "NO_MAJORITY",
    "NO_SPARE",
    "REPLICAS_MOVING",
    "SHARE_NEEDED",
    "TOO_FEW_HOLDERS",
    "UPGRADE_UNDER_WAY",
];

/// Repeats a change while the cluster refuses it for a transient reason.
pub(super) async fn change<T>(
    manager: &Manager,
    what: &str,
    call: impl AsyncFn() -> Result<T, ClientError>,
) -> Result<T, Failure> {
    output::note(what);
    wait::until(manager.release.step_timeout(), async || match call().await {
        Ok(value) => Ok(Poll::Done(value)),
        Err(error) if TRANSIENT.contains(&error.reason.as_ref()) => {
            Ok(Poll::Waiting(format!("{what}: {error}")))
        }
        Err(error) => Err(Failure::Client {
            prefix: format!("{what}: "),
            error,
        }),
    })
    .await
}

/// Admits and promotes the listed nodes, one at a time.
pub(super) async fn grow(manager: &mut Manager, cluster: &Cluster<'_>) -> Result<(), Failure> {
    let known = cluster.nodes().await?;
    for id in manager
        .release
        .nodes
        .iter()
        .map(|node| node.id)
        .collect::<Vec<_>>()
    {
        match known.iter().find(|node| node.id == id).map(Node::state) {
            Some(NodeState::Voter) => continue,
            Some(NodeState::Removed) => {
                return Err(Failure::usage(format!(
                    "node {id} was removed from the cluster. Drop it from nodes"
                )));
            }
            Some(NodeState::Learner) => {}
            // Adding a node that is leaving keeps it.
            Some(NodeState::Leaving | NodeState::Unspecified) | None => admit(manager, cluster, id).await?,
        }
        promote(manager, cluster, id).await?;
    }
    Ok(())
}

/// Promotes a learner, unless the control group has enough voters.
pub(super) async fn promote(manager: &Manager, cluster: &Cluster<'_>, id: u64) -> Result<(), Failure> {
    let nodes = cluster.nodes().await?;
    let voters = nodes.iter().filter(|node| node.state() == NodeState::Voter);
    let is_voter = voters.clone().any(|node| node.id == id);
    if !is_voter && voters.count() < manager.release.voters_max() {
        change(manager, &format!("promoting node {id}"), async || {
            cluster.promote_node(id).await
        })
        .await?;
    }
    Ok(())
}

async fn admit(manager: &mut Manager, cluster: &Cluster<'_>, id: u64) -> Result<(), Failure> {
    // A member that never ran could be removed only as lost.
    wait::until(manager.release.step_timeout(), async || {
        Ok(match workloads::list(manager).await?.get(&id) {
            Some(workload) if workload.is_running() && !workload.is_terminating() => Poll::Done(()),
            Some(workload) => Poll::Waiting(format!("node {id}: {}", workload.obstacle())),
            None => Poll::Waiting(format!("node {id} has no StatefulSet")),
        })
    })
    .await?;
    manager.record.node_mut(id).admitted = true;
    manager.save().await?;
    let release = &manager.release;
    let request = AddNodeRequest {
        client_address: release.address(id, CLIENT_PORT),
        peer_address: release.address(id, PEER_PORT),
        recovery: false,
        certificate: Secret::require(&manager.api, &release.object(id))
            .await?
            .file(CERT)?,
    };
    change(manager, &format!("adding node {id}"), async || {
        cluster.add_node(request.clone()).await
    })
    .await?;
    Ok(())
}

/// Waits until these nodes can be relied on.
pub(super) async fn settle(manager: &Manager, ids: &[u64]) -> Result<(), Failure> {
    wait::until(manager.release.step_timeout(), async || {
        let obstacle = health::obstacle(manager, &workloads::list(manager).await?, ids, usize::MAX);
        Ok(obstacle.map_or(Poll::Done(()), Poll::Waiting))
    })
    .await
}
