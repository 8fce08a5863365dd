//! Forced compaction of the log files, so that none contains purged entries.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use eunoe_store::{Completion, LogEngine};
use tokio::sync::oneshot;

use super::RaftNode;
use crate::ReadError;

/// Polling interval while old files remain.
const PAUSE: Duration = Duration::from_millis(200);

/// Access to the log's files, independent of the engine type.
pub(super) struct LogFiles {
    renew: Box<dyn Fn(Completion) + Send + Sync>,
    numbers: Box<dyn Fn() -> (u64, u64) + Send + Sync>,
    /// Number of forced compactions in progress. While there is one, groups must release old files.
    renewals: AtomicUsize,
}

impl LogFiles {
    pub(super) fn of<L: LogEngine>(log: L) -> Self {
        let same = log.clone();
        Self {
            renew: Box::new(move |done| log.renew(done)),
            numbers: Box::new(move || same.files()),
            renewals: AtomicUsize::new(0),
        }
    }

    pub(super) fn are_renewed(&self) -> bool {
        self.renewals.load(Ordering::Relaxed) > 0
    }

    async fn renewed(&self) -> Result<(), ReadError> {
        let (done, renewed) = oneshot::channel();
        (self.renew)(Box::new(move |result| drop(done.send(result))));
        match renewed.await {
            Ok(Ok(())) => Ok(()),
            // The log has stopped, and the task that watches it shuts the node down.
            Ok(Err(_)) | Err(_) => Err(ReadError::Stopped),
        }
    }
}

/// Counts a forced compaction as in progress until it is dropped.
struct UnderWay<'a>(&'a LogFiles);

impl<'a> UnderWay<'a> {
    fn new(files: &'a LogFiles) -> Self {
        files.renewals.fetch_add(1, Ordering::Relaxed);
        Self(files)
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.renewals.fetch_sub(1, Ordering::Relaxed);
    }
}

impl RaftNode {
    /// Waits until no log file contains an entry that was purged before the call. Groups snapshot and purge
    /// to achieve that, so it can take as long as the slowest group.
    pub async fn renew_log(&self) -> Result<(), ReadError> {
        let files = &self.inner.files;
        let _under_way = UnderWay::new(files);
        // After the first rotation the writer has applied all earlier purges. The second starts a file into
        // which no purged entry is relocated.
        files.renewed().await?;
        files.renewed().await?;
        let (_, newest) = (files.numbers)();
        while (files.numbers)().0 < newest {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}
