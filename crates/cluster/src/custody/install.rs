//! Stores what the control group's leader sends of a new root.

use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_core::control::{self};
use eunoe_crypto::{RootKey, SecretBytes};
use eunoe_keyring::RootInFlight;
use eunoe_types::NodeId;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_vault::Slot;

use super::custodian::pending_slot;
use crate::context::NodeContext;
use crate::failpoint::{self, Failpoint};
use crate::peer::outcome::{RefusedGrant, RootMaterial};

/// How long the next epoch's root waits for the start of its attempt to be applied on this node.
const PENDING_TIMEOUT: Duration = Duration::from_secs(3);

/// Stores what the control group's leader sends of a root: the share in the vault, and the next epoch's root
/// in memory. The root is retained even if the vault is unavailable; the response then reports that the share
/// was not stored.
#[boxed]
pub async fn install(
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
    let mut changed = shared.control_changes.watch();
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
