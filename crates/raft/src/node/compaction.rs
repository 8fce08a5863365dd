//! Forced compaction of the log files, so that none contains purged entries.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use eunoe_store::LogEngine;
use tokio::sync::oneshot;

use super::RaftNode;
use crate::ReadError;

/// Polling interval while old files remain.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Access to the log's files.
pub(super) struct LogFiles {
    log: Arc<dyn LogEngine>,
    /// Number of forced compactions in progress. While there is one, groups must release old files.
    compactions: AtomicUsize,
}

impl LogFiles {
    pub(super) fn of(log: Arc<dyn LogEngine>) -> Self {
        Self {
            log,
            compactions: AtomicUsize::new(0),
        }
    }

    pub(super) fn is_compacting(&self) -> bool {
        self.compactions.load(Ordering::Relaxed) > 0
    }

    async fn rotate(&self) -> Result<(), ReadError> {
        let (done, rotated) = oneshot::channel();
        self.log.rotate(Box::new(move |result| drop(done.send(result))));
        match rotated.await {
            Ok(Ok(())) => Ok(()),
            // The log has stopped, and the task that watches it shuts the node down.
            Ok(Err(_)) | Err(_) => Err(ReadError::Stopped),
        }
    }
}

/// Counts a forced compaction as in progress until it is dropped.
struct CompactionGuard<'a>(&'a LogFiles);

impl<'a> CompactionGuard<'a> {
    fn new(files: &'a LogFiles) -> Self {
        files.compactions.fetch_add(1, Ordering::Relaxed);
        Self(files)
    }
}

impl Drop for CompactionGuard<'_> {
    fn drop(&mut self) {
        self.0.compactions.fetch_sub(1, Ordering::Relaxed);
    }
}

impl RaftNode {
    /// Waits until no log file contains an entry that was purged before the call. Groups snapshot and purge
    /// to achieve that, so it can take as long as the slowest group.
    pub async fn compact_log(&self) -> Result<(), ReadError> {
        let files = &self.inner.files;
        let _guard = CompactionGuard::new(files);
        // After the first rotation the writer has applied all earlier purges. The second starts a file into
        // which no purged entry is relocated.
        files.rotate().await?;
        files.rotate().await?;
        let (_, newest) = files.log.files();
        while files.log.files().0 < newest {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}
