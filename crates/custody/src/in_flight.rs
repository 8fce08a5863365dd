//! Tracks roots that are in flight to this node's memory and vault. A node that attests that it holds no
//! earlier root must not be processing one, and must not later accept one that it requested before.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Counts the roots that are expected or being processed.
#[derive(Default)]
pub(crate) struct InFlight(Arc<Mutex<Flights>>);

#[derive(Default)]
struct Flights {
    /// Roots that can unwrap keys of an epoch before this one are rejected.
    first: u64,
    /// The number of roots in flight, by the oldest epoch whose keys they can unwrap.
    counts: BTreeMap<u64, usize>,
}

/// A guard for a root that is expected or being processed. Acquire it before requesting the root. Drop it
/// after the last copy outside the vault and the keyring is dropped.
#[derive(Debug)]
pub struct RootInFlight {
    flights: Arc<Mutex<Flights>>,
    leads_to: u64,
}

impl std::fmt::Debug for Flights {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} epochs from {} on", self.counts.len(), self.first)
    }
}

fn locked(flights: &Mutex<Flights>) -> MutexGuard<'_, Flights> {
    flights.lock().unwrap_or_else(PoisonError::into_inner)
}

impl InFlight {
    /// Registers a root. Returns `None` if roots of that epoch are rejected.
    pub(crate) fn expect(&self, leads_to: u64) -> Option<RootInFlight> {
        let mut flights = locked(&self.0);
        if leads_to < flights.first {
            return None;
        }
        *flights.counts.entry(leads_to).or_default() += 1;
        Some(RootInFlight {
            flights: Arc::clone(&self.0),
            leads_to,
        })
    }

    /// From now on, rejects roots that can unwrap keys of an epoch before `epoch`.
    pub(crate) fn refuse_before(&self, epoch: u64) {
        let mut flights = locked(&self.0);
        flights.first = flights.first.max(epoch);
    }

    /// Whether a root in flight can unwrap keys of an epoch before `epoch`.
    pub(crate) fn any_before(&self, epoch: u64) -> bool {
        locked(&self.0).counts.range(..epoch).next().is_some()
    }
}

impl RootInFlight {
    /// The oldest epoch whose keys the root can unwrap.
    pub(crate) fn leads_to(&self) -> u64 {
        self.leads_to
    }
}

impl Drop for RootInFlight {
    fn drop(&mut self) {
        let mut flights = locked(&self.flights);
        if let Some(count) = flights.counts.get_mut(&self.leads_to) {
            *count -= 1;
            if *count == 0 {
                flights.counts.remove(&self.leads_to);
            }
        }
    }
}
