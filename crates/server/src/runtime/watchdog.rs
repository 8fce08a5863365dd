//! A check that runs on its own thread, and so still runs when a hung disk blocks every async worker.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use eunoe_types::Fault;

/// Consecutive failed checks before the watchdog acts. A process that was only paused recovers sooner.
const FAILURES_MAX: u32 = 6;

/// Checks until it is dropped. Dropping also releases what the check holds.
pub(super) struct Watchdog(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

impl Watchdog {
    /// Calls `is_hung` once per `interval`, and `act` once it has been true [`FAILURES_MAX`] times in a row.
    pub(super) fn start(
        interval: Duration,
        mut is_hung: impl FnMut() -> bool + Send + 'static,
        act: impl FnOnce() + Send + 'static,
    ) -> Result<Self, Fault> {
        let (stop, stopped) = mpsc::channel();
        let thread = thread::Builder::new().name("watchdog".to_owned()).spawn(move || {
            let mut failures = 0;
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                failures = if is_hung() { failures + 1 } else { 0 };
                if failures == FAILURES_MAX {
                    return act();
                }
            }
        });
        let thread = thread.map_err(|error| Fault::io("start a thread", error))?;
        Ok(Self(Some((stop, thread))))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _panicked = thread.join();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    /// The test blocks its runtime's only worker while it waits.
    #[tokio::test]
    async fn it_acts_after_consecutive_failures_while_the_runtime_is_blocked() {
        let checks = Arc::new(AtomicU32::new(0));
        let counted = Arc::clone(&checks);
        let (acted, action) = mpsc::channel();
        // One success, just before the limit, restarts the count.
        let is_hung = move || counted.fetch_add(1, Ordering::Relaxed) + 1 != FAILURES_MAX;
        let act = move || acted.send(()).unwrap();
        let _watchdog = Watchdog::start(Duration::from_millis(1), is_hung, act).unwrap();
        action.recv().unwrap();
        assert_eq!(checks.load(Ordering::Relaxed), 2 * FAILURES_MAX);
    }

    #[test]
    fn dropping_it_releases_what_the_check_holds() {
        let is_hung = Arc::new(false);
        let held = Arc::clone(&is_hung);
        drop(Watchdog::start(Duration::from_hours(1), move || *held, || {}).unwrap());
        assert_eq!(Arc::strong_count(&is_hung), 1);
    }
}
