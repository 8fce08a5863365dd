//! Recovers a cluster from its retained volumes after its namespace was deleted. The nodes' TLS keys were in Secrets,
//! so they get new ones, which they accept from each other until the cluster has recorded them.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use eunoe_client::Cluster;
use eunoe_client::cluster_types::NodeState;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;

use super::manager::Manager;
use super::membership;
use super::secrets::{CERT, Secret};
use super::wait::{self, Poll};

/// Returns whether this install starts a recovery. Fails unless every node has a claim: Kubernetes would give it an
/// empty volume.
pub(super) async fn is_starting(manager: &Manager) -> Result<bool, Failure> {
    let Manager {
        api, release, record, ..
    } = manager;
    if !release.retained_volumes || record.bootstrapped {
        return Ok(false);
    }
    for node in &release.nodes {
        let claim = release.claim(node.id);
        if api.of::<PersistentVolumeClaim>().get(&claim).await?.is_none() {
            return Err(Failure::usage(format!(
                "restore.retainedVolumes needs the claim {claim}. Bind it to the old volume of node {0} or, if that \
                 is gone, leave node {0} out of nodes",
                node.id
            )));
        }
    }
    Ok(true)
}

/// Records the nodes as members of a cluster that has served. Their keys must be in the record.
pub(super) fn start(manager: &mut Manager) {
    let Manager { release, record, .. } = manager;
    for node in &release.nodes {
        record.node_mut(node.id).admitted = true;
    }
    record.bootstrapped = true;
    record.repeats_bootstrap = false;
    record.joining.clear();
    record.has_unrecorded_keys = true;
}

/// Has the cluster record each node's new key. That needs all members, so it waits for the upgrade that removes those
/// without a volume.
pub(super) async fn finish(manager: &mut Manager, cluster: &Cluster<'_>) -> Result<(), Failure> {
    if !manager.record.has_unrecorded_keys {
        return Ok(());
    }
    let mut members = cluster.nodes().await?;
    members.retain(|node| node.state() != NodeState::Removed);
    let absent = Vec::from_iter(
        members
            .iter()
            .map(|node| node.id)
            .filter(|id| !manager.release.lists(*id)),
    );
    for id in &absent {
        manager.record.node_mut(*id).admitted = true;
        output::note(&format!(
            "node {id} is still a member: list it in lostNodes, and upgrade"
        ));
    }
    if absent.is_empty() {
        for member in members {
            let key = manager.record.node_mut(member.id).spki_sha256.clone();
            if member.spki_sha256 != key {
                record_key(manager, cluster, member.id, &key).await?;
            }
        }
        manager.record.has_unrecorded_keys = false;
    }
    manager.save().await
}

async fn record_key(manager: &Manager, cluster: &Cluster<'_>, id: u64, key: &str) -> Result<(), Failure> {
    let secret = Secret::require(&manager.api, &manager.release.object(id)).await?;
    let certificate = secret.file(CERT)?;
    let what = format!("announcing the new key of node {id}");
    membership::change(manager, &what, async || {
        cluster.change_node_key(certificate.clone()).await
    })
    .await?;
    wait::until(manager.release.step_timeout(), async || {
        let nodes = cluster.nodes().await?;
        Ok(
            match nodes.iter().any(|node| node.id == id && node.spki_sha256 == key) {
                true => Poll::Done(()),
                false => Poll::Waiting(format!("node {id} has not confirmed its new key")),
            },
        )
    })
    .await
}
