//! The three jobs of an install or upgrade. The configuration checks run after `prepare`, and Helm applies its
//! objects after `resize`.

use std::collections::BTreeSet;

use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::{self, list};
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;

use super::manager::Manager;
use super::wait::{self, Poll};
use super::workloads::{self, Workloads};
use super::{
    credentials, health, key_change, leader_site, membership, plan, policies, pruning, removal, replicas,
    retained, rollout, volumes,
};

/// Changes no running node, except that it renews certificates that are due.
pub(super) async fn prepare(mut manager: Manager) -> Result<(), Failure> {
    let workloads = workloads::list(&manager).await?;
    note_members(&mut manager, &workloads);
    let ready = workloads.iter().filter(|(_, workload)| workload.is_ready());
    plan::check(
        &manager.release,
        &manager.record,
        &ready.map(|(id, _)| *id).collect::<BTreeSet<_>>(),
    )?;
    if workloads.is_empty() && !manager.release.is_restore() {
        require_volumes(&manager).await?;
    }
    let is_recovery = retained::is_starting(&manager).await?;
    volumes::to_grow(&manager, &workloads).await?;
    // The job of an upgrade that Helm stopped waiting for must not go on changing the cluster.
    manager
        .api
        .of::<Job>()
        .delete(&manager.release.object("finish"))
        .await?;
    if manager.record.realm.is_empty() {
        let nodes = manager.release.nodes.iter().chain(&manager.release.restore_from);
        manager.record.realm = match manager.release.realm.as_str() {
            "" if has_volumes(&manager, nodes.map(|node| node.id)).await? => {
                return Err(Failure::usage(
                    "the nodes have volumes already, so set the value realm to theirs. If the namespace was deleted, also \
                     set restore.retainedVolumes",
                ));
            }
            "" => hex(&random::<16>()?),
            given => given.to_owned(),
        };
    }
    manager.record.data_groups = manager.release.data_groups;
    if !manager.record.bootstrapped {
        manager.record.repeats_bootstrap = !workloads.is_empty();
        manager.record.joining = plan::joining(&manager.release);
    }
    credentials::provide(&mut manager).await?;
    policies::check(&manager, &workloads::ready(&manager, &workloads)).await?;
    if is_recovery {
        retained::start(&mut manager);
    }
    pruning::prevent(&manager).await?;
    volumes::exclude_from_snapshots(&manager).await?;
    // Only the first node of a restore may start by itself.
    manager.record.bootstrapped |= manager.release.is_restore();
    manager.save().await
}

pub(super) async fn resize(mut manager: Manager) -> Result<(), Failure> {
    let workloads = workloads::list(&manager).await?;
    workloads::end_hand_overs(&manager).await?;
    // All later steps need the operator's key, which may be revoked.
    key_change::change_client_keys(&mut manager).await?;
    if manager.release.is_restore() {
        for id in workloads.keys().filter(|id| !manager.release.lists(**id)) {
            workloads::stop(&manager, *id).await?;
        }
        // The other old nodes may be on lost machines, which never confirm that a pod has ended.
        for node in &manager.release.restore_from {
            workloads::await_end(&manager, node.id).await?;
        }
        return Ok(());
    }
    replicas::set_early(&manager, &workloads::ready(&manager, &workloads)).await?;
    removal::shrink(&mut manager, &workloads).await?;
    for id in volumes::to_grow(&manager, &workloads).await? {
        volumes::grow(&manager, id).await?;
    }
    Ok(())
}

pub(super) async fn finish(mut manager: Manager) -> Result<(), Failure> {
    rollout::repair(&manager).await?;
    let listed: Vec<u64> = manager.release.nodes.iter().map(|node| node.id).collect();
    let workloads = wait::until(manager.release.step_timeout(), async || {
        let workloads = workloads::list(&manager).await?;
        if !workloads::ready(&manager, &workloads).is_empty() {
            return Ok(Poll::Done(workloads));
        }
        let each = listed
            .iter()
            .filter_map(|id| health::obstacle(&manager, &workloads, &[*id], usize::MAX));
        Ok(Poll::Waiting(each.collect::<Vec<_>>().join("; ")))
    })
    .await?;
    note_members(&mut manager, &workloads);
    manager.save().await?;

    let members = if manager.release.operator_secret.is_some() {
        let ready = workloads::ready(&manager, &workloads);
        let client = manager.operator(&ready).await?;
        if !manager.release.has_own_certificates() {
            Box::pin(retained::finish(&mut manager, &client.cluster())).await?;
            Box::pin(key_change::repair(&mut manager, &client.cluster(), &ready)).await?;
        }
        // New members come first, so that a cluster that lost a node has a spare voter during the restarts.
        Box::pin(membership::grow(&mut manager, &client.cluster())).await?;
        listed
    } else {
        listed
            .into_iter()
            .filter(|id| manager.record.member(*id).is_some())
            .collect()
    };
    credentials::write_contexts(&manager, |_| true).await?;
    rollout::roll(&manager, &members).await?;
    manager
        .record
        .trust_bundle
        .clone_from(&manager.release.trust_bundle);
    manager.record.requires_policy = manager.release.requires_policy;
    manager.save().await?;
    if manager.release.operator_secret.is_some() {
        let client = manager.operator(&members).await?;
        Box::pin(key_change::change_node_keys(&mut manager, &client.cluster())).await?;
        replicas::set(&manager, &client.cluster()).await?;
        leader_site::set(&manager, &client.cluster()).await?;
        membership::settle(&manager, &members).await?;
    }
    pruning::prevent(&manager).await?;
    volumes::exclude_from_snapshots(&manager).await?;
    output::note(&format!("these nodes serve: {}", list(&members)));
    Ok(())
}

/// Records as members the nodes that serve and, when the cluster is first seen serving, those that it started
/// with.
fn note_members(manager: &mut Manager, workloads: &Workloads) {
    if !workloads.values().any(|workload| workload.is_ready()) {
        return;
    }
    let Manager { release, record, .. } = manager;
    // A release of an older chart has no record yet, and all its nodes may be members.
    let is_adopted = record.realm.is_empty();
    for (id, workload) in workloads {
        let joins =
            record.joining.contains(id) || release.nodes.iter().any(|node| node.id == *id && node.join);
        if workload.is_ready() || is_adopted || !(record.bootstrapped || joins) {
            record.node_mut(*id).admitted = true;
        }
    }
    record.bootstrapped = true;
}

/// After `helm uninstall` the record stays. Without their volumes, its members would wait for each other
/// indefinitely.
async fn require_volumes(manager: &Manager) -> Result<(), Failure> {
    let Manager { release, record, .. } = manager;
    if !record.bootstrapped || has_volumes(manager, record.nodes.keys().copied()).await? {
        return Ok(());
    }
    Err(Failure::local(format!(
        "the volumes of the realm {} are gone. To start a new, empty realm, run: kubectl delete configmap {}",
        record.realm,
        release.object("cluster")
    )))
}

async fn has_volumes(manager: &Manager, ids: impl Iterator<Item = u64>) -> Result<bool, Failure> {
    let claims = manager.api.of::<PersistentVolumeClaim>();
    for id in ids {
        if claims.get(&manager.release.claim(id)).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}
