//! Detects when all of openraft's tasks for a group have exited.
//!
//! openraft's shutdown joins its core, but not the tasks that replicate, apply and build snapshots. While any
//! of them runs, the log and the state are in use and must not be reopened.

use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::{Mutex, mpsc};

/// A token held by every user of a group's log or state.
#[derive(Clone)]
pub(crate) struct UsageToken {
    tx: mpsc::Sender<Infallible>,
    _outer: Option<mpsc::Sender<Infallible>>,
}

/// Waits until all [`UsageToken`]s are dropped.
pub(crate) struct UsageWaiter {
    rx: Mutex<mpsc::Receiver<Infallible>>,
}

/// Creates a token for all users to clone, and its waiter.
pub(crate) fn usage_token() -> (UsageToken, UsageWaiter) {
    let (tx, rx) = mpsc::channel(1);
    (
        UsageToken { tx, _outer: None },
        UsageWaiter { rx: Mutex::new(rx) },
    )
}

impl UsageToken {
    /// Creates a token and waiter for some of the users. Its clones also count as clones of this one.
    pub(crate) fn nested(&self) -> (Self, UsageWaiter) {
        let (token, waiter) = usage_token();
        (
            Self {
                _outer: Some(self.tx.clone()),
                ..token
            },
            waiter,
        )
    }
}

impl UsageWaiter {
    /// Waits until the last token is dropped. Returns `false` if that takes longer than `timeout`.
    pub(crate) async fn wait(&self, timeout: Duration) -> bool {
        let mut rx = self.rx.lock().await;
        tokio::time::timeout(timeout, rx.recv()).await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waiting_succeeds_once_the_last_token_is_dropped() {
        let (first, waiter) = usage_token();
        let second = first.clone();
        drop(first);
        assert!(!waiter.wait(Duration::from_millis(1)).await);
        drop(second);
        assert!(waiter.wait(Duration::from_mins(1)).await);
        assert!(waiter.wait(Duration::from_mins(1)).await);
    }
}
