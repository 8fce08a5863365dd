//! Replaces the key of each node whose `keyGeneration` changed.

use eunoe_cli_common::certificates::pin;
use eunoe_cli_common::failure::Failure;
use eunoe_client::Cluster;
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;

use super::issuer::{Holder, Issuer, Renewal};
use super::manager::Manager;
use super::membership;
use super::release::Node;
use super::secrets::{CA, CERT, KEY, Secret};
use super::wait::{self, Poll};

pub(super) async fn change_keys(manager: &mut Manager, cluster: &Cluster<'_>) -> Result<(), Failure> {
    for node in manager.release.nodes.clone() {
        let member = manager.record.member(node.id);
        if member.is_some_and(|member| member.key_generation < node.key_generation) {
            change_key(manager, cluster, &node).await?;
        }
    }
    Ok(())
}

async fn change_key(manager: &mut Manager, cluster: &Cluster<'_>, node: &Node) -> Result<(), Failure> {
    let id = node.id;
    // The new key has a Secret of its own until the peers accept it, so that a repeated run finds it again.
    let name = manager
        .release
        .object(format!("{id}-key-{}", node.key_generation));
    let existing = Secret::read(&manager.api, &name).await?;
    let next = Issuer::open(manager, Renewal::IfDue)
        .await?
        .issue(manager, &name, existing, Holder::Node(id, &node.site))
        .await?;
    let (files, key) = (next.identity()?, pin(&next.public_key()?));

    let what = format!("announcing the new key of node {id}");
    membership::change(manager, &what, async || {
        cluster.change_node_key(files.cert.clone()).await
    })
    .await?;
    let current = Secret::require(&manager.api, &manager.release.object(id)).await?;
    let entry = manager.record.node_mut(id);
    entry.spki_sha256 = pin(&current.public_key()?);
    entry.next_spki_sha256 = Some(key.clone());
    manager.save().await?;

    install(manager, current, &files, (id, &key)).await?;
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
    (entry.spki_sha256, entry.next_spki_sha256, entry.key_generation) = (key, None, node.key_generation);
    manager.save().await?;
    membership::delete_certificate(manager, &name).await
}

async fn install(
    manager: &Manager,
    mut current: Secret,
    files: &super::secrets::Identity,
    (id, key): (u64, &str),
) -> Result<(), Failure> {
    current
        .update(
            &manager.api,
            &[(CA, &files.ca), (CERT, &files.cert), (KEY, &files.key)],
        )
        .await?;
    // A change to the pod makes the kubelet update its volumes now, instead of within two minutes.
    let annotation = json!({"metadata": {"annotations": {"eunoe/key": key}}});
    manager
        .api
        .of::<Pod>()
        .patch(&manager.release.pod(id), &annotation)
        .await
        .map(drop)
}
