//! Decides whether a group takes another message (docs/design/overload.md).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_types::Kid;
use tokio::time::Instant;

/// The backlog is full with as many messages as the group has finished in this time.
const PERIOD: Duration = Duration::from_millis(250);
/// It is never full with fewer, because an idle group has finished none.
const FULL_MIN: usize = 128;
/// An overload ends once the backlog has not been full for this long.
const CALM: Duration = Duration::from_secs(1);

struct State {
    waiting: usize,
    by_tenant: BTreeMap<Kid, usize>,
    period_start: Instant,
    finished: usize,
    finished_before: usize,
    /// When the backlog was first and last found full.
    overload: Option<(Instant, Instant)>,
}

impl State {
    fn advance(&mut self, now: Instant) {
        let age = now - self.period_start;
        if age >= PERIOD {
            self.finished_before = if age < 2 * PERIOD { self.finished } else { 0 };
            self.finished = 0;
            self.period_start = now;
        }
    }
}

/// The messages that this node has submitted to one group, and that have no reply yet.
#[derive(Clone)]
pub(in crate::groups) struct Backlog(Arc<Mutex<State>>);

/// Counts one message until it is dropped.
pub(super) struct Counted {
    backlog: Backlog,
    tenant: Kid,
}

impl Backlog {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(State {
            waiting: 0,
            by_tenant: BTreeMap::new(),
            period_start: Instant::now(),
            finished: 0,
            finished_before: 0,
            overload: None,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A burst that is shorter than a period is admitted, and so is a tenant with less than its share of the backlog.
    pub(in crate::groups) fn admits(&self, tenant: Kid) -> bool {
        let mut state = self.lock();
        if state.waiting < FULL_MIN {
            return true;
        }
        let now = Instant::now();
        state.advance(now);
        let full = FULL_MIN.max(state.finished).max(state.finished_before);
        if state.waiting < full {
            return true;
        }
        let since = state
            .overload
            .filter(|(_, last)| now - *last < CALM)
            .map_or(now, |(first, _)| first);
        state.overload = Some((since, now));
        let own = state.by_tenant.get(&tenant).copied().unwrap_or_default();
        now - since < PERIOD || own * state.by_tenant.len() < full
    }

    pub(super) fn count(&self, tenant: Kid) -> Counted {
        let mut state = self.lock();
        state.waiting += 1;
        *state.by_tenant.entry(tenant).or_default() += 1;
        Counted {
            backlog: self.clone(),
            tenant,
        }
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        let mut state = self.backlog.lock();
        state.advance(Instant::now());
        state.finished += 1;
        state.waiting -= 1;
        let own = state.by_tenant.entry(self.tenant).or_insert(1);
        *own -= 1;
        if *own == 0 {
            state.by_tenant.remove(&self.tenant);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const FLOODING: Kid = Kid([1; 16]);
    const OTHER: Kid = Kid([2; 16]);

    fn fill(backlog: &Backlog, tenant: Kid, count: usize) -> Vec<Counted> {
        let admitted = (0..count).take_while(|_| backlog.admits(tenant));
        admitted.map(|_| backlog.count(tenant)).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_lasting_flood_keeps_a_period_of_work_and_leaves_another_tenant_its_share() {
        let backlog = Backlog::new();
        let burst = fill(&backlog, FLOODING, 1_000);
        assert_eq!(burst.len(), 1_000);
        advance(PERIOD).await;
        assert!(!backlog.admits(FLOODING));
        drop(burst);
        let flood = fill(&backlog, FLOODING, 5_000);
        assert_eq!(flood.len(), 1_000);
        assert_eq!(fill(&backlog, OTHER, 5_000).len(), 500);
        drop(flood);
        advance(CALM).await;
        assert_eq!(fill(&backlog, FLOODING, 5_000).len(), 5_000);
    }
}
