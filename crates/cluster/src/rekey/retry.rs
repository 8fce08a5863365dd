//! Schedules the next re-key attempt after too few vaults stored their shares. The transparency log records
//! every attempt permanently, so attempts back off while nothing changes.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::Process;
use tokio::time::Instant;

use super::recipients::eligible_holders;
use super::reshare::active_peers;
use crate::context::NodeContext;
use crate::node_error::NodeError;
use crate::rekey::backoff::Backoff;

/// How often to check for a change. Also the minimum backoff.
const INTERVAL: Duration = Duration::from_secs(1);
/// The maximum backoff, even if the epoch period is longer.
const BACKOFF_MAX: Duration = Duration::from_mins(10);

/// The conditions that determine whether enough vaults store their shares.
#[derive(Default)]
struct VaultAvailability {
    /// The processes that report that their vaults would store a share now.
    processes: Vec<Process>,
    /// The number of voters, of which a majority is required.
    voters: usize,
}

/// Tracks the failed attempts since a root was last shared.
pub(super) struct RekeyRetries {
    max_delay: Duration,
    /// The delay until the next attempt if nothing changes.
    backoff: Backoff,
    last_check: Option<Instant>,
    /// The conditions before the last attempt. They are not collected before the first failure, so the second
    /// attempt follows soon.
    available: VaultAvailability,
}

impl RekeyRetries {
    /// `period` is how long an erasure waits for its re-key. The backoff never exceeds it.
    pub(crate) fn new(period: Duration) -> Self {
        Self {
            max_delay: period.min(BACKOFF_MAX),
            backoff: Backoff::default(),
            last_check: None,
            available: VaultAvailability::default(),
        }
    }

    /// Records that a root was shared.
    pub(crate) fn succeeded(&mut self) {
        *self = Self::new(self.max_delay);
    }

    /// Records that too few vaults stored their shares.
    pub(crate) fn failed(&mut self, now: Instant) {
        self.backoff.record_failure(now, INTERVAL, self.max_delay);
    }

    /// Returns whether an attempt is due. If so, the caller must make one.
    pub(crate) async fn is_due(&mut self, shared: &Arc<NodeContext>) -> Result<bool, NodeError> {
        let now = Instant::now();
        if !self.backoff.has_failed() {
            return Ok(true);
        }
        if self
            .last_check
            .is_some_and(|last_check| now < last_check + INTERVAL)
        {
            return Ok(false);
        }
        self.last_check = Some(now);
        let available = probe_vaults(shared).await?;
        Ok(self.is_time(available, now))
    }

    /// Returns whether the backoff has elapsed `now`, a vault has become available since the last attempt, or
    /// the number of voters has changed.
    fn is_time(&mut self, available: VaultAvailability, now: Instant) -> bool {
        let is_new = |process: &Process| !self.available.processes.contains(process);
        let has_changed = available.processes.iter().any(is_new) || available.voters != self.available.voters;
        let is_time = has_changed || self.backoff.is_due(now);
        if is_time {
            self.available = available;
        }
        is_time
    }
}

/// Asks all eligible holders whether their vaults would store a share.
async fn probe_vaults(shared: &Arc<NodeContext>) -> Result<VaultAvailability, NodeError> {
    let control = shared.groups()?.control().clone();
    let members = control.leadership().members;
    let eligible = control.with_view(|view| eligible_holders(view, &members))??;
    let voters = eligible.voters.len() + eligible.suspended;
    let others = active_peers(shared, &[eligible.voters, eligible.recovery].concat()).await;
    let available = others.iter().filter(|state| !state.vault_unresponsive);
    let mut processes: Vec<Process> = available.map(|state| state.process()).collect();
    if !shared.vault_is_unresponsive() {
        processes.push(shared.process());
    }
    Ok(VaultAvailability { processes, voters })
}

#[cfg(test)]
mod tests {
    use eunoe_types::{BootId, NodeId};

    use super::*;

    fn available(nodes: &[u64], voters: usize) -> VaultAvailability {
        let process = |node: &u64| Process {
            node: NodeId(*node),
            boot: BootId::default(),
            lease_ms: 30_000,
        };
        let processes = nodes.iter().map(process).collect();
        VaultAvailability { processes, voters }
    }

    #[test]
    fn failed_attempts_back_off() {
        let mut retries = RekeyRetries::new(Duration::from_mins(1));
        let started = Instant::now();
        retries.failed(started);
        let mut attempts = Vec::new();
        for second in 1..200 {
            let now = started + Duration::from_secs(second);
            if retries.is_time(available(&[1], 3), now) {
                attempts.push(second);
                retries.failed(now);
            }
        }
        assert_eq!(attempts, [1, 3, 7, 15, 31, 63, 123, 183]);
        assert_eq!(RekeyRetries::new(Duration::from_hours(24)).max_delay, BACKOFF_MAX);
    }

    #[test]
    fn change_that_may_yield_more_shares_retries_immediately() {
        let mut retries = RekeyRetries::new(BACKOFF_MAX);
        let now = Instant::now();
        let mut is_time = |nodes: &[u64], voters| {
            let is_time = retries.is_time(available(nodes, voters), now);
            retries.failed(now);
            is_time
        };
        assert!(is_time(&[1], 3), "first observation");
        assert!(!is_time(&[1], 3));
        assert!(is_time(&[1, 2], 3), "a vault is back");
        assert!(!is_time(&[1], 3), "the vault is unavailable again");
        assert!(is_time(&[1], 4), "a new voter's vault is unavailable");
        assert!(is_time(&[1, 5], 5));
        assert!(!is_time(&[5, 1], 5));
        assert!(is_time(&[5, 1], 4), "fewer vaults are enough");
    }
}
