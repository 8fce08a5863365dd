//! Tracks roots that are in flight to this node's memory and vault. A node that attests that it holds no
//! earlier root must not be processing one, and must not later accept one that it requested before.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Counts the roots that are expected or being processed.
#[derive(Default)]
pub(crate) struct InFlight(Arc<Mutex<InFlightCounts>>);

#[derive(Default)]
struct InFlightCounts {
    /// Roots that can unwrap keys of an epoch before this one are rejected.
    min_epoch: u64,
    /// The number of roots in flight, by the oldest epoch whose keys they can unwrap.
    counts: BTreeMap<u64, usize>,
}

/// A guard for a root that is expected or being processed. Acquire it before requesting the root. Drop it
/// after the last copy outside the vault and the keyring is dropped.
#[derive(Debug)]
pub struct RootInFlight {
    tracker: Arc<Mutex<InFlightCounts>>,
    oldest_epoch: u64,
}

impl std::fmt::Debug for InFlightCounts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} epochs from {} on", self.counts.len(), self.min_epoch)
    }
}

fn locked(tracker: &Mutex<InFlightCounts>) -> MutexGuard<'_, InFlightCounts> {
    tracker.lock().unwrap_or_else(PoisonError::into_inner)
}

impl InFlight {
    /// Registers a root. Returns `None` if roots of that epoch are rejected.
    pub(crate) fn expect(&self, oldest_epoch: u64) -> Option<RootInFlight> {
        let mut tracker = locked(&self.0);
        if oldest_epoch < tracker.min_epoch {
            return None;
        }
        *tracker.counts.entry(oldest_epoch).or_default() += 1;
        Some(RootInFlight {
            tracker: Arc::clone(&self.0),
            oldest_epoch,
        })
    }

    /// From now on, rejects roots that can unwrap keys of an epoch before `epoch`.
    pub(crate) fn refuse_before(&self, epoch: u64) {
        let mut tracker = locked(&self.0);
        tracker.min_epoch = tracker.min_epoch.max(epoch);
    }

    /// Whether a root in flight can unwrap keys of an epoch before `epoch`.
    pub(crate) fn any_before(&self, epoch: u64) -> bool {
        locked(&self.0).counts.range(..epoch).next().is_some()
    }
}

impl RootInFlight {
    /// The oldest epoch whose keys the root can unwrap.
    pub(crate) fn oldest_epoch(&self) -> u64 {
        self.oldest_epoch
    }
}

impl Drop for RootInFlight {
    fn drop(&mut self) {
        let mut tracker = locked(&self.tracker);
        if let Some(count) = tracker.counts.get_mut(&self.oldest_epoch) {
            *count -= 1;
            if *count == 0 {
                tracker.counts.remove(&self.oldest_epoch);
            }
        }
    }
}
