//! A counter that wakes the tasks that wait for a kind of change.

use eunoe_raft::watch;

/// Counts changes. Clones share the count.
#[derive(Clone, Default)]
pub struct ChangeCounter(watch::Sender<u64>);

impl ChangeCounter {
    /// Counts a change.
    pub fn notify(&self) {
        self.0.send_modify(|count| *count += 1);
    }

    /// The number of changes so far.
    pub fn count(&self) -> u64 {
        *self.0.borrow()
    }

    /// Subscribes to later changes.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}
