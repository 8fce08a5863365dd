//! Forced compaction of a group's files: rewrites the state without overwritten or deleted values, and
//! replaces older snapshots with a snapshot of the result.

use std::time::Duration;

use eunoe_core::data::ObsoleteKeys;
use eunoe_types::{Fault, LogPosition};

use super::GroupHandle;
use crate::ReadError;

/// Polling interval while old data remains.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl GroupHandle {
    /// Returns the keys to [`rewrite`](Self::rewrite), so that no state file contains ciphertext that was
    /// overwritten or deleted before the call. These are all keys for the control group, and after a start or
    /// a snapshot install. Only one rewrite may run at a time.
    pub fn start_rewrite(&self) -> ObsoleteKeys {
        self.inner.state.start_rewrite()
    }

    /// Whether a data group may have overwritten or deleted ciphertext since the last
    /// [`start_rewrite`](Self::start_rewrite). That is unknown, and so true, after a start or a snapshot install.
    pub fn has_obsolete_ciphertext(&self) -> bool {
        self.inner.state.has_obsolete_ciphertext()
    }

    /// Records that all keys of the last [`start_rewrite`](Self::start_rewrite) are rewritten. Without this
    /// call, the next rewrite includes them again.
    pub fn finish_rewrite(&self) {
        self.inner.state.finish_rewrite();
    }

    /// Rewrites the keys in `[from, to)`, so that no state file contains a value that was overwritten or
    /// deleted before the call. It stops after about `bytes`, and returns the key that it reached. Blocks.
    pub fn rewrite(&self, from: &[u8], to: &[u8], bytes: u64) -> Result<Vec<u8>, Fault> {
        self.inner.state.rewrite(from, to, bytes)
    }

    /// Waits until a snapshot includes `at`, the log is purged up to it, and older files and snapshots are
    /// deleted. `at` must be a position after the state was rewritten, because a snapshot consists of the
    /// state's files.
    pub async fn compact_snapshot(&self, at: LogPosition) -> Result<(), CompactionError> {
        self.snapshot_up_to(at).await?;
        while self.status().purged.is_none_or(|purged| purged.index < at.index) {
            // Keep the entries after a snapshot that is being sent, or its receiver would need another
            // snapshot.
            self.trigger_purge(self.inner.meter.last_unpinned(at.index))
                .await?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.old_files_deleted().await
    }

    /// Like [`compact_snapshot`](Self::compact_snapshot), but keeps the log, from which followers catch up. It frees
    /// the obsolete tables that older snapshots retain.
    pub async fn renew_snapshot(&self, at: LogPosition) -> Result<(), CompactionError> {
        self.snapshot_up_to(at).await?;
        self.old_files_deleted().await
    }

    /// Returns the size of the obsolete tables that the current snapshot retains. Blocks.
    pub fn obsolete_bytes(&self) -> u64 {
        let current = self.inner.snapshots.current();
        current.map_or(0, |snapshot| snapshot.on_disk().obsolete_bytes())
    }

    async fn snapshot_up_to(&self, at: LogPosition) -> Result<(), ReadError> {
        while self
            .status()
            .snapshot
            .is_none_or(|snapshot| snapshot.index < at.index)
        {
            // A snapshot that is already being built may be older than `at`, so keep requesting one.
            self.trigger_snapshot().await?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn old_files_deleted(&self) -> Result<(), CompactionError> {
        // Wait only for those that exist now. Under load new ones are always being written, but they derive
        // from the rewritten state.
        let mut snapshots = self.inner.snapshots.others()?;
        let mut files = self.inner.state.non_live_files()?;
        while !(snapshots.is_empty() && files.is_empty()) {
            tokio::time::sleep(POLL_INTERVAL).await;
            let others = self.inner.snapshots.others()?;
            let non_live = self.inner.state.non_live_files()?;
            snapshots.retain(|snapshot| others.contains(snapshot));
            files.retain(|file| non_live.contains(file));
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
pub enum CompactionError {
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
    use crate::peers_test::single_node;

    const TIMEOUT: Duration = Duration::from_mins(1);

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn entries_after_a_snapshot_in_flight_are_kept() {
        let (node, group, _dir) = single_node(NodeId(1), GroupId(1)).await;
        let newest = group.applied().unwrap();
        let pinned = newest.index - 1;
        let purged = || group.status().purged.map(|at| at.index);
        let log_pin = group.inner.meter.pins().pin_after(pinned);
        let mut compaction = pin!(group.compact_snapshot(newest));
        let purging = async {
            while purged() < Some(pinned) {
                sleep(POLL_INTERVAL / 10).await;
            }
            sleep(POLL_INTERVAL * 3).await;
        };
        tokio::select! {
            _ = &mut compaction => panic!("the log still contains an old entry"),
            purged = timeout(TIMEOUT, purging) => purged.expect("a purge"),
        }
        assert_eq!(purged(), Some(pinned));
        drop(log_pin);
        timeout(TIMEOUT, compaction)
            .await
            .expect("the rest is purged")
            .unwrap();
        assert_eq!(purged(), Some(newest.index));
        node.shutdown().await;
    }
}
