//! Unsealing. The root is reconstructed from the shares in the holders' vaults, after the control group has
//! recorded a grant for this process (docs/design/erasure.md#leases-and-unsealing). The complete root exists
//! only in memory, and only under a lease.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, EpochRow, Rejection, Reply, RootRow};
use eunoe_crypto::{RootKey, SecretBytes};
use eunoe_custody::{KeyringError, RootInFlight, ShareCombiner};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{BootId, Fault, NodeId};
use eunoe_vault::{Slot, VaultError};
use futures::stream::{FuturesUnordered, StreamExt as _};

use super::attester::KeyRegistration;
use super::custodian::{pending_slot, slot_of};
use super::key_registration::ensure_registered;
use crate::context::NodeContext;
use crate::erasure::recipients::root_recipients;
use crate::error::NodeError;
use crate::failpoint::{self, Failpoint};
use crate::groups::wait_changed;
use crate::peer::outcome::{RefusedGrant, RootMaterial, RootPart};

const BACKOFF_MIN: Duration = Duration::from_millis(200);
/// Maximum backoff. It doubles after each failed attempt, because each attempt adds a command to the Raft
/// log.
const BACKOFF_MAX: Duration = Duration::from_secs(2);
/// How long the next epoch's root waits for the start of its attempt to be applied on this node.
const PENDING_TIMEOUT: Duration = Duration::from_secs(3);
/// How long holders may take to release their shares, if the lease lasts that long.
const SHARES_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a holder may take to catch up with the control group before it releases a share.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(3);

/// Keeps the keyring unsealed with the current root, as long as the lease lasts.
pub(crate) async fn keep_unsealed(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let (mut changed, mut backoff) = (shared.custodian.watch(), BACKOFF_MIN);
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
pub(crate) async fn wait_first_unseal(shared: &NodeContext) {
    let mut keys = shared.hub.watch_keys();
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
    shared.hub.keys_changed();
    Ok(true)
}

/// Reconstructs a root from its holders' shares, including this node's own. `None` if too few respond while
/// the lease lasts. The caller must have called `expect_root` and have a recorded grant.
pub(crate) async fn reconstruct_root(
    shared: &Arc<NodeContext>,
    slot: Slot,
    root: &RootRow,
) -> Result<Option<RootKey>, NodeError> {
    Ok(request_shares(shared, slot, root).await?.ok())
}

/// Like [`reconstruct_root`], but on failure returns the holders whose shares are missing.
pub(super) async fn request_shares(
    shared: &Arc<NodeContext>,
    slot: Slot,
    root: &RootRow,
) -> Result<Result<RootKey, Vec<NodeId>>, NodeError> {
    let mut missing = root.sharing.holders.clone();
    let Some(mut combiner) = ShareCombiner::new(root)? else {
        return Ok(Err(missing));
    };
    let own = shared.config.node_id;
    if let Some(share) = own_share(shared, slot).await?
        && add_share(&mut combiner, own, &share)
    {
        missing.retain(|holder| *holder != own);
    }
    let request_timeout = request_timeout(shared);
    let others = root.sharing.holders.iter().filter(|holder| **holder != own);
    let mut requests: FuturesUnordered<_> = others
        .map(async |holder| {
            let released = shared
                .peers
                .release_root(
                    *holder,
                    (RootPart::Share, slot),
                    shared.boot,
                    &**shared,
                    request_timeout,
                )
                .await;
            (*holder, released)
        })
        .collect();
    loop {
        if let Some(root) = combiner.root(shared.keyring.arena())? {
            return Ok(Ok(root));
        }
        match requests.next().await {
            Some((node, Ok(share))) => {
                if add_share(&mut combiner, node, &share) {
                    missing.retain(|holder| *holder != node);
                }
            }
            Some((node, Err(error))) => tracing::debug!(%node, %error, "the holder released no share"),
            None => return Ok(Err(missing)),
        }
    }
}

/// Returns the timeout for requests to peers. A response after the lease expires would put a key in the
/// memory of a node that must have none.
fn request_timeout(shared: &NodeContext) -> Duration {
    SHARES_TIMEOUT.min(Duration::from_millis(shared.keyring.lease().left_ms()))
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
            (RootPart::Whole, slot),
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

/// Adds a share and returns whether it is valid. A forged share, or one of another root, is ignored and its
/// sender is logged.
fn add_share(combiner: &mut ShareCombiner, node: NodeId, share: &SecretBytes) -> bool {
    let added = combiner.add(node, share);
    if let Err(error) = &added {
        tracing::error!(%node, %error, "a holder released a share that does not belong to the root");
    }
    added.is_ok()
}

async fn own_share(shared: &Arc<NodeContext>, slot: Slot) -> Result<Option<SecretBytes>, NodeError> {
    let vault = Arc::clone(&shared.vault);
    match shared.blocking(move || vault.get(slot)).await? {
        Ok(share) => Ok(Some(share)),
        // Treat an unrecoverable share as missing. The other shares may suffice, and this node then gets a
        // new one.
        Err(VaultError::NotFound(_) | VaultError::Dead(_)) => Ok(None),
        Err(error) if error.is_transient() => {
            tracing::warn!(%error, "the vault is unresponsive");
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the root of `slot` from memory, if it is the current one and this node holds it.
fn own_root(shared: &NodeContext, slot: Slot) -> Result<Option<SecretBytes>, NodeError> {
    let Ok(keys) = shared.keyring.unsealed() else {
        return Ok(None);
    };
    let (root, commitment) = keys.root();
    let epoch = shared.groups()?.control().with_view(control::epoch)??;
    let is_current = |epoch: &EpochRow| epoch.root_commit == commitment && slot_of(epoch).ok() == Some(slot);
    Ok(epoch.as_ref().is_some_and(is_current).then_some(root))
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

/// Releases this node's part of a root to a process that has a grant in the up-to-date log. A partitioned
/// holder releases nothing.
pub(crate) async fn release(
    shared: &Arc<NodeContext>,
    node: NodeId,
    part: RootPart,
    (slot, boot): (Slot, BootId),
) -> Result<SecretBytes, RefusedGrant> {
    let groups = shared.groups().map_err(|_| RefusedGrant::NotRecorded)?;
    let confirmed = groups.control().read_barrier(BARRIER_TIMEOUT).await;
    confirmed.map_err(|_| RefusedGrant::NotRecorded)?;
    let oldest_epoch = groups.control().with_view(|view| {
        let Some(epoch) = control::epoch(view)? else {
            return Ok(None);
        };
        // If an attempt fails, its root can unwrap every key that is live now.
        let is_current_or_pending = pending_slot(&epoch) == Some(slot) || slot == slot_of(&epoch)?;
        let is_granted = control::was_granted(view, slot.epoch, (node, &boot))?;
        let may_have = is_current_or_pending
            && is_granted
            && control::is_admitted(view, node)?
            && control::suspension(view, node)?.is_none()
            && !control::is_sealed(view)?;
        Ok::<_, Fault>(may_have.then_some(epoch.epoch))
    });
    let oldest_epoch = match oldest_epoch {
        Ok(Ok(Some(epoch))) => epoch,
        Ok(Ok(None)) => return Err(RefusedGrant::NotAdmitted),
        Ok(Err(_)) | Err(_) => return Err(RefusedGrant::NotRecorded),
    };
    // The requester has the node's certificate but may be an impostor. The real node runs as one process and
    // knows its boot id.
    if let Ok(state) = shared.peers.ping(node).await
        && state.boot != boot
        && state.lease_left_ms > 0
    {
        tracing::error!(
            %node,
            "two processes claim to be the same node; the later one gets no root. An attacker may have the \
             node's certificate and key"
        );
        return Err(RefusedGrant::NotAdmitted);
    }
    // The part counts as held until it is passed to the transport, which wipes its copy after sending.
    // Nothing is released if another epoch has started and this node is about to attest that it holds nothing
    // older; the requester then retries.
    let held = shared.keyring.expect_root(oldest_epoch);
    let _held = held.map_err(|_| RefusedGrant::NotRecorded)?;
    let own = match part {
        RootPart::Share => own_share(shared, slot).await,
        RootPart::Whole => own_root(shared, slot),
    };
    match own {
        Ok(Some(share)) => {
            tracing::info!(%node, ?part, "released a part of the root to a node");
            Ok(share)
        }
        Ok(None) => Err(RefusedGrant::Sealed),
        Err(error) => {
            tracing::error!(%error, "failed to release the part of the root");
            Err(RefusedGrant::NotRecorded)
        }
    }
}

/// Stores what the control group's leader sends of a root: the share in the vault, and the next epoch's root
/// in memory. The root is retained even if the vault is unavailable; the response then reports that the share
/// was not stored.
pub(crate) async fn install(
    shared: &Arc<NodeContext>,
    from: NodeId,
    given: RootMaterial,
) -> Result<(), RefusedGrant> {
    let groups = shared.groups().map_err(|_| RefusedGrant::NotRecorded)?;
    let control = groups.control();
    if control.leadership().leader != Some(from) {
        return Err(RefusedGrant::NotAdmitted);
    }
    // An attempt's root can unwrap every key that was live before it. It is in memory now, and counts as held
    // until the keyring drops it.
    let held = shared.keyring.expect_root(given.slot.epoch.saturating_sub(1));
    let held = held.map_err(|_| RefusedGrant::NotRecorded)?;
    if given.slot.epoch > 0 {
        if shared.keyring.lease().left_ms() == 0 {
            // The local state may predate an attestation that an earlier run of this node made about its
            // vault.
            return Err(RefusedGrant::Sealed);
        }
        // The start of the attempt lists this process. Until that is applied here, the slot would be
        // destroyed as obsolete.
        wait_pending(shared, given.slot).await?;
    } else if shared.has_genesis() {
        // A share of the realm's first root is accepted only before bootstrap.
        return Err(RefusedGrant::NotAdmitted);
    }
    let root = given
        .root
        .map(|root| RootKey::decode(shared.keyring.arena(), &root));
    let root = root.transpose().map_err(|_| RefusedGrant::NotRecorded)?;
    let (held, is_stored) = match given.share {
        None => (held, true),
        Some(_) if sabotage::is(Sabotage::UnstoredShareCounts) => (held, true),
        Some(share) => store_share(shared, given.slot, share, held).await?,
    };
    if let Some(root) = root {
        // Serialise with state changes: a node that was suspended or sealed in the meantime has dropped all
        // keys and must accept no new one.
        let _guard = shared.keyring.update_lock();
        if shared.is_suspended() {
            return Err(RefusedGrant::NotAdmitted);
        }
        if !matches!(control.with_view(control::is_sealed), Ok(Ok(false))) {
            return Err(RefusedGrant::Sealed);
        }
        let in_memory = shared.keyring.keep_next(root, held);
        in_memory.map_err(|_| RefusedGrant::Sealed)?;
    }
    if is_stored {
        Ok(())
    } else {
        Err(RefusedGrant::NotRecorded)
    }
}

/// Stores a share in the vault. Returns false on a transient vault failure.
async fn store_share(
    shared: &Arc<NodeContext>,
    slot: Slot,
    share: SecretBytes,
    held: RootInFlight,
) -> Result<(RootInFlight, bool), RefusedGrant> {
    let vault = Arc::clone(&shared.vault);
    failpoint::reached(Failpoint::ShareArrived);
    // The root counts as held while the vault writes, even if the sender stops waiting.
    let put = shared.blocking(move || (held, vault.put(slot, &share))).await;
    let (held, put) = put.map_err(|_| RefusedGrant::NotRecorded)?;
    let Err(error) = put else {
        failpoint::reached(Failpoint::ShareStored);
        return Ok((held, true));
    };
    tracing::error!(%error, "the vault failed to store its share of a root");
    if error.is_transient() {
        Ok((held, false))
    } else {
        Err(RefusedGrant::NotRecorded)
    }
}

/// Waits until the attempt of `slot` is the pending one on this node.
async fn wait_pending(shared: &Arc<NodeContext>, slot: Slot) -> Result<(), RefusedGrant> {
    let mut changed = shared.custodian.watch();
    let is_pending = || {
        let groups = shared.groups().ok()?;
        let epoch = groups.control().with_view(control::epoch).ok()?.ok()??;
        Some(pending_slot(&epoch) == Some(slot))
    };
    let waiting = async {
        while is_pending() != Some(true) {
            if changed.changed().await.is_err() {
                return;
            }
        }
    };
    let waited = tokio::time::timeout(PENDING_TIMEOUT, waiting).await;
    waited.map_err(|_| RefusedGrant::NotRecorded)
}
