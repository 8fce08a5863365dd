//! Reconstructs a root from the shares in its holders' vaults (docs/design/erasure.md#leases-and-unsealing).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, RootRow, ShareKeys};
use eunoe_crypto::{DeferredShare, RootKey, SecretBytes};
use eunoe_keyring::{ShareCombiner, open_deferred};
use eunoe_types::NodeId;
use eunoe_vault::{Slot, VaultError};
use futures::stream::{FuturesUnordered, StreamExt as _};

use crate::context::NodeContext;
use crate::node_error::NodeError;
use crate::peer::outcome::{GrantError, RootPart};

/// How long holders may take to release their shares, if the lease lasts that long.
const SHARES_TIMEOUT: Duration = Duration::from_secs(5);

/// Reconstructs a root from its holders' shares, including this node's own. `None` if too few respond while
/// the lease lasts. The caller must have called `expect_root` and have a recorded grant.
pub(crate) async fn reconstruct_root(
    shared: &Arc<NodeContext>,
    slot: Slot,
    root: &RootRow,
) -> Result<Option<RootKey>, NodeError> {
    match request_shares(shared, slot, root).await? {
        Ok(shares) => Ok(shares.root(shared.keyring.arena())?),
        Err(_) => Ok(None),
    }
}

/// Like [`reconstruct_root`], but returns the shares, or on failure the holders whose shares are missing.
pub(crate) async fn request_shares(
    shared: &Arc<NodeContext>,
    slot: Slot,
    root: &RootRow,
) -> Result<Result<ShareCombiner, Vec<NodeId>>, NodeError> {
    let mut missing = root.sharing.holders.clone();
    let Some(mut combiner) = ShareCombiner::new(root)? else {
        return Ok(Err(missing));
    };
    let own = shared.config.node_id;
    let mut absent = share_keys(shared, slot)?.map_or_else(Vec::new, |keys| keys.absent());
    if let Some(share) = own_share(shared, slot).await?
        && add_share(&mut combiner, own, &share)
    {
        missing.retain(|holder| *holder != own);
    }
    let request = async |holder: NodeId, part: RootPart| {
        if let (true, RootPart::Deferred(deferred)) = (holder == own, &part) {
            return (holder, own_deferred_share(shared, slot, deferred).await);
        }

        let timeout = request_timeout(shared);
        let released = shared
            .peers
            .release_root(holder, part, slot, shared.boot, &**shared, timeout);
        let released = released.await;
        let log =
            |error: &GrantError| tracing::debug!(node = %holder, %error, "the holder released no share");
        (holder, Ok(released.inspect_err(log).ok()))
    };
    let mut requests = FuturesUnordered::new();
    for holder in &root.sharing.holders {
        if *holder != own && !absent.contains(holder) {
            requests.push(request(*holder, RootPart::Share));
        }
    }
    // A suspended node could decrypt its deferred share, so it is not sent.
    let suspended = shared.groups()?.control().with_view(control::suspended)??;
    absent.retain(|holder| !suspended.contains(holder));
    while !combiner.is_complete() {
        // An absent holder is asked once another holder's share has brought its deferred one.
        for holder in std::mem::take(&mut absent) {
            match combiner.deferred_for(holder) {
                Some(deferred) => requests.push(request(holder, RootPart::Deferred(deferred.clone()))),
                None => absent.push(holder),
            }
        }
        let Some((node, share)) = requests.next().await else {
            return Ok(Err(missing));
        };
        if share?.is_some_and(|share| add_share(&mut combiner, node, &share)) {
            missing.retain(|holder| *holder != node);
        }
    }
    Ok(Ok(combiner))
}

/// Returns the recorded share keys of a root.
pub(crate) fn share_keys(shared: &NodeContext, slot: Slot) -> Result<Option<ShareKeys>, NodeError> {
    let read = |view: &dyn StateView| control::share_keys(view, slot.epoch, slot.attempt.into());
    Ok(shared.groups()?.control().with_view(read)??)
}

/// Decrypts this node's share of a root that was generated while it was away, with the earlier share that it
/// retains for that.
pub(super) async fn own_deferred_share(
    shared: &Arc<NodeContext>,
    slot: Slot,
    deferred: &DeferredShare,
) -> Result<Option<SecretBytes>, NodeError> {
    let key = share_keys(shared, slot)?.and_then(|keys| keys.of_absent(shared.config.node_id).copied());
    let Some(key) = key.filter(|_| !shared.is_suspended()) else {
        return Ok(None);
    };
    let Some(earlier) = own_share(shared, key.root.into()).await? else {
        return Ok(None);
    };
    let share = open_deferred(&earlier, deferred, slot.into());
    if share.is_none() {
        tracing::error!(
            epoch = slot.epoch,
            "this node's deferred share of a root does not decrypt"
        );
    }
    Ok(share)
}

/// Returns the timeout for requests to peers. A response after the lease expires would put a key in the
/// memory of a node that must have none.
pub(super) fn request_timeout(shared: &NodeContext) -> Duration {
    SHARES_TIMEOUT.min(Duration::from_millis(shared.keyring.lease().left_ms()))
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

pub(super) async fn own_share(
    shared: &Arc<NodeContext>,
    slot: Slot,
) -> Result<Option<SecretBytes>, NodeError> {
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
