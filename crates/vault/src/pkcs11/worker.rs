//! A dedicated thread for calls into a library that may hang.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::VaultError;

type Job<T> = Box<dyn FnOnce(&mut T) + Send>;

/// Runs one call at a time on its thread, and waits for each up to a timeout.
pub(super) struct Worker<T> {
    jobs: Option<SyncSender<Job<T>>>,
    /// If a call timed out, a flag that is set once that call has finished.
    timed_out_call: Mutex<Option<Arc<AtomicBool>>>,
    timeout: Duration,
    thread: Option<JoinHandle<()>>,
}

impl<T: 'static> Worker<T> {
    /// Starts a thread that constructs its own `T`. Fails if `make` fails.
    pub(super) fn start(
        timeout: Duration,
        what: &'static str,
        make: impl FnOnce() -> Result<T, VaultError> + Send + 'static,
    ) -> Result<Self, VaultError> {
        let (jobs, incoming) = sync_channel::<Job<T>>(1);
        let (ready_sender, ready_receiver) = sync_channel(1);
        let has_ended = Arc::new(AtomicBool::new(false));
        let init_ended = Arc::clone(&has_ended);
        let thread = std::thread::Builder::new()
            .name("vault".to_owned())
            .spawn(move || {
                let result = make();
                init_ended.store(true, Ordering::Release);
                let (mut state, notified) = match result {
                    Ok(state) => (state, ready_sender.send(Ok(()))),
                    Err(error) => return drop(ready_sender.send(Err(error))),
                };
                // If the caller of `start` has stopped waiting, no jobs will arrive.
                while notified.is_ok()
                    && let Ok(job) = incoming.recv()
                {
                    job(&mut state);
                }
            })
            .map_err(VaultError::io("starting the vault's thread"))?;
        let worker = Self {
            jobs: Some(jobs),
            timed_out_call: Mutex::new(None),
            timeout,
            thread: Some(thread),
        };
        worker.wait(what, &ready_receiver, has_ended)?;
        Ok(worker)
    }

    /// Runs `call`. A call that times out keeps running, and no other starts until it has finished.
    pub(super) fn call<R: Send + 'static>(
        &self,
        what: &'static str,
        call: impl FnOnce(&mut T) -> Result<R, VaultError> + Send + 'static,
    ) -> Result<R, VaultError> {
        if self.is_stuck() {
            return Err(VaultError::TimedOut { what });
        }
        let (reply, reply_receiver) = sync_channel(1);
        let has_ended = Arc::new(AtomicBool::new(false));
        let call_ended = Arc::clone(&has_ended);
        let job: Job<T> = Box::new(move |state| {
            let result = call(state);
            call_ended.store(true, Ordering::Release);
            // The caller may have stopped waiting.
            drop(reply.send(result));
        });
        let jobs = self.jobs.as_ref().ok_or_else(|| ended(what))?;
        jobs.try_send(job).map_err(|_| ended(what))?;
        self.wait(what, &reply_receiver, has_ended)
    }

    fn wait<R>(
        &self,
        what: &'static str,
        reply_receiver: &Receiver<Result<R, VaultError>>,
        has_ended: Arc<AtomicBool>,
    ) -> Result<R, VaultError> {
        match reply_receiver.recv_timeout(self.timeout) {
            Ok(reply) => reply,
            Err(RecvTimeoutError::Disconnected) => Err(ended(what)),
            Err(RecvTimeoutError::Timeout) => {
                *self.lock() = Some(has_ended);
                Err(VaultError::TimedOut { what })
            }
        }
    }
}

impl<T> Worker<T> {
    fn is_stuck(&self) -> bool {
        self.lock()
            .as_ref()
            .is_some_and(|has_ended| !has_ended.load(Ordering::Acquire))
    }

    fn lock(&self) -> MutexGuard<'_, Option<Arc<AtomicBool>>> {
        self.timed_out_call.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Drop for Worker<T> {
    fn drop(&mut self) {
        self.jobs = None;
        // Join the thread so that the library shuts down cleanly, unless it hangs.
        if !self.is_stuck()
            && let Some(thread) = self.thread.take()
        {
            // If the thread panicked, the caller at that time already got an error.
            drop(thread.join());
        }
    }
}

fn ended(what: &'static str) -> VaultError {
    VaultError::Token {
        what,
        problem: "the vault's thread exited".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    const LONG: Duration = Duration::from_mins(1);

    fn worker(timeout: Duration) -> Worker<u32> {
        Worker::start(timeout, "starting", || Ok(0)).expect("starts")
    }

    #[test]
    fn calls_run_in_order_on_the_workers_state() {
        let worker = worker(LONG);
        for expected in 1..=3 {
            let counted = worker.call("counting", |count| {
                *count += 1;
                Ok(*count)
            });
            assert_eq!(counted.expect("counts"), expected);
        }
    }

    #[test]
    fn initialisation_error_is_returned() {
        let failed = Worker::<u32>::start(LONG, "starting", || Err(VaultError::Pin));
        assert!(matches!(failed, Err(VaultError::Pin)));
    }

    #[test]
    fn hung_call_times_out_and_blocks_others_until_it_ends() {
        let mut worker = worker(LONG);
        worker.timeout = Duration::from_millis(1);
        let (release, released) = sync_channel::<()>(1);
        let (ending, has_ended) = sync_channel::<()>(1);
        let hung = worker.call("hanging", move |_| {
            released.recv().expect("released");
            ending.send(()).expect("the test waits");
            Ok(())
        });
        assert_matches!(hung, Err(VaultError::TimedOut { what: "hanging" }));
        let refused = worker.call("asking", |_| -> Result<(), _> {
            panic!("the call must not start")
        });
        assert_matches!(refused, Err(VaultError::TimedOut { what: "asking" }));
        release.send(()).expect("it waits");
        has_ended.recv().expect("ends");
        // This joins the thread. A worker that still considered it stuck would detach it.
        drop(worker);
    }

    #[test]
    fn a_call_that_panics_ends_the_worker_and_not_the_caller() {
        let worker = worker(LONG);
        let failed = worker.call("failing", |_| -> Result<(), _> { panic!("deliberate panic") });
        assert_matches!(failed, Err(VaultError::Token { .. }));
        assert!(worker.call("asking", |_| Ok(())).is_err());
    }
}
