//! Closes a process's run of the access ledger. When a whole cluster stops, no quorum may be left for that, so a file
//! has the run and its last entries until the node's next process has stored them.

use std::sync::Arc;
use std::time::Duration;

use eunoe_chat::ledger::{AccessLedger, LastEntries};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::data_dir::LEDGER_RUN_FILE;
use eunoe_cluster::node_error::NodeError;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::data_files::write_durably;

/// How long a stopping node tries to store its last reads.
pub(super) const LAST_FLUSH: Duration = Duration::from_secs(2);
/// How long it then waits for a proposal.
pub(super) const LAST_PROPOSAL: Duration = Duration::from_millis(500);
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Stores the last accesses and closes the run, or else leaves both to the next process.
pub(super) async fn finish(shared: &NodeContext, ledger: &AccessLedger) -> Result<(), NodeError> {
    let flushes = async { tokio::join!(ledger.flush_ledger(), ledger.flush_peers()) };
    // What this does not store is among the last entries.
    let _ = timeout(LAST_FLUSH, flushes).await;
    let last = match timeout(LAST_FLUSH, ledger.finish_run()).await {
        Ok(Ok(Some(last))) => last,
        Ok(Ok(None)) => return Ok(()),
        Ok(Err(_)) | Err(_) => {
            tracing::warn!("the last reads could not be stored in the access ledger");
            return Ok(());
        }
    };
    if let Ok(Ok(())) = timeout(LAST_PROPOSAL, ledger.close_run(&last)).await {
        return Ok(());
    }
    let path = shared.config.data_dir.join(LEDGER_RUN_FILE);
    let written = shared.blocking(move || write_durably(&path, &last.encode()));
    if let Err(error) = written.await? {
        tracing::warn!(%error, "the access ledger will report a gap, because its last entries could not be saved");
    }
    Ok(())
}

/// Closes the run in the file, and removes the file. It does not keep the services alive.
pub(super) fn close_earlier(shared: &NodeContext, ledger: &Arc<AccessLedger>, stop: CancellationToken) {
    let path = shared.config.data_dir.join(LEDGER_RUN_FILE);
    let ledger = Arc::downgrade(ledger);
    // Without the file, the run stays a gap.
    let Some(last) = std::fs::read(&path)
        .ok()
        .and_then(|bytes| LastEntries::decode(&bytes).ok())
    else {
        return;
    };
    let close = async move {
        while let Some(ledger) = ledger.upgrade() {
            if ledger.close_run(&last).await.is_ok() {
                // If the file stays, the next process repeats this.
                let _ = std::fs::remove_file(&path);
                return;
            }
            drop(ledger);
            tokio::time::sleep(RETRY_DELAY).await;
        }
    };
    tokio::spawn(stop.run_until_cancelled_owned(close));
}
