//! Schedules the next re-key attempt after too few vaults stored their shares. The transparency log records
//! every attempt permanently, so attempts back off while nothing changes.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::Process;
use tokio::time::Instant;

use super::rekey::wanted_holders;
use super::reshare::others_at_work;
use crate::backoff::Pauses;
use crate::context::Shared;
use crate::error::NodeError;

/// How often to check for a change. Also the minimum backoff.
const INTERVAL: Duration = Duration::from_secs(1);
/// The maximum backoff, even if the epoch period is longer.
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// The conditions that determine whether enough vaults store their shares.
#[derive(Default)]
struct Takers {
    /// The processes that report that their vaults would store a share now.
    processes: Vec<Process>,
    /// The number of voters, of which a majority is required.
    voters: usize,
}

/// Tracks the failed attempts since a root was last shared.
pub(super) struct Retries {
    most: Duration,
    /// The delay until the next attempt if nothing changes.
    pauses: Pauses,
    looked: Option<Instant>,
    /// The conditions before the last attempt. They are not collected before the first failure, so the second
    /// attempt follows soon.
    takers: Takers,
}

impl Retries {
    /// `period` is how long an erasure waits for its re-key. The backoff never exceeds it.
    pub(crate) fn new(period: Duration) -> Self {
        Self {
            most: period.min(PAUSE_MAX),
            pauses: Pauses::default(),
            looked: None,
            takers: Takers::default(),
        }
    }

    /// Records that a root was shared.
    pub(crate) fn succeeded(&mut self) {
        *self = Self::new(self.most);
    }

    /// Records that too few vaults stored their shares.
    pub(crate) fn failed(&mut self, now: Instant) {
        self.pauses.lengthen(now, INTERVAL, self.most);
    }

    /// Returns whether an attempt is due. If so, the caller must make one.
    pub(crate) async fn are_due(&mut self, shared: &Arc<Shared>) -> Result<bool, NodeError> {
        let now = Instant::now();
        if !self.pauses.have_begun() {
            return Ok(true);
        }
        if self.looked.is_some_and(|looked| now < looked + INTERVAL) {
            return Ok(false);
        }
        self.looked = Some(now);
        let takers = ask(shared).await?;
        Ok(self.is_time(takers, now))
    }

    /// Returns whether the backoff has elapsed `now`, a vault has become available since the last attempt, or
    /// the number of voters has changed.
    fn is_time(&mut self, takers: Takers, now: Instant) -> bool {
        let is_new = |process: &Process| !self.takers.processes.contains(process);
        let has_changed = takers.processes.iter().any(is_new) || takers.voters != self.takers.voters;
        let is_time = has_changed || self.pauses.are_over(now);
        if is_time {
            self.takers = takers;
        }
        is_time
    }
}

/// Asks all eligible holders whether their vaults would store a share.
async fn ask(shared: &Arc<Shared>) -> Result<Takers, NodeError> {
    let control = shared.groups()?.control().clone();
    let members = control.leadership().members;
    let wanted = control.with_view(|view| wanted_holders(view, &members))??;
    let voters = wanted.voters.len() + wanted.suspended;
    let others = others_at_work(shared, &[wanted.voters, wanted.recovery].concat()).await;
    let takers = others.iter().filter(|state| !state.vault_silent);
    let mut processes: Vec<Process> = takers.map(|state| state.process()).collect();
    if !shared.vault_is_silent() {
        processes.push(shared.process());
    }
    Ok(Takers { processes, voters })
}

#[cfg(test)]
mod tests {
    use eunoe_types::{BootId, NodeId};

    use super::*;

    fn takers(nodes: &[u64], voters: usize) -> Takers {
        let process = |node: &u64| Process {
            node: NodeId(*node),
            boot: BootId::default(),
            lease_ms: 30_000,
        };
        let processes = nodes.iter().map(process).collect();
        Takers { processes, voters }
    }

    #[test]
    fn attempts_in_vain_become_rare() {
        let (mut retries, begun) = (Retries::new(Duration::from_secs(60)), Instant::now());
        retries.failed(begun);
        let mut made = Vec::new();
        for second in 1..200 {
            let now = begun + Duration::from_secs(second);
            if retries.is_time(takers(&[1], 3), now) {
                made.push(second);
                retries.failed(now);
            }
        }
        assert_eq!(made, [1, 3, 7, 15, 31, 63, 123, 183]);
        assert_eq!(Retries::new(Duration::from_secs(86_400)).most, PAUSE_MAX);
    }

    #[test]
    fn what_may_bring_more_shares_is_tried_at_once() {
        let (mut retries, now) = (Retries::new(PAUSE_MAX), Instant::now());
        let mut is_time = |nodes: &[u64], voters| {
            let is_time = retries.is_time(takers(nodes, voters), now);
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
