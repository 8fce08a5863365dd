//! Distributes an attempt's root and its shares.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_core::control::{Command, RootCommitments};
use eunoe_crypto::DealtRoot;
use eunoe_crypto::DeferredShare;
use eunoe_keyring::{defer_shares, derive_share_keys, root_commitments};
use eunoe_types::NodeId;
use eunoe_vault::Slot;
use futures::future::join_all;

use super::proposal::propose;
use super::recipients::Recipients;
use super::rekey_error::RekeyError;
use crate::context::NodeContext;
use crate::failpoint::{self, Failpoint};
use crate::node_error::NodeError;
use crate::peer::outcome::RootMaterial;

/// Sends the new root to the memory of all recipients and its shares to the holders' vaults. Returns the
/// root's public commitments, with the holders whose vaults stored their shares.
pub(super) async fn distribute(
    shared: &Arc<NodeContext>,
    slot: Slot,
    dealt: DealtRoot,
    recipients: &Recipients,
) -> Result<RootCommitments, RekeyError> {
    let own = shared.config.node_id;
    let sharing = &recipients.sharing;
    let deferred = record_share_keys(shared, slot, &dealt, recipients).await?;
    let present = recipients.present();
    let share_of = |node: NodeId| {
        let position = sharing.holders.binary_search(&node).ok();
        let share = dealt.share(position.filter(|_| present.contains(&node))?)?;
        Some(share.with_deferred(deferred.clone()).encode())
    };
    let mut stored = Vec::new();
    if let Some(share) = share_of(own) {
        let vault = Arc::clone(&shared.vault);
        failpoint::reached(Failpoint::ShareArrived);
        match shared.blocking(move || vault.put(slot, &share)).await? {
            Ok(()) => {
                failpoint::reached(Failpoint::ShareStored);
                stored.push(own);
            }
            Err(error) if error.is_transient() => {
                tracing::warn!(%error, "the vault failed to store its share of a new root");
            }
            Err(error) => return Err(NodeError::from(error).into()),
        }
    }
    // A recovery holder stores a share but never receives the root.
    let is_given = |node: &NodeId| recipients.processes.iter().any(|process| process.node == *node);
    let given = recipients.processes.iter().map(|process| process.node);
    let others: BTreeSet<NodeId> = given.chain(present.iter().copied()).collect();
    let others = others.into_iter().filter(|id| *id != own);
    let installs = others.map(async |id| {
        let given = RootMaterial {
            slot,
            root: is_given(&id).then(|| dealt.root().encode()),
            share: share_of(id),
        };
        let is_holder = given.share.is_some();
        let installed = shared.peers.install_root(id, given, &**shared).await;
        (installed.is_ok() && is_holder).then_some(id)
    });
    stored.extend(join_all(installs).await.into_iter().flatten());
    if stored.len() < usize::from(sharing.threshold) {
        return Err(RekeyError::TooFewShares(stored.len()));
    }
    let failed: Vec<NodeId> = present.into_iter().filter(|id| !stored.contains(id)).collect();
    if !failed.is_empty() {
        return Err(RekeyError::NotStored(failed));
    }
    let commitments = root_commitments(&dealt, stored);
    let held = shared.keyring.expect_root(slot.epoch.saturating_sub(1))?;
    shared.keyring.keep_next(dealt.into_root(), held)?;
    Ok(commitments)
}

/// Records the root's share keys, and returns the deferred shares of its absent holders.
async fn record_share_keys(
    shared: &Arc<NodeContext>,
    slot: Slot,
    dealt: &DealtRoot,
    recipients: &Recipients,
) -> Result<Vec<DeferredShare>, RekeyError> {
    let keys = derive_share_keys(
        dealt,
        slot.into(),
        &recipients.sharing.holders,
        &recipients.absent,
    )?;
    let deferred = defer_shares(dealt, &keys)?;
    propose(shared, Command::RecordShareKeys(keys).encode()).await?;
    Ok(deferred)
}
