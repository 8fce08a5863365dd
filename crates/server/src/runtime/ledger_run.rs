//! Closes a process's run of the access ledger. When a whole cluster stops, no quorum may be left for that, so a file
//! has the run and its last entries until the node's next process has stored them.

use std::path::PathBuf;
use std::sync::{Arc, Weak};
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
    let mut last = match timeout(LAST_FLUSH, ledger.finish_run()).await {
        Ok(Ok(Some(last))) => last,
        Ok(Ok(None)) => return Ok(()),
        Ok(Err(_)) | Err(_) => {
            tracing::warn!("the last reads could not be stored in the access ledger");
            return Ok(());
        }
    };
    if let Ok(Ok(())) = timeout(LAST_PROPOSAL, ledger.close_run(&mut last)).await {
        return Ok(());
    }
    let name = format!("{LEDGER_RUN_FILE}-{}", hex::encode(last.boot.0));
    let path = shared.config.data_dir.join(name);
    let written = shared.blocking(move || write_durably(&path, &last.encode()));
    if let Err(error) = written.await? {
        tracing::warn!(%error, "the access ledger will report a gap, because its last entries could not be saved");
    }
    Ok(())
}

/// Closes the runs that earlier processes have left. It does not keep the services alive.
pub(super) fn close_earlier(shared: &NodeContext, ledger: &Arc<AccessLedger>, stop: &CancellationToken) {
    // A run whose file cannot be read stays a gap.
    for file in std::fs::read_dir(&shared.config.data_dir)
        .into_iter()
        .flatten()
        .flatten()
    {
        let path = file.path();
        if file.file_name().to_string_lossy().starts_with(LEDGER_RUN_FILE)
            && path.extension().is_none()
            && let Ok(bytes) = std::fs::read(&path)
            && let Ok(last) = LastEntries::decode(&bytes)
        {
            let closing = close(Arc::downgrade(ledger), last, path);
            tokio::spawn(stop.clone().run_until_cancelled_owned(closing));
        }
    }
}

/// Stores a file's entries, and removes it. Whatever stays in the file, the next process stores again.
async fn close(ledger: Weak<AccessLedger>, mut last: LastEntries, path: PathBuf) {
    while let Some(ledger) = ledger.upgrade() {
        let before = last.remaining();
        if ledger.close_run(&mut last).await.is_ok() {
            let _ = std::fs::remove_file(&path);
            return;
        }
        drop(ledger);
        if last.remaining() < before {
            // The rest may wait for weeks, and a purge does not reach this file.
            let _ = write_durably(&path, &last.encode());
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
