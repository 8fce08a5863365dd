//! Closes a process's run of the access ledger. When a whole cluster stops, no quorum may be left for that, so a file
//! has the run until the node's next process has closed it.

use std::sync::Arc;
use std::time::Duration;

use eunoe_chat::ledger::AccessLedger;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::data_dir::LEDGER_RUN_FILE;
use eunoe_cluster::node_error::NodeError;
use eunoe_types::BootId;
use tokio::time::timeout;

use crate::data_files::write_durably;

/// How long a stopping node tries to store its last reads.
pub(super) const LAST_FLUSH: Duration = Duration::from_secs(2);
/// How long it then waits for a proposal.
pub(super) const LAST_PROPOSAL: Duration = Duration::from_millis(500);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Stores the last accesses, and closes the run if that succeeds.
pub(super) async fn finish(shared: &NodeContext, ledger: &AccessLedger) -> Result<(), NodeError> {
    let finished = timeout(LAST_FLUSH, async {
        ledger.flush_ledger().await.ok()?;
        Some(ledger.finish_run().await)
    });
    let Ok(Some(run)) = tokio::join!(finished, timeout(LAST_FLUSH, ledger.flush_peers())).0 else {
        tracing::warn!("the last reads could not be stored in the access ledger");
        return Ok(());
    };
    let Some(boot) = run else { return Ok(()) };
    let path = shared.config.data_dir.join(LEDGER_RUN_FILE);
    let is_written = shared
        .blocking(move || write_durably(&path, &boot.0))
        .await?
        .is_ok();
    if !matches!(timeout(LAST_PROPOSAL, ledger.close_run(boot)).await, Ok(Ok(()))) && !is_written {
        tracing::warn!("the access ledger will report a gap, although this node has stored all reads");
    }
    Ok(())
}

/// Closes the run in the file. It does not keep the services alive.
pub(super) fn close_earlier(shared: &NodeContext, ledger: &Arc<AccessLedger>) {
    let path = shared.config.data_dir.join(LEDGER_RUN_FILE);
    let ledger = Arc::downgrade(ledger);
    // Without the file, the run stays a gap.
    let Some(boot) = std::fs::read(&path)
        .ok()
        .and_then(|bytes| bytes.try_into().ok())
        .map(BootId)
    else {
        return;
    };
    tokio::spawn(async move {
        while let Some(ledger) = ledger.upgrade() {
            if let Ok(Ok(())) = timeout(LAST_PROPOSAL, ledger.close_run(boot)).await {
                return;
            }
            drop(ledger);
            tokio::time::sleep(RETRY_DELAY).await;
        }
    });
}
