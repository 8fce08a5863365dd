//! Retires the old cluster. The new node verifies that it has everything that it needs, then each old-cluster
//! node destroys its share, and its attestation is recorded in the new log.

use eunoe_cluster::config::Config;
use eunoe_cluster::custody::lost_vaults::{self, StoredEvidence};
use eunoe_cluster::vaults;
use eunoe_core::control;
use eunoe_store::{StateEngine as _, StateFactory as _};
use eunoe_types::{Fault, GroupId, NodeId};

use super::offline_control::OfflineControl;
use super::old_cluster::{self, Peer, ShareSource};
use super::target::Target;
use super::vault_copies::CopiedVault;
use super::{EmptiedVault, RestoreError, RestoreOptions, Restored, arena};
use crate::data_files;
use crate::tls::TlsMaterial;

/// Has the old-cluster nodes destroy their shares. Safe to interrupt and repeat: a node that has destroyed
/// its share keeps serving its attestation until that is recorded.
pub(super) async fn retire_old_cluster(
    config: &Config,
    options: &RestoreOptions,
    target: &Target,
    material: &TlsMaterial,
    mut restored: Restored,
) -> Result<Restored, RestoreError> {
    data_files::check_identity(config)?;
    let mut offline = open(config, target)?;
    let handed_over = |node: &control::NodeRow| restored.silent.contains(&node.id.0);
    let old_nodes = old_cluster::probe_all(&offline.view(), config, material, &handed_over).await?;
    for (old_node, _) in &old_nodes {
        if let ShareSource::Peer(peer) = &old_node.source
            && let Err(error) = retire_node(&mut offline, old_node.node, peer).await?
        {
            tracing::error!(node = %old_node.node, %error, "the node did not attest that its share is destroyed");
        }
    }
    let handed_over = std::mem::take(&mut restored.silent);
    for node in handed_over {
        let held = control::holder(&offline.view(), NodeId(node))?;
        let list = match held.is_none_or(|held| held.retired) {
            true => &mut restored.spoke,
            false => &mut restored.silent,
        };
        list.push(node);
    }
    let decommissions = empty_vaults(config, options, &offline, &mut restored)?;
    let mut holders = offline.blocking_holders_after(&decommissions)?;
    holders.retain(|node| *node != config.node_id);
    restored.in_the_way = holders.into_iter().map(|node| node.0).collect();
    Ok(restored)
}

/// Deletes the keys of the claimed vaults. Returns the commands that the node will propose by itself.
fn empty_vaults(
    config: &Config,
    options: &RestoreOptions,
    offline: &OfflineControl,
    restored: &mut Restored,
) -> Result<Vec<control::Command<'static>>, RestoreError> {
    let view = offline.view();
    let mut decommissions = Vec::new();
    for node in lost_vaults::unretired(&view)? {
        if control::vault_copy(&view, node)?.is_none_or(|row| row.copy.is_none()) {
            continue;
        }
        if restored.claimed.contains(&node.0)
            && let Some(vault) = CopiedVault::of(&view, node, config, options)?
        {
            vault.empty(config)?;
        }
        let Some(stored) = StoredEvidence::read(&config.data_dir, node)? else {
            restored.undeleted.push(node.0);
            continue;
        };
        let retained_until_ms = stored.evidence.retained_until_ms;
        decommissions.extend(retained_until_ms.map(|_| stored.command()));
        restored.emptied.push(EmptiedVault {
            node: node.0,
            retained_until_ms,
        });
    }
    Ok(decommissions)
}

/// Opens the state that the node will start with, and verifies that its vault can decrypt the key trees.
fn open(config: &Config, target: &Target) -> Result<OfflineControl, RestoreError> {
    let states = target.states(config)?;
    let offline = OfflineControl::reopen(states.open(GroupId::CONTROL)?, config)?;
    let stored = match control::replica_table(&offline.view())? {
        Some(table) if table.source.is_some() => 0,
        Some(table) => table.shards().count(),
        None => config.data_groups,
    };
    for group in 1..=stored {
        let state = states.open(GroupId(group))?;
        if state.applied()?.is_none() {
            return Err(Fault::broken("the state of a data group is missing").into());
        }
    }
    offline.check_root(&arena(config)?, &vaults::open(config, false)?)?;
    Ok(offline)
}

/// Retires one node. The inner error comes from that node.
async fn retire_node(
    offline: &mut OfflineControl,
    node: NodeId,
    peer: &Peer,
) -> Result<Result<(), tonic::Status>, RestoreError> {
    let attestation = match peer.forget_shares(false).await {
        Ok(attestation) => attestation,
        Err(status) => return Ok(Err(status)),
    };
    offline.record_attestation(node, &attestation)?;
    offline.flush()?;
    if let Err(status) = peer.forget_shares(true).await {
        tracing::info!(%node, %status, "the node may keep waiting and can be stopped: its share is destroyed");
    }
    Ok(Ok(()))
}
