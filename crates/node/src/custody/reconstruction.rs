//! Reconstructs a root from the shares in its holders' vaults (docs/design/erasure.md#leases-and-unsealing).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::RootRow;
use eunoe_crypto::{RootKey, SecretBytes};
use eunoe_custody::ShareCombiner;
use eunoe_types::NodeId;
use eunoe_vault::{Slot, VaultError};
use futures::stream::{FuturesUnordered, StreamExt as _};

use crate::context::NodeContext;
use crate::error::NodeError;
use crate::peer::outcome::RootPart;

/// How long holders may take to release their shares, if the lease lasts that long.
const SHARES_TIMEOUT: Duration = Duration::from_secs(5);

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
