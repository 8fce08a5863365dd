//! A counter that wakes the tasks that wait for a kind of change.

use eunoe_raft::watch;

/// Counts changes. Clones share the count.
#[derive(Clone, Default)]
pub(crate) struct ChangeCounter(watch::Sender<u64>);

impl ChangeCounter {
    /// Counts a change.
    pub(crate) fn notify(&self) {
        self.0.send_modify(|count| *count += 1);
    }

    /// The number of changes so far.
    pub(crate) fn count(&self) -> u64 {
        *self.0.borrow()
    }

    /// Subscribes to later changes.
    pub(crate) fn watch(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}
