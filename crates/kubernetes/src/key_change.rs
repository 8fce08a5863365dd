//! Replaces the key of each node and client whose `keyGeneration` was raised.

use eunoe_cli_common::certificates::pin;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use eunoe_client::Cluster;
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;

use super::issuer::{Holder, Issuer, Renewal};
use super::manager::Manager;
use super::release::Node;
use super::removal::delete_certificate;
use super::secrets::{CERT, Secret};
use super::wait::{self, Poll};
use super::{credentials, membership, rollout};

/// How a node gets its new key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Loading {
    WhileRunning,
    /// A node that its peers refuse cannot learn that the key is announced, and loads it only at a start.
    ByRestart,
}

pub(super) async fn change_client_keys(manager: &mut Manager) -> Result<(), Failure> {
    for client in credentials::clients(&manager.release)? {
        if manager.record.client_keys.get(&client.secret).unwrap_or(&0) >= &client.key_generation {
            continue;
        }
        // No client's name contains a dot.
        let name = format!("{}.key-{}", client.secret, client.key_generation);
        let next = next_key(manager, &name, client.holder()).await?;
        let mut current = Secret::require(&manager.api, &client.secret).await?;
        current.take_identity(&manager.api, &next).await?;
        output::note(&format!("the Secret {} has a new key", client.secret));
        manager
            .record
            .client_keys
            .insert(client.secret, client.key_generation);
        manager.save().await?;
        delete_certificate(manager, &name).await?;
    }
    Ok(())
}

/// Changes the keys of the members that are revoked or not `ready`, for which all later steps would wait.
pub(super) async fn repair(
    manager: &mut Manager,
    cluster: &Cluster<'_>,
    ready: &[u64],
) -> Result<(), Failure> {
    let known = cluster.status().await?.nodes;
    for node in manager.release.nodes.clone() {
        let is_revoked = known.iter().any(|each| each.id == node.id && each.key_revoked);
        if is_due(manager, &node) && (is_revoked || !ready.contains(&node.id)) {
            change_key(manager, cluster, &node, Loading::ByRestart).await?;
        } else if is_revoked {
            return Err(Failure::usage(format!(
                "the key of node {} is revoked. Raise its keyGeneration or, if its machine is compromised, replace \
                 it with lostNodes",
                node.id
            )));
        }
    }
    Ok(())
}

pub(super) async fn change_node_keys(manager: &mut Manager, cluster: &Cluster<'_>) -> Result<(), Failure> {
    for node in manager.release.nodes.clone() {
        if is_due(manager, &node) {
            change_key(manager, cluster, &node, Loading::WhileRunning).await?;
        }
    }
    Ok(())
}

fn is_due(manager: &Manager, node: &Node) -> bool {
    let member = manager.record.member(node.id);
    member.is_some_and(|member| member.key_generation < node.key_generation)
}

/// A new key has a Secret of its own until it is in use, so that a repeated run finds it again.
async fn next_key(manager: &Manager, name: &str, holder: Holder<'_>) -> Result<Secret, Failure> {
    let existing = Secret::read(&manager.api, name).await?;
    let issuer = Issuer::open(manager, Renewal::IfDue).await?;
    issuer.issue(manager, name, existing, holder).await
}

async fn change_key(
    manager: &mut Manager,
    cluster: &Cluster<'_>,
    node: &Node,
    loading: Loading,
) -> Result<(), Failure> {
    let id = node.id;
    let name = manager
        .release
        .object(format!("{id}-key-{}", node.key_generation));
    let next = next_key(manager, &name, Holder::Node(id, &node.site)).await?;
    let certificate = next.file(CERT)?;
    let key = pin(&next.public_key()?);

    let what = format!("announcing the new key of node {id}");
    membership::change(manager, &what, async || {
        cluster.change_node_key(certificate.clone()).await
    })
    .await?;
    let mut current = Secret::require(&manager.api, &manager.release.object(id)).await?;
    let entry = manager.record.node_mut(id);
    entry.spki_sha256 = pin(&current.public_key()?);
    entry.next_spki_sha256 = Some(key.clone());
    manager.save().await?;

    current.take_identity(&manager.api, &next).await?;
    if loading == Loading::ByRestart {
        rollout::replace(manager, id).await?;
    } else {
        // A change to the pod makes the kubelet update its volumes now, instead of within two minutes.
        let annotation = json!({"metadata": {"annotations": {"eunoe/key": key}}});
        manager
            .api
            .of::<Pod>()
            .patch(&manager.release.pod(id), &annotation)
            .await?;
    }
    wait::until(manager.release.step_timeout(), async || {
        let is_used = cluster
            .nodes()
            .await?
            .iter()
            .any(|node| node.id == id && node.spki_sha256 == key);
        Ok(if is_used {
            Poll::Done(())
        } else {
            Poll::Waiting(format!("node {id} has not loaded its new key"))
        })
    })
    .await?;

    let entry = manager.record.node_mut(id);
    entry.spki_sha256 = key;
    entry.next_spki_sha256 = None;
    entry.key_generation = node.key_generation;
    manager.save().await?;
    delete_certificate(manager, &name).await
}
