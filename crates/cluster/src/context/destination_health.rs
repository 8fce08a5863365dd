//! Whether this node can use its backup destination. The control group moves to a node that can (ADR 0050).

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// How long a node stays failed after its first relapse. Each further one doubles it.
const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_mins(10);
/// How long a destination that was full counts as short of room.
const SHORT_OF_ROOM: Duration = Duration::from_hours(1);

/// The outcomes of this node's requests to its destination.
#[derive(Default)]
pub struct DestinationHealth(Mutex<State>);

#[derive(Default)]
struct State {
    failure: Option<String>,
    /// Counts the failed requests.
    failures: u64,
    /// How often a probe has ended a failure since this node last saved a set. A probe's few bytes can fit where no set
    /// does, and the leadership would then keep moving between such nodes.
    probes_passed: u32,
    last_probe: Option<Instant>,
    /// No probe counts before this.
    paused_until: Option<Instant>,
    last_full: Option<Instant>,
}

impl DestinationHealth {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns why the node cannot use its destination.
    pub fn failure(&self) -> Option<String> {
        self.state().failure.clone()
    }

    pub(crate) fn failures(&self) -> u64 {
        self.state().failures
    }

    pub(crate) fn is_short_of_room(&self) -> bool {
        self.state()
            .last_full
            .is_some_and(|at| at.elapsed() < SHORT_OF_ROOM)
    }

    pub(crate) fn note_failure(&self, cause: &str) {
        let mut state = self.state();
        state.failures += 1;
        if cause.contains(eunoe_backup::FULL) {
            state.last_full = Some(Instant::now());
        }
        if state.failure.replace(cause.to_owned()).is_some() {
            return;
        }
        // A follower may never save a set, and a failure after so long is no relapse.
        if state.last_probe.is_none_or(|at| at.elapsed() > PAUSE_MAX) {
            state.probes_passed = 0;
        } else {
            let pause = PAUSE_MIN.saturating_mul(2u32.saturating_pow(state.probes_passed - 1));
            state.paused_until = Some(Instant::now() + pause.min(PAUSE_MAX));
        }
    }

    /// Notes that a set was saved. It counts only if no request has failed since there were `failures`.
    pub(crate) fn note_saved(&self, failures: u64) {
        let mut state = self.state();
        if state.failures == failures {
            *state = State {
                failures,
                last_full: state.last_full,
                ..State::default()
            };
        }
    }

    pub(crate) fn is_probe_due(&self) -> bool {
        let state = self.state();
        state.failure.is_some() && state.paused_until.is_none_or(|until| until <= Instant::now())
    }

    pub(crate) fn note_passed_probe(&self) {
        let mut state = self.state();
        state.failure = None;
        state.last_probe = Some(Instant::now());
        state.probes_passed = state.probes_passed.saturating_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_node_that_passes_probes_and_saves_nothing_waits_longer_each_time() {
        let health = DestinationHealth::default();
        let pause = async || {
            health.note_failure("full");
            let mut seconds = 0;
            while !health.is_probe_due() {
                tokio::time::advance(Duration::from_secs(1)).await;
                seconds += 1;
            }
            health.note_passed_probe();
            seconds
        };
        for expected in [0, 10, 20, 40, 80, 160, 320, 600, 600] {
            assert_eq!(pause().await, expected);
        }
        health.note_saved(health.failures());
        assert_eq!(pause().await, 0);
        tokio::time::advance(2 * PAUSE_MAX).await;
        assert_eq!(pause().await, 0);
    }

    #[test]
    fn a_set_whose_own_part_failed_ends_no_failure() {
        let health = DestinationHealth::default();
        let before = health.failures();
        health.note_failure("full");
        health.note_saved(before);
        assert_eq!(health.failure().as_deref(), Some("full"));
    }
}
