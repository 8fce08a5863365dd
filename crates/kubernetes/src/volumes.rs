//! Grows the nodes' volumes.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use serde_json::json;

use super::api::{CLAIMS, STATEFUL_SETS};
use super::manager::Manager;
use super::wait::{self, Poll};
use super::workloads::Workloads;

fn request(manager: &Manager) -> serde_json::Value {
    json!({"spec": {"resources": {"requests": {"storage": manager.release.storage_size}}}})
}

/// Returns the nodes whose volumes must grow. It changes nothing, and fails if Kubernetes would refuse.
pub(super) fn to_grow(manager: &Manager, workloads: &Workloads) -> Result<Vec<u64>, Failure> {
    let (release, mut ids) = (&manager.release, Vec::new());
    for (id, workload) in workloads.iter().filter(|(id, _)| release.lists(**id)) {
        let size =
            &workload.set["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"];
        if *size == release.storage_size {
            continue;
        }
        let claim = manager
            .api
            .try_patch(CLAIMS, &release.claim(*id), &request(manager));
        let claim = claim.map_err(|error| Failure::io("change storage.size", &error))?;
        // Kubernetes stores 1024Gi as 1Ti.
        if claim.is_none_or(|claim| claim["spec"]["resources"]["requests"]["storage"] != *size) {
            ids.push(*id);
        }
    }
    Ok(ids)
}

/// A StatefulSet's claim template is immutable, so this deletes the set and leaves its pod running. Helm then
/// creates the set again, which adopts the pod.
pub(super) async fn grow(manager: &Manager, id: u64) -> Result<(), Failure> {
    let (api, release) = (&manager.api, &manager.release);
    output::note(&format!(
        "requesting {} for the volume of node {id}",
        release.storage_size
    ));
    if api.get(CLAIMS, &release.claim(id))?.is_some() {
        api.patch(CLAIMS, &release.claim(id), &request(manager))?;
    }
    api.orphan(STATEFUL_SETS, &release.object(id))?;
    wait::until(release.step_timeout(), async || {
        let set = api.get(STATEFUL_SETS, &release.object(id))?;
        Ok(set.map_or(Poll::Done(()), |_| {
            Poll::Waiting(format!("the StatefulSet of node {id} still exists"))
        }))
    })
    .await
}
