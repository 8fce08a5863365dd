//! Counts the rows of state that each background job reads, for the tests of costs that must not grow with the data.
//! Nothing is counted until [`start_counting`] is called.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

/// The name under which the reads of calls and of `apply` are counted.
pub const NO_JOB: &str = "-";

type Counts = BTreeMap<&'static str, u64>;

static COUNTS: OnceLock<Mutex<Counts>> = OnceLock::new();

thread_local! {
    static JOB: Cell<&'static str> = const { Cell::new(NO_JOB) };
}

fn locked() -> Option<MutexGuard<'static, Counts>> {
    Some(COUNTS.get()?.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Makes this process count from now on.
pub fn start_counting() {
    COUNTS.get_or_init(Mutex::default);
}

/// Returns the rows that each job has read, including the jobs that have read none.
pub fn counts() -> BTreeMap<&'static str, u64> {
    locked().map(|counts| counts.clone()).unwrap_or_default()
}

pub(crate) fn is_counting() -> bool {
    COUNTS.get().is_some()
}

pub(crate) fn add(rows: usize) {
    if let Some(mut counts) = locked() {
        *counts.entry(JOB.get()).or_default() += rows as u64;
    }
}

fn within<T>(job: &'static str, work: impl FnOnce() -> T) -> T {
    let former = JOB.replace(job);
    let done = work();
    JOB.set(former);
    done
}

/// Runs a job, which is named after the function that defines it.
pub async fn as_job<F: Future>(job: F) -> F::Output {
    let name = std::any::type_name::<F>();
    let mut job = pin!(job);
    within(name, || add(0));
    poll_fn(|context| within(name, || job.as_mut().poll(context))).await
}

/// Makes a call count for the current job, on whichever thread it runs.
pub(crate) fn in_current_job<T>(call: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let job = JOB.get();
    move || within(job, call)
}
