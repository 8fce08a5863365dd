//! A variant of tokio's `watch` channel whose receivers wake in the order in which they started waiting.
//!
//! tokio assigns waiters to several lists at random, which makes the wake order of a rerun non-deterministic.

use std::sync::Arc;

pub use tokio::sync::watch::Ref;
use tokio::sync::{Notify, watch};

/// All senders are dropped, and the last value has been seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("all senders are dropped")]
pub struct Closed;

/// The sending half. Clones change the same value.
#[derive(Debug)]
pub struct Sender<T> {
    // Dropped before `waiting`, which then wakes the receivers so that they see the closure.
    value: watch::Sender<T>,
    waiting: Waiters,
}

/// The receiving half. A clone inherits which value has been seen.
#[derive(Debug)]
pub struct Receiver<T> {
    value: watch::Receiver<T>,
    waiting: Arc<Notify>,
}

/// The waiting receivers. Dropping this wakes them.
#[derive(Clone, Debug, Default)]
struct Waiters(Arc<Notify>);

impl Drop for Waiters {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

/// Creates a channel. The initial value counts as seen.
pub fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = sender.subscribe();
    (sender, receiver)
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self {
            value: self.value.clone(),
            waiting: self.waiting.clone(),
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self {
            value: self.value.clone(),
            waiting: Arc::clone(&self.waiting),
        }
    }
}

impl<T: Default> Default for Sender<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Sender<T> {
    /// Creates a sender with no receivers.
    pub fn new(value: T) -> Self {
        Self {
            value: watch::Sender::new(value),
            waiting: Waiters::default(),
        }
    }

    /// Creates a receiver for which the current value counts as seen.
    pub fn subscribe(&self) -> Receiver<T> {
        Receiver {
            value: self.value.subscribe(),
            waiting: Arc::clone(&self.waiting.0),
        }
    }

    /// Replaces the value, even if there are no receivers, and returns the old one.
    pub fn send_replace(&self, value: T) -> T {
        let old = self.value.send_replace(value);
        self.waiting.0.notify_waiters();
        old
    }

    /// Changes the value.
    pub fn send_modify(&self, change: impl FnOnce(&mut T)) {
        self.value.send_modify(change);
        self.waiting.0.notify_waiters();
    }

    /// Changes the value, and notifies receivers only if `change` returns true.
    pub fn send_if_modified(&self, change: impl FnOnce(&mut T) -> bool) -> bool {
        let changed = self.value.send_if_modified(change);
        if changed {
            self.waiting.0.notify_waiters();
        }
        changed
    }

    /// Borrows the value. This blocks senders, so hold it briefly and never across an await.
    pub fn borrow(&self) -> Ref<'_, T> {
        self.value.borrow()
    }

    /// Whether there are no receivers.
    pub fn is_closed(&self) -> bool {
        self.value.is_closed()
    }
}

impl<T> Receiver<T> {
    /// Borrows the value. This blocks senders, so hold it briefly and never across an await.
    pub fn borrow(&self) -> Ref<'_, T> {
        self.value.borrow()
    }

    /// Borrows the value and marks it as seen.
    pub fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.value.borrow_and_update()
    }

    /// Whether there is an unseen value.
    pub fn has_changed(&self) -> Result<bool, Closed> {
        self.value.has_changed().map_err(|_| Closed)
    }

    /// Marks the current value as seen.
    pub fn mark_unchanged(&mut self) {
        self.value.mark_unchanged();
    }

    /// Waits for an unseen value and marks it as seen. Cancel-safe.
    pub async fn changed(&mut self) -> Result<(), Closed> {
        loop {
            let mut woken = std::pin::pin!(self.waiting.notified());
            // From here on no change is missed.
            woken.as_mut().enable();
            if self.value.borrow_and_update().has_changed() {
                return Ok(());
            }
            if self.value.has_changed().is_err() {
                // A value may have been sent just before the last sender was dropped.
                let last = self.value.borrow_and_update().has_changed();
                return if last { Ok(()) } else { Err(Closed) };
            }
            woken.await;
        }
    }

    /// Waits until the value satisfies `predicate`, which it may already do, and returns it.
    pub async fn wait_for(&mut self, mut predicate: impl FnMut(&T) -> bool) -> Result<T, Closed>
    where
        T: Clone,
    {
        loop {
            {
                let value = self.value.borrow_and_update();
                if predicate(&value) {
                    return Ok(value.clone());
                }
            }
            self.changed().await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[tokio::test]
    async fn receivers_wake_in_the_order_in_which_they_waited() {
        for _ in 0..20 {
            let (sender, receiver) = channel(0);
            let woken = Arc::new(Mutex::new(Vec::new()));
            let tasks = [3, 1, 2, 5, 4].map(|name| {
                let mut receiver = receiver.clone();
                let woken = Arc::clone(&woken);
                tokio::spawn(async move {
                    receiver.changed().await.unwrap();
                    woken.lock().unwrap().push(name);
                })
            });
            tokio::task::yield_now().await;
            sender.send_replace(1);
            for task in tasks {
                task.await.unwrap();
            }
            assert_eq!(*woken.lock().unwrap(), [3, 1, 2, 5, 4]);
        }
    }

    #[tokio::test]
    async fn the_last_value_is_seen_before_the_closure() {
        let (sender, mut receiver) = channel(0);
        let waiting = tokio::spawn(async move {
            receiver.changed().await?;
            let value = *receiver.borrow();
            assert_eq!(receiver.changed().await, Err(Closed));
            Ok::<_, Closed>(value)
        });
        tokio::task::yield_now().await;
        let other = sender.clone();
        drop(sender);
        other.send_replace(7);
        drop(other);
        assert_eq!(waiting.await.unwrap(), Ok(7));
    }

    #[tokio::test]
    async fn dropping_the_sender_wakes_receivers() {
        let (sender, mut receiver) = channel(0);
        let waiting = tokio::spawn(async move { receiver.wait_for(|value| *value > 0).await });
        tokio::task::yield_now().await;
        drop(sender);
        assert_eq!(waiting.await.unwrap(), Err(Closed));
    }

    #[tokio::test]
    async fn unmodified_or_seen_values_do_not_wake_receivers() {
        let (sender, mut receiver) = channel(0);
        assert!(!sender.send_if_modified(|_| false));
        let waited = tokio::time::timeout(std::time::Duration::from_millis(1), receiver.changed()).await;
        assert!(waited.is_err());
        assert!(sender.send_if_modified(|value| {
            *value = 1;
            true
        }));
        receiver.mark_unchanged();
        let waited = tokio::time::timeout(std::time::Duration::from_millis(1), receiver.changed()).await;
        assert!(waited.is_err());
        assert_eq!(receiver.wait_for(|value| *value == 1).await, Ok(1));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn nothing_is_missed_between_threads() {
        let (sender, mut receiver) = channel(0u32);
        let seen = tokio::spawn(async move {
            let mut last = 0;
            while receiver.changed().await.is_ok() {
                // Mark the value as seen while reading it: `borrow` could return a newer value than `changed`
                // saw.
                let now = *receiver.borrow_and_update();
                assert!(now > last);
                last = now;
            }
            last
        });
        for value in 1..=10_000 {
            sender.send_replace(value);
        }
        drop(sender);
        assert_eq!(seen.await.unwrap(), 10_000);
    }
}
