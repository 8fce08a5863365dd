//! Retires the old cluster. The new node verifies that it has everything that it needs, then each old-cluster
//! node destroys its share, and its attestation is recorded in the new log.

use eunoe_core::control;
use eunoe_node::config::Config;
use eunoe_node::custody::vaults;
use eunoe_store::{StateEngine as _, StateFactory as _};
use eunoe_types::{Fault, GroupId, NodeId};

use super::offline_control::Alone;
use super::old_cluster::{self, Former};
use super::target::Target;
use super::{RestoreError, Restored, arena};
use crate::data_files;
use crate::tls::TlsMaterial;

/// Has the old-cluster nodes destroy their shares. Safe to interrupt and repeat: a node that has destroyed
/// its share keeps serving its attestation until that is recorded.
pub(super) async fn dismiss(
    config: &Config,
    target: &Target,
    material: &TlsMaterial,
    mut restored: Restored,
) -> Result<Restored, RestoreError> {
    data_files::check_identity(config)?;
    let mut alone = open(config, target)?;
    let gave = |node: &control::NodeRow| restored.silent.contains(&node.id.0);
    let formers = old_cluster::ask(&alone.view(), config, material, &gave).await?;
    for (former, _) in &formers {
        if let Err(error) = dismiss_one(&mut alone, former).await? {
            tracing::error!(node = %former.node, %error, "the node did not attest that its share is destroyed");
        }
    }
    let gave = std::mem::take(&mut restored.silent);
    for node in gave {
        let held = control::holder(&alone.view(), NodeId(node))?;
        let list = match held.is_none_or(|held| held.retired) {
            true => &mut restored.spoke,
            false => &mut restored.silent,
        };
        list.push(node);
    }
    let epoch = control::epoch(&alone.view())?.map_or(0, |epoch| epoch.epoch);
    let keepers = control::Standing::read(&alone.view())?.keepers(epoch);
    let former = keepers.into_iter().filter(|node| *node != config.node_id);
    restored.in_the_way = former.map(|node| node.0).collect();
    Ok(restored)
}

/// Opens the state that the node will start with, and verifies that its vault can decrypt the key trees.
fn open(config: &Config, target: &Target) -> Result<Alone, RestoreError> {
    let states = target.states(config)?;
    for group in 1..=config.data_groups {
        let state = states.open(GroupId(group))?;
        if state.applied()?.is_none() {
            return Err(Fault::broken("the state of a data group is missing").into());
        }
    }
    let alone = Alone::reopen(states.open(GroupId::CONTROL)?, config)?;
    alone.check_root(&arena(config)?, &vaults::open(config, false)?)?;
    Ok(alone)
}

/// Retires one node. The inner error comes from that node.
async fn dismiss_one(alone: &mut Alone, former: &Former) -> Result<Result<(), tonic::Status>, RestoreError> {
    let word = match former.forget_shares(false).await {
        Ok(word) => word,
        Err(status) => return Ok(Err(status)),
    };
    alone.take_word(former.node, &word)?;
    alone.flush()?;
    if let Err(status) = former.forget_shares(true).await {
        tracing::info!(node = %former.node, %status, "the node may keep waiting and can be stopped: its share is destroyed");
    }
    Ok(Ok(()))
}
