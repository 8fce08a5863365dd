//! Applies the value `replicas`. The cluster then moves the replicas by itself.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{FailureDomain, SetReplicasRequest};

use super::manager::Manager;
use super::membership;
use super::release::Replicas;

/// Tries once before the members change, so that new nodes receive only their part, and so that a lower number lets
/// nodes leave. The cluster may first need the new nodes or the new image.
pub(super) async fn set_early(manager: &Manager, ready: &[u64]) -> Result<(), Failure> {
    if let Some(replicas) = manager.release.replicas.as_ref().filter(|_| !ready.is_empty()) {
        let client = manager.operator(ready).await?;
        if let Err(error) = client.cluster().set_replicas(request(replicas)).await {
            output::note(&format!("the replicas are set later: {error}"));
        }
    }
    Ok(())
}

pub(super) async fn set(manager: &Manager, cluster: &Cluster<'_>) -> Result<(), Failure> {
    if let Some(replicas) = &manager.release.replicas {
        let what = format!("setting {} replicas", replicas.count);
        membership::change(manager, &what, async || {
            cluster.set_replicas(request(replicas)).await
        })
        .await?;
    }
    Ok(())
}

fn request(replicas: &Replicas) -> SetReplicasRequest {
    let domain = match replicas.failure_domain.as_deref() {
        Some("place") => FailureDomain::Place,
        Some(_) => FailureDomain::Facility,
        None => FailureDomain::Unspecified,
    };
    SetReplicasRequest {
        replicas: replicas.count,
        manual: None,
        failure_domain: domain.into(),
        replace_after_seconds: replicas.replace_after_seconds,
    }
}
