//! Renewing a group's files: its state without what was replaced or deleted, and a snapshot of that in the place of older
//! ones.

use std::time::Duration;

use eunoe_types::{Fault, LogPosition};

use super::GroupHandle;
use crate::ReadError;

/// How often the group is looked at while something is left.
const PAUSE: Duration = Duration::from_millis(100);

impl GroupHandle {
    /// Rewrites what the state has of the keys from `from` to `to`, without `to`, so that no file of it has a value that was
    /// replaced or deleted before. It blocks.
    pub fn rewrite(&self, from: &[u8], to: &[u8]) -> Result<(), Fault> {
        self.inner.state.rewrite(from, to)
    }

    /// Waits until there is a snapshot that holds `at`, nothing of before is in the log, and the files and snapshots of before are
    /// gone. `at` must be of after the state was rewritten: a snapshot is made of the state's files.
    pub async fn renew_snapshot(&self, at: LogPosition) -> Result<(), RenewalError> {
        loop {
            let status = self.status();
            if status.snapshot.is_none_or(|snapshot| snapshot.index < at.index) {
                // One that is under way may be of before.
                self.trigger_snapshot().await?;
            } else if status.purged.is_none_or(|purged| purged.index < at.index) {
                // Not what comes after a snapshot that is on its way to somebody: he would need the next one.
                self.trigger_purge(self.inner.meter.unneeded(at.index)).await?;
            } else {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
        // Under load there are always others that are being written: they are made of what is renewed.
        let (mut snapshots, mut files) = (self.inner.snapshots.others()?, self.inner.state.spare_files()?);
        while !(snapshots.is_empty() && files.is_empty()) {
            tokio::time::sleep(PAUSE).await;
            let (others, spare) = (self.inner.snapshots.others()?, self.inner.state.spare_files()?);
            snapshots.retain(|snapshot| others.contains(snapshot));
            files.retain(|file| spare.contains(file));
        }
        Ok(())
    }

    /// Whether there is anything that another node sent of its files, besides what the state was replaced with: a snapshot that
    /// is being received, or was left by that.
    pub fn has_received_files(&self) -> Result<bool, Fault> {
        self.inner.snapshots.has_received()
    }
}

/// Why a group's files were not renewed.
#[derive(Debug, thiserror::Error)]
pub enum RenewalError {
    /// The group is stopped.
    #[error(transparent)]
    Group(#[from] ReadError),
    /// This node is unfit.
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
            _ = &mut renewed => panic!("the log has an entry of before"),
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
