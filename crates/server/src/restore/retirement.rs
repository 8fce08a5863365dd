//! The end of the former nodes: the new one shows that it has all that it needs, then each of them destroys its share and says
//! so in the new log.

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

/// Has the former nodes destroy their shares. It may break off anywhere and be repeated: a node that destroyed its share waits
/// until its word is written down, and gives it again.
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
            tracing::error!(node = %former.node, %error, "the node did not say that its share is destroyed");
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

/// Opens what the node will start with, and shows that its vault opens the key trees.
fn open(config: &Config, target: &Target) -> Result<Alone, RestoreError> {
    let states = target.states(config)?;
    for group in 1..=config.data_groups {
        let state = states.open(GroupId(group))?;
        if state.applied()?.is_none() {
            return Err(Fault::broken("the state of a data group is not there").into());
        }
    }
    let alone = Alone::reopen(states.open(GroupId::CONTROL)?, config)?;
    alone.check_root(&arena(config)?, &vaults::open(config, false)?)?;
    Ok(alone)
}

/// The inner error is the node's.
async fn dismiss_one(alone: &mut Alone, former: &Former) -> Result<Result<(), tonic::Status>, RestoreError> {
    let word = match former.forget_shares(false).await {
        Ok(word) => word,
        Err(status) => return Ok(Err(status)),
    };
    alone.take_word(former.node, &word)?;
    alone.flush()?;
    if let Err(status) = former.forget_shares(true).await {
        tracing::info!(node = %former.node, %status, "the node may wait on, and can be ended: its share is destroyed");
    }
    Ok(Ok(()))
}
