//! Execution of blocking calls.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc;

use crate::read_rows::in_current_job;

/// Nice increment for low-priority calls. They get a third of a contended core.
const NICE_INCREMENT: i32 = 5;

/// Selects where long blocking calls, mainly disk I/O, run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Blocking {
    /// On tokio's blocking thread pool, as in production.
    #[default]
    Pool,
    /// Immediately, on the awaiting task's thread. For deterministic nodes whose engines never block.
    Inline,
}

/// A call panicked, or the runtime shut down before it started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a blocking call panicked or was cancelled")]
pub struct Panicked;

impl Blocking {
    /// Runs `call` and awaits its result.
    ///
    /// Once started, a call runs to completion even if this future is dropped. It must not wait for other
    /// tasks: with [`Blocking::Inline`] none of them runs until it returns.
    pub async fn run<T: Send + 'static>(
        self,
        call: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Panicked> {
        match self {
            Blocking::Pool => tokio::task::spawn_blocking(in_current_job(call))
                .await
                .map_err(|_| Panicked),
            // Nothing owned by the call is observable after a panic, as with a thread that has exited.
            Blocking::Inline => catch_unwind(AssertUnwindSafe(call)).map_err(|_| Panicked),
        }
    }

    /// Starts `call` without waiting for it. For synchronous callers that may be running on a runtime worker
    /// thread.
    pub fn spawn_detached(self, call: impl FnOnce() + Send + 'static) {
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) if self == Blocking::Pool => drop(runtime.spawn_blocking(call)),
            _ => call(),
        }
    }

    /// Like [`Self::run`], but at low priority, so that user requests go first. For calls that occupy a core
    /// for seconds and are not urgent.
    pub async fn run_low_priority<T: Send + 'static>(
        self,
        call: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Panicked> {
        match self {
            // A pool thread waits for the call, so that runtime shutdown waits for it too.
            Blocking::Pool => {
                let call = in_current_job(call);
                self.run(|| with_low_priority(call)).await?
            }
            Blocking::Inline => self.run(call).await,
        }
    }
}

/// Runs a call at low priority on its own thread and waits for it. The calling thread is not used because an
/// unprivileged process cannot raise its priority again. Threads spawned by the call inherit the low
/// priority.
pub fn with_low_priority<T: Send + 'static, F: FnOnce() -> T + Send + 'static>(
    call: F,
) -> Result<T, Panicked> {
    let (sender, receiver) = mpsc::sync_channel::<F>(1);
    let thread = std::thread::Builder::new().name("behind".into()).spawn(move || {
        // If `nice` is not permitted, the call runs at normal priority.
        let _result = rustix::process::nice(NICE_INCREMENT);
        receiver.recv().ok().map(|call| call())
    });
    // If no thread can be spawned, run on this one.
    let Ok(thread) = thread else { return Ok(call()) };
    sender.send(call).map_err(|_| Panicked)?;
    thread.join().ok().flatten().ok_or(Panicked)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn both_modes_return_results_and_survive_a_panic() {
        for blocking in [Blocking::Pool, Blocking::Inline] {
            assert_eq!(blocking.run(|| 7).await, Ok(7));
            assert_eq!(blocking.run_low_priority(|| 7).await, Ok(7));
            let broken: [Result<(), _>; 2] = [
                blocking.run(|| panic!("deliberate panic")).await,
                blocking.run_low_priority(|| panic!("deliberate panic")).await,
            ];
            assert_eq!(broken, [Err(Panicked), Err(Panicked)]);
        }
    }

    #[tokio::test]
    async fn only_the_pool_uses_another_thread() {
        let here = std::thread::current().id();
        let thread = || std::thread::current().id();
        assert_eq!(Blocking::Inline.run(thread).await, Ok(here));
        assert_ne!(Blocking::Pool.run(thread).await, Ok(here));
    }

    #[tokio::test]
    async fn low_priority_applies_only_to_the_call() {
        let priority = || rustix::process::getpriority_process(None).expect("a thread has a priority");
        let own = priority();
        assert_eq!(
            Blocking::Pool.run_low_priority(priority).await,
            Ok((own + NICE_INCREMENT).min(19))
        );
        assert_eq!((priority(), Blocking::Pool.run(priority).await), (own, Ok(own)));
    }
}
