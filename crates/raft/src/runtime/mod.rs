//! The runtime for openraft: tokio, with its sources of randomness under control.
//!
//! openraft randomises its election timeouts. A caller that runs nodes on one
//! thread can seed the RNG, so that the same seed gives the same elections. Tasks that wait for a watched
//! value wake in order (`watch`).

mod watch_adapter;

use std::cell::RefCell;
use std::future::Future;
use std::time::Duration;

use openraft::impls::TokioRuntime;
use openraft::{AsyncRuntime, OptionalSend};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use watch_adapter::OrderedWatch;

thread_local! {
    /// This thread's RNG, once it has been seeded.
    static SEEDED: RefCell<Option<SmallRng>> = const { RefCell::new(None) };
}

/// Makes the groups on this thread derive their election timeouts from `seed`, in the order in which they
/// request them. By default the operating system seeds them.
///
/// Intended for single-threaded runtimes: in a pool, every thread would need the call.
pub fn seed_elections(seed: u64) {
    SEEDED.set(Some(SmallRng::seed_from_u64(seed)));
}

/// The tokio runtime with a seedable RNG.
pub(crate) struct Runtime(TokioRuntime);

impl std::fmt::Debug for Runtime {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Runtime")
    }
}

impl AsyncRuntime for Runtime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = SmallRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = OrderedWatch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    #[track_caller]
    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        TokioRuntime::spawn(future)
    }

    #[track_caller]
    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    #[track_caller]
    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    #[track_caller]
    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    #[track_caller]
    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    /// Returns an RNG for the few values that one call needs.
    fn thread_rng() -> SmallRng {
        SEEDED.with_borrow_mut(|seeded| match seeded {
            Some(seeded) => SmallRng::from_rng(seeded),
            None => SmallRng::from_rng(&mut rand::rng()),
        })
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F, T>(&mut self, future: F) -> T
    where
        F: Future<Output = T>,
    {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;

    use super::*;

    /// Returns the random values that three calls from openraft would get.
    fn draws() -> [u64; 3] {
        std::array::from_fn(|_| Runtime::thread_rng().random_range(0..u64::MAX))
    }

    #[test]
    fn the_same_seed_gives_the_same_random_values() {
        let unseeded = draws();
        seed_elections(7);
        let seeded = draws();
        assert_eq!(seeded.iter().collect::<std::collections::BTreeSet<_>>().len(), 3);
        assert_ne!(seeded, draws(), "the sequence advances");
        seed_elections(7);
        assert_eq!(seeded, draws());
        seed_elections(8);
        assert_ne!(seeded, draws());
        let elsewhere = std::thread::spawn(draws).join().unwrap();
        assert!(
            ![seeded, unseeded].contains(&elsewhere),
            "only this thread is seeded"
        );
    }
}
