//! When another root is tried after one of which too few vaults took their shares. The transparency log names every attempt for good,
//! so they become rare while nothing changes.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::Process;
use tokio::time::Instant;

use super::rekey::wanted_holders;
use super::reshare::others_at_work;
use crate::backoff::Pauses;
use crate::context::Shared;
use crate::error::NodeError;

/// How often is looked whether something changed; also the shortest pause.
const INTERVAL: Duration = Duration::from_secs(1);
/// The longest pause, also where erasures may wait for longer.
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// What decides whether enough vaults take their shares.
#[derive(Default)]
struct Takers {
    /// Those whose vaults would take one now, as far as they say.
    processes: Vec<Process>,
    /// Of so many voters it takes most.
    voters: usize,
}

/// The attempts since a root was shared.
pub(super) struct Retries {
    most: Duration,
    /// Until the next attempt is due if nothing changes.
    pauses: Pauses,
    looked: Option<Instant>,
    /// As they were before the last attempt. Before the first that failed nobody looked, so that the second one follows soon.
    takers: Takers,
}

impl Retries {
    /// An erasure waits for `period` for its epoch. No pause is longer.
    pub(crate) fn new(period: Duration) -> Self {
        Self {
            most: period.min(PAUSE_MAX),
            pauses: Pauses::default(),
            looked: None,
            takers: Takers::default(),
        }
    }

    /// A root was shared.
    pub(crate) fn succeeded(&mut self) {
        *self = Self::new(self.most);
    }

    /// Too few vaults took their shares.
    pub(crate) fn failed(&mut self, now: Instant) {
        self.pauses.lengthen(now, INTERVAL, self.most);
    }

    /// Whether it is time for an attempt. Whoever is told so makes it.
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

    /// Whether the pause is over `now`, or somebody takes a share who did not before the last attempt, or it takes others.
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

/// Asks all who are to keep a share whether their vaults would take one.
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
        assert!(is_time(&[1], 3), "nobody looked before");
        assert!(!is_time(&[1], 3));
        assert!(is_time(&[1, 2], 3), "a vault is back");
        assert!(!is_time(&[1], 3), "it is gone again");
        assert!(is_time(&[1], 4), "a node votes whose vault takes none");
        assert!(is_time(&[1, 5], 5));
        assert!(!is_time(&[5, 1], 5));
        assert!(is_time(&[5, 1], 4), "fewer vaults are enough");
    }
}
