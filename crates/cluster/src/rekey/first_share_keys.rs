//! The share keys of a root that no re-key attempt recorded them for: a realm's first root, that of a restore,
//! and one from a release that recorded none. They are recorded while enough shares exist to derive them. Without
//! them, a holder that is away during the next re-key might get no deferred share.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, Command, EpochRow, RootRow, ShareKeys};
use eunoe_types::Fault;

use super::proposal::propose;
use super::rekey_error::RekeyError;
use crate::context::NodeContext;
use crate::custody::custodian::slot_of;
use crate::custody::reconstruction::request_shares;
use crate::groups::wait_changed;
use crate::node_error::NodeError;

/// How often the node checks without a change notification.
const INTERVAL: Duration = Duration::from_millis(500);
/// Delay after too few holders released their shares.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// Records the current root's share keys if this node leads. Returns once a root has them, because all later
/// ones do.
pub async fn record(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let control = shared.groups()?.control().clone();
    let mut changed = shared.control_changes.watch();
    while control.with_view(control::current_share_keys)??.is_none() {
        changed.mark_unchanged();
        if control.leadership().is_leader
            && shared.keyring.unsealed().is_ok()
            && let Some((epoch, root)) = control.with_view(recordable_root)??
        {
            let recorded = async {
                let keys = derive(&shared, &epoch, &root).await?;
                propose(&shared, Command::RecordShareKeys(keys).encode()).await
            };
            match recorded.await {
                Ok(()) => tracing::info!(epoch = epoch.epoch, "the share keys of the root are recorded"),
                Err(RekeyError::Fatal(error)) => return Err(error),
                Err(failed) => {
                    tracing::info!(%failed, "the share keys of the root are not recorded yet");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        }
        wait_changed(&mut changed, INTERVAL).await;
    }
    Ok(())
}

/// Returns the current root if the control group would accept its keys.
fn recordable_root(view: &dyn StateView) -> Result<Option<(EpochRow, RootRow)>, Fault> {
    let is_stored_by_all = |root: &RootRow| {
        root.commitments
            .as_ref()
            .is_some_and(|made| made.stored_by == root.sharing.holders)
    };
    Ok(control::epoch(view)?.zip(control::root(view)?.filter(is_stored_by_all)))
}

/// Derives the share keys of the current root from a threshold of its shares.
pub(super) async fn derive(
    shared: &Arc<NodeContext>,
    epoch: &EpochRow,
    root: &RootRow,
) -> Result<ShareKeys, RekeyError> {
    let slot = slot_of(epoch)?;
    let _held = shared.keyring.expect_root(epoch.epoch)?;
    let shares = request_shares(shared, slot, root).await?;
    let shares = shares.map_err(|_| RekeyError::NoShareKey)?;
    let derived = shares.share_keys(slot.into(), shared.keyring.arena())?;
    derived.ok_or(RekeyError::NoShareKey)
}
