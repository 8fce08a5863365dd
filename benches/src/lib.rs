//! Shared benchmark code: a cluster of real processes, loads for it, and cost measurement.

pub mod background;
pub mod cases;
pub mod clocks;
pub mod cluster;
pub mod consent;
pub mod erasures;
pub mod fences;
pub mod growth;
pub mod live_chat;
pub mod measure;
pub mod node;
pub mod plot;
pub mod population;
pub mod record;
pub mod uploads;

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
// Only the benchmark `peers` uses them, but a dev-dependency cannot be optional.
#[cfg(feature = "peers")]
use {async_nats as _, tokio_postgres as _};

/// The load generator shares its cores with the servers under test, so the time that it spends allocating is
/// taken from them.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// An error that can pass between tasks.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Converts an error that is not `Send` into one that is, keeping its message.
pub fn to_failure(error: Box<dyn std::error::Error>) -> Failure {
    error.to_string().into()
}

/// The time that all threads of this process have spent on CPUs, kernel included.
pub fn own_cpu() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(
        time.tv_sec.unsigned_abs(),
        u32::try_from(time.tv_nsec).unwrap_or_default(),
    )
}

/// Reads a numeric setting from the environment, with a default.
pub fn setting(name: &str, default: usize) -> usize {
    let value = std::env::var(name).ok();
    value.and_then(|value| value.parse().ok()).unwrap_or(default)
}

/// The median, or zero if `values` is empty.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}

/// The lowest and the highest of some positive values.
pub fn range(values: &[f64]) -> (f64, f64) {
    let lowest = values.iter().copied().fold(f64::INFINITY, f64::min);
    (lowest, values.iter().copied().fold(0.0, f64::max))
}
