//! Tracks whether this node's disk has space for more replicas.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::data_dir::{LOG_DIR, STATE_DIR};
use eunoe_cluster::node_error::NodeError;

/// A node whose disk is at least this full gets no replica. A purge rewrites the state, and needs the rest.
pub const DISK_PERCENT_MAX: u64 = 80;
const INTERVAL: Duration = Duration::from_secs(10);

/// Measures the disk until the node stops. A development node shares its disk with other work, and does not.
pub(crate) async fn watch(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    if shared.config.development {
        return Ok(());
    }
    loop {
        let dirs = [LOG_DIR, STATE_DIR].map(|dir| shared.config.data_dir.join(dir));
        shared.set_disk_is_full(
            shared
                .blocking(move || dirs.iter().any(|dir| is_on_full_disk(dir)))
                .await?,
        );
        tokio::time::sleep(INTERVAL).await;
    }
}

fn is_on_full_disk(path: &Path) -> bool {
    rustix::fs::statvfs(path)
        .is_ok_and(|disk| is_full(disk.f_blocks.saturating_sub(disk.f_bfree), disk.f_bavail))
}

/// Reserved blocks count as neither used nor available, as in `df`.
fn is_full(used: u64, available: u64) -> bool {
    used > 0 && used.saturating_mul(100 - DISK_PERCENT_MAX) >= available.saturating_mul(DISK_PERCENT_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_full_from_four_fifths_unless_it_reports_no_size() {
        assert_eq!(
            [is_full(79, 21), is_full(80, 20), is_full(0, 0)],
            [false, true, false]
        );
    }
}
