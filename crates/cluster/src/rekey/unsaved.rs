//! Schedules the re-key that saves withdrawals, restrictions and holds. Key trees are exported once per
//! epoch, and a new epoch also makes older exports unusable, so no restore can then bring back an earlier
//! status. A revocation is saved in the same way, but without a wait.

use std::time::Duration;

use eunoe_core::{StateView, control};
use eunoe_types::Fault;
use tokio::time::Instant;

/// Tracks how long binding changes have waited for an export.
pub(super) struct UnsavedTimer {
    period: Duration,
    /// The epoch of the waiting changes, and when this node first saw them.
    since: Option<(u64, Instant)>,
}

impl UnsavedTimer {
    pub(super) fn new(period: Duration) -> Self {
        Self { period, since: None }
    }

    /// Returns whether a change has waited for a whole period, or is a revocation.
    pub(super) fn is_due(&mut self, view: &dyn StateView) -> Result<bool, Fault> {
        if control::has_unsaved_revocation(view)? {
            return Ok(true);
        }
        if !control::has_unsaved_rights(view)? {
            return Ok(false);
        }
        let epoch = control::epoch(view)?.map_or(0, |row| row.epoch);
        let known = self.since.filter(|(known, _)| *known == epoch);
        let (_, since) = *self.since.insert(known.unwrap_or((epoch, Instant::now())));
        Ok(since.elapsed() >= self.period)
    }
}
