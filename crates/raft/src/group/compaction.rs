//! Forced compaction of a group's files: rewrites the state without overwritten or deleted values, and
//! replaces older snapshots with a snapshot of the result.

use std::time::Duration;

use eunoe_types::{Fault, LogPosition};

use super::GroupHandle;
use crate::ReadError;

/// Polling interval while old data remains.
const PAUSE: Duration = Duration::from_millis(100);

impl GroupHandle {
    /// Rewrites the keys in `[from, to)`, so that no state file contains a value that was overwritten or
    /// deleted before the call. Blocks.
    pub fn rewrite(&self, from: &[u8], to: &[u8]) -> Result<(), Fault> {
        self.inner.state.rewrite(from, to)
    }

    /// Waits until a snapshot includes `at`, the log is purged up to it, and older files and snapshots are
    /// deleted. `at` must be a position after the state was rewritten, because a snapshot consists of the
    /// state's files.
    pub async fn renew_snapshot(&self, at: LogPosition) -> Result<(), RenewalError> {
        loop {
            let status = self.status();
            if status.snapshot.is_none_or(|snapshot| snapshot.index < at.index) {
                // A snapshot that is already being built may be older than `at`, so keep requesting one.
                self.trigger_snapshot().await?;
            } else if status.purged.is_none_or(|purged| purged.index < at.index) {
                // Keep the entries after a snapshot that is being sent, or its receiver would need another
                // snapshot.
                self.trigger_purge(self.inner.meter.unneeded(at.index)).await?;
            } else {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
        // Wait only for those that exist now. Under load new ones are always being written, but they derive
        // from the rewritten state.
        let (mut snapshots, mut files) = (self.inner.snapshots.others()?, self.inner.state.spare_files()?);
        while !(snapshots.is_empty() && files.is_empty()) {
            tokio::time::sleep(PAUSE).await;
            let (others, spare) = (self.inner.snapshots.others()?, self.inner.state.spare_files()?);
            snapshots.retain(|snapshot| others.contains(snapshot));
            files.retain(|file| spare.contains(file));
        }
        Ok(())
    }

    /// Whether any files received from another node exist, apart from an installed snapshot: a snapshot that
    /// is being received, or its leftovers.
    pub fn has_received_files(&self) -> Result<bool, Fault> {
        self.inner.snapshots.has_received()
    }
}

/// The reason why the forced compaction of a group failed.
#[derive(Debug, thiserror::Error)]
pub enum RenewalError {
    /// The group is stopped.
    #[error(transparent)]
    Group(#[from] ReadError),
    /// A local fault: this node cannot continue.
    #[error(transparent)]
    Fault(#[from] Fault),
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use eunoe_types::{GroupId, NodeId};
    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::peers_test::alone;

    const PATIENCE: Duration = Duration::from_secs(60);

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn what_comes_after_a_snapshot_on_its_way_stays() {
        let (node, group, _dir) = alone(NodeId(1), GroupId(1)).await;
        let newest = group.applied().unwrap();
        let kept = newest.index - 1;
        let purged = || group.status().purged.map(|at| at.index);
        let sent = group.inner.meter.holds().keep_after(kept);
        let mut renewed = pin!(group.renew_snapshot(newest));
        let purging = async {
            while purged() < Some(kept) {
                sleep(PAUSE / 10).await;
            }
            sleep(PAUSE * 3).await;
        };
        tokio::select! {
            _ = &mut renewed => panic!("the log still contains an old entry"),
            purged = timeout(PATIENCE, purging) => purged.expect("a purge"),
        }
        assert_eq!(purged(), Some(kept));
        drop(sent);
        timeout(PATIENCE, renewed)
            .await
            .expect("the rest is purged")
            .unwrap();
        assert_eq!(purged(), Some(newest.index));
        node.shutdown().await;
    }
}
