//! How fast a node's disk stores log entries.

use std::time::Duration;

use super::GroupHandle;

/// Returns how long the latest writes to the logs of these groups took until they were durable.
pub fn sync_time(groups: &[GroupHandle]) -> Duration {
    crate::log_store::sync_time(groups.iter().map(|group| &*group.inner.meter))
}
