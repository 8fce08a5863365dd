//! Admission control: limits the number and total size of proposals in flight.
//!
//! openraft's responder owns the permit, not the caller's future. A cancelled caller does not remove its
//! command from the queues, so the permit must be held until the command has an outcome.

use std::sync::Arc;

use openraft::OptionalSend;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::types::TypeConfig;

/// The budget for proposals in flight.
pub(crate) struct Admission {
    count: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
}

/// The share of the budget held by one proposal.
pub(crate) struct Permit {
    _count: OwnedSemaphorePermit,
    _bytes: OwnedSemaphorePermit,
}

impl Admission {
    pub(crate) fn new(count_max: usize, bytes_max: usize) -> Self {
        let semaphore = |permits: usize| Arc::new(Semaphore::new(permits.min(Semaphore::MAX_PERMITS)));
        Self {
            count: semaphore(count_max),
            bytes: semaphore(bytes_max),
        }
    }

    /// Acquires a permit for a command of `bytes` bytes, if one is available now.
    pub(crate) fn try_acquire(&self, bytes: usize) -> Option<Permit> {
        let bytes = u32::try_from(bytes.max(1)).ok()?;
        Some(Permit {
            _count: Arc::clone(&self.count).try_acquire_owned().ok()?,
            _bytes: Arc::clone(&self.bytes).try_acquire_many_owned(bytes).ok()?,
        })
    }
}

/// Delivers a proposal's outcome from openraft to the caller.
pub(crate) struct Responder<T> {
    tx: oneshot::Sender<T>,
    _permit: Permit,
}

impl<T> Responder<T> {
    pub(crate) fn new(permit: Permit) -> (Self, oneshot::Receiver<T>) {
        let (tx, rx) = oneshot::channel();
        (Self { tx, _permit: permit }, rx)
    }
}

impl<T: OptionalSend + 'static> openraft::raft::responder::Responder<TypeConfig, T> for Responder<T> {
    fn on_complete(self, result: T) {
        // The caller may have been cancelled. The outcome is in the log either way.
        drop(self.tx.send(result));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permit_is_released_with_the_responder_not_the_caller() {
        let admission = Admission::new(1, 100);
        let permit = admission.try_acquire(10).expect("there is capacity");
        let (responder, reply) = Responder::<u8>::new(permit);
        drop(reply);
        assert!(admission.try_acquire(1).is_none());
        drop(responder);
        assert!(admission.try_acquire(100).is_some());
    }

    #[test]
    fn bytes_are_counted_as_well() {
        let admission = Admission::new(10, 100);
        let taken = admission.try_acquire(60).expect("there is capacity");
        assert!(admission.try_acquire(60).is_none());
        drop(taken);
        assert!(admission.try_acquire(60).is_some());
    }
}
