//! Renewing the log's files: so that what was purged is in none of them.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use eunoe_store::{Completion, LogEngine};
use tokio::sync::oneshot;

use super::RaftNode;
use crate::ReadError;

/// How often the log is looked at while old files are left.
const PAUSE: Duration = Duration::from_millis(200);

/// The log's files, whatever the engine.
pub(super) struct LogFiles {
    renew: Box<dyn Fn(Completion) + Send + Sync>,
    numbers: Box<dyn Fn() -> (u64, u64) + Send + Sync>,
    /// Renewals under way: groups must let go of old files meanwhile.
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
            // The log has stopped, and whoever watches it ends the node.
            Ok(Err(_)) | Err(_) => Err(ReadError::Stopped),
        }
    }
}

/// Counts a renewal until it is dropped.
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
    /// Waits until no file of the log is left that has an entry which was purged before the call. Groups make snapshots and
    /// purge for that, so it may take as long as the slowest of them.
    pub async fn renew_log(&self) -> Result<(), ReadError> {
        let files = &self.inner.files;
        let _under_way = UnderWay::new(files);
        // After the first all purges of before are known to the writer; the second begins a file, into which nothing of them
        // is carried.
        files.renewed().await?;
        files.renewed().await?;
        let (_, newest) = (files.numbers)();
        while (files.numbers)().0 < newest {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}
