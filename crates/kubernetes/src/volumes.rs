//! Grows and labels the nodes' volumes.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use serde_json::json;

use super::manager::Manager;
use super::pruning;
use super::wait::{self, Poll};
use super::workloads::Workloads;

fn request(manager: &Manager) -> serde_json::Value {
    json!({"spec": {"resources": {"requests": {"storage": manager.release.storage_size}}}})
}

fn size_of_claim(claim: &PersistentVolumeClaim) -> Option<&str> {
    let requests = claim.spec.as_ref()?.resources.as_ref()?.requests.as_ref()?;
    Some(requests.get("storage")?.0.as_str())
}

fn size_in_template(set: &StatefulSet) -> Option<&str> {
    size_of_claim(set.spec.as_ref()?.volume_claim_templates.as_ref()?.first()?)
}

/// Returns the nodes whose volumes must grow. It changes nothing, and fails if Kubernetes would refuse.
pub(super) async fn to_grow(manager: &Manager, workloads: &Workloads) -> Result<Vec<u64>, Failure> {
    let release = &manager.release;
    let mut ids = Vec::new();
    let claims = manager.api.of::<PersistentVolumeClaim>();
    for (id, workload) in workloads.iter().filter(|(id, _)| release.lists(**id)) {
        let size = size_in_template(&workload.set);
        if size == Some(release.storage_size.as_str()) {
            continue;
        }
        let claim = claims.try_patch(&release.claim(*id), &request(manager)).await;
        let claim = claim.map_err(|error| Failure::io("change storage.size", &error))?;
        // Kubernetes stores 1024Gi as 1Ti.
        if claim.is_none_or(|claim| size_of_claim(&claim) != size) {
            ids.push(*id);
        }
    }
    Ok(ids)
}

/// A StatefulSet's claim template is immutable, so this deletes the set and leaves its pod running. Helm then
/// creates the set again, which adopts the pod.
pub(super) async fn grow(manager: &Manager, id: u64) -> Result<(), Failure> {
    let api = &manager.api;
    let release = &manager.release;
    let claims = api.of::<PersistentVolumeClaim>();
    let sets = api.of::<StatefulSet>();
    output::note(&format!(
        "requesting {} for the volume of node {id}",
        release.storage_size
    ));
    if claims.get(&release.claim(id)).await?.is_some() {
        claims.patch(&release.claim(id), &request(manager)).await?;
    }
    api.of::<Pod>()
        .patch_if_present(&release.pod(id), &pruning::patch())
        .await?;
    sets.orphan(&release.object(id)).await?;
    wait::until(release.step_timeout(), async || {
        let set = sets.get(&release.object(id)).await?;
        Ok(set.map_or(Poll::Done(()), |_| {
            Poll::Waiting(format!("the StatefulSet of node {id} still exists"))
        }))
    })
    .await
}

/// Makes Velero skip the claims and their volumes, because a snapshot of a vault undoes erasures. A StatefulSet's claim
/// template is immutable, so the chart cannot set the label.
pub(super) async fn exclude_from_snapshots(manager: &Manager) -> Result<(), Failure> {
    let label = json!({"metadata": {"labels": {"velero.io/exclude-from-backup": "true"}}});
    let claims = manager.api.of::<PersistentVolumeClaim>();
    for id in manager.record.nodes.keys() {
        let claim = claims
            .patch_if_present(&manager.release.claim(*id), &label)
            .await?;
        let volume = claim.and_then(|claim| claim.spec?.volume_name);
        if let Some(volume) = volume.filter(|_| manager.release.labels_volumes) {
            manager.api.volumes().patch(&volume, &label).await?;
        }
    }
    Ok(())
}
