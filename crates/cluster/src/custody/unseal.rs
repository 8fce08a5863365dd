//! Unsealing. The root is reconstructed from the shares in the holders' vaults, after the control group has
//! recorded a grant for this process (docs/design/erasure.md#leases-and-unsealing). The complete root exists
//! only in memory, and only under a lease.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, EpochRow, Rejection, Reply, RootRow};
use eunoe_crypto::RootKey;
use eunoe_keyring::KeyringError;
use eunoe_types::Fault;
use eunoe_vault::Slot;

use super::custodian::slot_of;
use super::eligible::root_recipients;
use super::key_registration::ensure_registered;
use super::reconstruction::{reconstruct_root, request_timeout};
use crate::context::NodeContext;
use crate::groups::wait_changed;
use crate::node_error::NodeError;
use crate::peer::outcome::RootPart;
use crate::signing::attester::KeyRegistration;

const BACKOFF_MIN: Duration = Duration::from_millis(200);
/// Maximum backoff. It doubles after each failed attempt, because each attempt adds a command to the Raft
/// log.
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// Keeps the keyring unsealed with the current root, as long as the lease lasts.
pub async fn keep_unsealed(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.control_changes.watch();
    let mut backoff = BACKOFF_MIN;
    loop {
        changed.mark_unchanged();
        if !shared.keyring.holds_root()
            && shared.keyring.lease().left_ms() > 0
            && let Some(epoch) = control.with_view(control::epoch)??
            && !control.with_view(control::is_sealed)??
            && !shared.is_suspended()
            && !unseal(&shared, &epoch).await?
        {
            tokio::time::sleep(backoff).await;
            backoff = BACKOFF_MAX.min(backoff * 2);
            continue;
        }
        backoff = BACKOFF_MIN;
        wait_changed(&mut changed, BACKOFF_MIN * 5).await;
    }
}

/// Waits until the keyring is first unsealed.
pub async fn wait_first_unseal(shared: &NodeContext) {
    let mut keys = shared.key_changes.watch();
    while shared.keyring.unsealed().is_err() && keys.changed().await.is_ok() {}
}

/// Tries to unseal the keyring and returns whether it succeeded.
async fn unseal(shared: &Arc<NodeContext>, epoch: &EpochRow) -> Result<bool, NodeError> {
    let control = shared.groups()?.control().clone();
    let root = control.with_view(|view| control::current_root(view, epoch))??;
    let root = root.ok_or_else(|| Fault::broken("the current root has no row"))?;
    let slot = slot_of(epoch)?;
    // The root counts as held from before the request until it is dropped. In the meantime this node attests
    // nothing about its epoch.
    let Ok(_held) = shared.keyring.expect_root(slot.epoch) else {
        return Ok(false);
    };
    // Other nodes release nothing to a node whose signature they cannot verify.
    if ensure_registered(shared).await? == KeyRegistration::NotYet || !record_grant(shared, slot.epoch).await
    {
        return Ok(false);
    }
    let reconstructed = match reconstruct_root(shared, slot, &root).await? {
        None => from_memory(shared, slot, &root).await?,
        reconstructed => reconstructed,
    };
    let Some(root) = reconstructed else {
        return Ok(false);
    };
    let unsealed = {
        let _guard = shared.keyring.update_lock();
        if shared.keyring.lease().left_ms() == 0 || shared.is_suspended() {
            return Ok(false);
        }
        control.with_view(|view| shared.keyring.unseal(view, &root))?
    };
    match unsealed {
        Ok(()) => {}
        // The epoch has already ended, or an operator sealed the cluster first.
        Err(KeyringError::WrongRoot | KeyringError::Sealed) => return Ok(false),
        Err(error) => return Err(error.into()),
    }
    tracing::info!("the node is unsealed");
    shared.key_changes.notify();
    Ok(true)
}

/// Fetches the current root from another node's memory when too few vaults release their shares, because they
/// are lost or their nodes are unreachable. While one node is unsealed the root can be reshared, but that
/// requires a second unsealed node.
async fn from_memory(
    shared: &Arc<NodeContext>,
    slot: Slot,
    root: &RootRow,
) -> Result<Option<RootKey>, NodeError> {
    let Some(commitments) = &root.commitments else {
        return Ok(None);
    };
    let others = shared.groups()?.control().with_view(root_recipients)??;
    for node in others.into_iter().filter(|node| *node != shared.config.node_id) {
        let request = shared.peers.release_root(
            node,
            RootPart::Whole,
            slot,
            shared.boot,
            &**shared,
            request_timeout(shared),
        );
        let Ok(whole) = request.await else { continue };
        match RootKey::decode(shared.keyring.arena(), &whole) {
            Ok(whole) if whole.commitment() == commitments.root_commit => {
                tracing::warn!(%node, "too few vaults release their shares of the root; obtained it from a node's memory");
                return Ok(Some(whole));
            }
            Ok(_) | Err(_) => tracing::error!(%node, "a node returned the wrong root"),
        }
    }
    Ok(None)
}

/// Records in the control group that this process is about to receive the current epoch's root. Returns false
/// if that is not possible now.
async fn record_grant(shared: &Arc<NodeContext>, epoch: u64) -> bool {
    let Ok(groups) = shared.groups() else { return false };
    let command = Command::GrantRoot {
        process: shared.process(),
        epoch,
    };
    let reply = groups.propose_control(command.encode().into()).await;
    match reply.map(|reply| Reply::decode(&reply)) {
        Ok(Ok(Reply::Done)) => true,
        Ok(Ok(Reply::Rejected(Rejection::NoSuchNode))) => {
            tracing::warn!(
                "the cluster grants this node no root: it is not admitted, is suspended, or has attested \
                 that it permanently holds none"
            );
            false
        }
        Ok(Ok(Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. }) | Err(_)) | Err(_) => false,
    }
}
