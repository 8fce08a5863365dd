//! A competing load on every core.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// One busy thread for each core, until this is dropped. Their CPU time counts as the client's.
pub(super) struct Competition(Arc<AtomicBool>);

impl Competition {
    pub(super) fn start() -> Self {
        let is_stopped = Arc::new(AtomicBool::new(false));
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            let is_stopped = Arc::clone(&is_stopped);
            thread::spawn(move || {
                while !is_stopped.load(Ordering::Relaxed) {
                    std::hint::black_box((0..10_000_u64).map(std::hint::black_box).sum::<u64>());
                }
            });
        }
        Self(is_stopped)
    }
}

impl Drop for Competition {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
