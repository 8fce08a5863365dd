//! Removes the members that are no longer listed.

use std::collections::BTreeSet;

use eunoe_cli_common::failure::Failure;
use eunoe_client::cluster_types::{Node, NodeState, RemoveNodeRequest};

use super::manager::Manager;
use super::membership::{change, promote, settle};
use super::secrets::Secret;
use super::workloads::{self, Workloads};

/// Removes the nodes that are no longer listed from the cluster, and then from Kubernetes.
pub(super) async fn shrink(manager: &mut Manager, workloads: &Workloads) -> Result<(), Failure> {
    let known = manager.record.nodes.keys().chain(workloads.keys()).copied();
    let dropped: BTreeSet<u64> = known.filter(|id| !manager.release.lists(*id)).collect();
    let mut dropped = Vec::from_iter(dropped);
    // The cluster removes one node at a time, so an earlier removal goes first. A lost node is next, because it
    // weakens every majority.
    let Manager { release, record, .. } = &*manager;
    dropped.sort_by_key(|id| (record.removing != Some(*id), !release.lost_nodes.contains(id)));
    for id in dropped {
        let is_managed = manager.record.member(id).is_some() && manager.release.operator_secret.is_some();
        manager.record.removing = Some(id);
        manager.save().await?;
        if is_managed && remove(manager, id).await? {
            manager.record.removed.insert(id);
            delete_certificate(manager, &manager.release.object(id)).await?;
        }
        workloads::delete(manager, id).await?;
        manager.record.nodes.remove(&id);
        manager.record.removing = None;
        manager.save().await?;
    }
    Ok(())
}

/// Returns whether the node was ever a member.
async fn remove(manager: &Manager, id: u64) -> Result<bool, Failure> {
    let release = &manager.release;
    let workloads = workloads::list(manager).await?;
    let ready = workloads::ready(manager, &workloads);
    if ready.is_empty() {
        return Err(Failure::local(format!(
            "cannot remove node {id}: none of the listed nodes is ready"
        )));
    }
    let client = manager.operator(&ready).await?;
    let cluster = client.cluster();
    let state = match cluster
        .nodes()
        .await?
        .iter()
        .find(|node| node.id == id)
        .map(Node::state)
    {
        None => return Ok(false),
        Some(NodeState::Removed) => return Ok(true),
        Some(state) => state,
    };
    let lost = release.lost_nodes.contains(&id);
    if lost {
        workloads::stop(manager, id).await?;
    } else if state == NodeState::Leaving {
        // The checks of the first attempt have passed, and the node may be about to exit.
    } else if !workloads.get(&id).is_some_and(|workload| workload.is_running()) {
        return Err(Failure::local(format!(
            "node {id} does not run, so it cannot attest that it destroyed its keys. Start it or, if it will never \
             run again, list it in lostNodes"
        )));
    } else {
        // Learners replace the voters that were removed before.
        for id in &ready {
            promote(manager, &cluster, *id).await?;
        }
        settle(manager, &ready).await?;
    }
    let request = RemoveNodeRequest {
        node_id: id,
        lost,
        allow_no_spare: release.allow_no_spare,
        allow_data_loss: false,
    };
    let what = format!("removing node {id}");
    let Err(failure) = change(manager, &what, async || cluster.remove_node(request).await).await else {
        return Ok(true);
    };
    let nodes = cluster.nodes().await.unwrap_or_default();
    match nodes.iter().find(|node| node.id == id).map(Node::state) {
        Some(NodeState::Removed) => Ok(true),
        Some(NodeState::Leaving) => Err(Failure::local(format!(
            "{failure}\nThe cluster continues to remove node {id}. Upgrade again with the same values to resume"
        ))),
        _ => Err(failure),
    }
}

/// Deletes a Secret that the chart issued, and its Certificate.
pub(super) async fn delete_certificate(manager: &Manager, name: &str) -> Result<(), Failure> {
    if manager.release.has_own_certificates() {
        return Ok(());
    }
    if manager.release.issuer_ref.is_some() {
        manager.api.certificates().delete(name).await?;
    }
    Secret::delete(&manager.api, name).await
}
