//! Offers the copy of this node's vault to the control group, whose exports then contain it (ADR 0062).

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, Command, ReportVaultCopy, VaultCopies, VaultCopy};
use eunoe_raft::GroupHandle;
use eunoe_types::{ErrorCode, Fault, NodeId};
use tokio::time::{Instant, sleep};

use crate::api_error::{ApiError, ApiResult};
use crate::context::NodeContext;
use crate::groups::wait_changed;
use crate::node_error::NodeError;

/// How often the node checks its report without a change notification.
const INTERVAL: Duration = Duration::from_secs(5);
/// Delay after a report that failed, or found no share to copy.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long an export waits for the copies of all holders. A late one costs another export.
const WAIT_FOR_ALL: Duration = Duration::from_secs(1);
/// How long it waits for a threshold of them.
const WAIT_FOR_ENOUGH: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// What a node has yet to report.
enum Due {
    /// The copy of its share of this root.
    Copy((u64, u32)),
    Refusal,
}

/// Keeps this node's report equal to its configuration and its share. Runs until the node shuts down.
pub async fn report(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let own = shared.config.node_id;
    let offers = shared.config.offers_vault_copies();
    let mut changed = shared.control_changes.watch();
    loop {
        changed.mark_unchanged();
        let due = shared
            .groups()?
            .control()
            .with_view(|view| due(view, own, offers))??;
        let copy = match due {
            None => {
                wait_changed(&mut changed, INTERVAL).await;
                continue;
            }
            Some(Due::Refusal) => None,
            Some(Due::Copy(root)) => {
                let vault = Arc::clone(&shared.vault);
                // The leader reshares the root if a holder has lost its share.
                let Some(bytes) = shared.blocking(move || vault.copy(root.into())).await?? else {
                    sleep(RETRY_DELAY).await;
                    continue;
                };
                Some(VaultCopy { root, bytes })
            }
        };
        let command = Command::ReportVaultCopy(ReportVaultCopy { node: own, copy });
        if let Err(error) = shared.groups()?.propose_control(command.encode().into()).await {
            tracing::warn!(%error, "failed to report the copy of this node's vault; retrying");
        }
        // The next iteration observes the outcome.
        wait_changed(&mut changed, RETRY_DELAY).await;
    }
}

/// Nodes of a cluster without copies report nothing.
fn due(view: &dyn StateView, own: NodeId, offers: bool) -> Result<Option<Due>, Fault> {
    let may_report = control::is_admitted(view, own)? && control::suspension(view, own)?.is_none();
    let Some(needed) = control::share_to_copy(view, own)?.filter(|_| may_report) else {
        return Ok(None);
    };
    let row = control::vault_copy(view, own)?;
    if offers {
        let copy = row.filter(|row| row.is_offering).and_then(|row| row.copy);
        return Ok(copy
            .is_none_or(|copy| copy.root < needed)
            .then_some(Due::Copy(needed)));
    }
    let is_expected = match row {
        Some(row) => row.is_offering,
        None => VaultCopies::read(view)?.is_offered,
    };
    Ok(is_expected.then_some(Due::Refusal))
}

/// Waits until the key trees may be saved.
pub(super) async fn await_enough(control: &GroupHandle) -> ApiResult<()> {
    let started = Instant::now();
    loop {
        let copies = control.with_view(VaultCopies::read)??;
        let is_complete = !copies.may_suffice() || copies.missing.is_empty();
        if is_complete || (!copies.are_awaited() && started.elapsed() >= WAIT_FOR_ALL) {
            return Ok(());
        }
        if started.elapsed() >= WAIT_FOR_ENOUGH {
            let nodes = Vec::from_iter(copies.missing.iter().map(ToString::to_string)).join(", ");
            let message = format!(
                "the key trees wait for copies of the vaults of nodes {nodes}: start or remove them, or turn \
                 backup.vault_copies off"
            );
            return Err(ApiError::new(
                ErrorCode::FailedPrecondition,
                "VAULT_COPIES_MISSING",
                message,
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
}
