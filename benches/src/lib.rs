//! What the benchmarks share: a cluster of real processes, loads for it, and what they cost.

pub mod background;
pub mod cases;
pub mod clocks;
pub mod cluster;
pub mod measure;
pub mod plot;
pub mod processes;
pub mod record;

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

/// The load shares its cores with the servers, of whichever system: what it spends on allocating they do not have.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// A point from which cost is counted. It counts all threads of the process.
pub struct Meter {
    since: Instant,
    cpu: Duration,
    written_bytes: u64,
}

/// What was spent since a point.
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// Time on the wall.
    pub wall: Duration,
    /// Time on all CPUs, kernel included.
    pub cpu: Duration,
    /// Bytes given to the kernel.
    pub written_bytes: u64,
}

impl Meter {
    /// Begins to count.
    pub fn start() -> std::io::Result<Self> {
        Ok(Self {
            since: Instant::now(),
            cpu: cpu(),
            written_bytes: written_bytes()?,
        })
    }

    /// What was spent since the start.
    pub fn stop(&self) -> std::io::Result<Cost> {
        Ok(Cost {
            wall: self.since.elapsed(),
            cpu: cpu().saturating_sub(self.cpu),
            written_bytes: written_bytes()? - self.written_bytes,
        })
    }
}

fn cpu() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(
        time.tv_sec.unsigned_abs(),
        u32::try_from(time.tv_nsec).unwrap_or_default(),
    )
}

/// The kernel's count of bytes for the device is no use here: a page of a large folio counts as all of it.
fn written_bytes() -> std::io::Result<u64> {
    processes::io_count(std::process::id(), "wchar")
}

/// A number that the environment may set.
pub fn setting(name: &str, default: usize) -> usize {
    let value = std::env::var(name).ok();
    value.and_then(|value| value.parse().ok()).unwrap_or(default)
}

/// The value in the middle; zero of nothing.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}
