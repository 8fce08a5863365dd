//! Replaces outdated pods one at a time.

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output;
use k8s_openapi::api::core::v1::Pod;

use super::health;
use super::manager::Manager;
use super::wait::{self, Poll};
use super::workloads::{self, Workloads};

/// Immediately replaces the pods that an upgrade may repair, and whose restart costs the cluster nothing.
pub(super) async fn repair(manager: &Manager) -> Result<(), Failure> {
    let Manager { release, record, .. } = manager;
    // The nodes of a cluster that never served may be waiting for one that is no longer listed.
    let repeats_bootstrap = record.repeats_bootstrap && !record.bootstrapped;
    for (&id, workload) in &observed(manager).await? {
        // With the user's own certificates, the record may lack a member.
        let is_new = !release.has_own_certificates() && record.member(id).is_none();
        let is_stale = workload.is_outdated() || (is_new && repeats_bootstrap);
        let is_dispensable = !workload.is_running() || is_new || release.nodes.len() == 1;
        if is_stale && is_dispensable && !workload.is_ready() {
            replace(manager, id).await?;
        }
    }
    Ok(())
}

/// Replaces each outdated pod once all other members can be relied on, and returns when all can.
pub(super) async fn roll(manager: &Manager, members: &[u64]) -> Result<(), Failure> {
    loop {
        let next = wait::until(manager.release.step_timeout(), async || {
            let workloads = observed(manager).await?;
            let outdated = workloads
                .iter()
                .filter(|(_, each)| each.is_outdated() && !each.is_terminating());
            // An unready node goes first, or it would keep all others waiting.
            let next = outdated
                .min_by_key(|(_, each)| each.is_ready())
                .map(|(id, _)| *id);
            let obstacle = match next {
                Some(id) => health::restart_obstacle(manager, &workloads, members, id),
                None => health::obstacle(manager, &workloads, members, usize::MAX),
            };
            Ok(obstacle.map_or(Poll::Done(next), Poll::Waiting))
        });
        match next.await? {
            Some(id) => replace(manager, id).await?,
            None => return Ok(()),
        }
    }
}

pub(super) async fn replace(manager: &Manager, id: u64) -> Result<(), Failure> {
    output::note(&format!("replacing the pod of node {id}"));
    manager.api.of::<Pod>().delete(&manager.release.pod(id)).await
}

/// Returns the listed nodes' workloads, once Kubernetes has seen their templates.
async fn observed(manager: &Manager) -> Result<Workloads, Failure> {
    wait::until(manager.release.step_timeout(), async || {
        let mut workloads = workloads::list(manager).await?;
        workloads.retain(|id, _| manager.release.lists(*id));
        Ok(match workloads.values().all(|workload| workload.is_observed()) {
            true => Poll::Done(workloads),
            false => Poll::Waiting("Kubernetes has not processed the StatefulSets".to_owned()),
        })
    })
    .await
}
