//! Replaces outdated pods one at a time.

use super::api::PODS;
use super::health;
use super::manager::Manager;
use super::wait::{self, Poll};
use super::workloads::{self, Workloads};
use crate::common::failure::Failure;
use crate::common::output;

/// Replaces the outdated pods whose node does not run. That costs no vote, and lets an upgrade repair them.
pub(super) async fn repair(manager: &Manager) -> Result<(), Failure> {
    for (id, workload) in observed(manager).await? {
        if workload.is_outdated() && !workload.is_running() {
            replace(manager, id)?;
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
            let others: Vec<u64> = members.iter().copied().filter(|id| Some(*id) != next).collect();
            Ok(health::obstacle(manager, &workloads, &others).map_or(Poll::Done(next), Poll::Waiting))
        });
        match next.await? {
            Some(id) => replace(manager, id)?,
            None => return Ok(()),
        }
    }
}

fn replace(manager: &Manager, id: u64) -> Result<(), Failure> {
    output::note(&format!("replacing the pod of node {id}"));
    manager.api.delete(PODS, &manager.release.pod(id))
}

/// Returns the listed nodes' workloads, once Kubernetes has seen their templates.
async fn observed(manager: &Manager) -> Result<Workloads, Failure> {
    wait::until(manager.release.step_timeout(), async || {
        let mut workloads = workloads::list(manager)?;
        workloads.retain(|id, _| manager.release.lists(*id));
        Ok(match workloads.values().all(|workload| workload.is_observed()) {
            true => Poll::Done(workloads),
            false => Poll::Waiting("Kubernetes has not processed the StatefulSets".to_owned()),
        })
    })
    .await
}
