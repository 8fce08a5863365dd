//! Lets the inbox watches of a node give way to other tasks.
//!
//! One round wakes all watches of a tenant. Each response is short, but together they would fill the runtime's queue for
//! many milliseconds, and Raft's frames would wait behind them.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// The conversations that watches examine in a row. They take about a millisecond.
const RUN_MAX: usize = 32;
/// Bounds the polls that a thousand watches spend on giving way.
const PAUSES_MAX: usize = 16;

/// It has no lock, because a watch is not polled while its caller does not read.
pub(crate) struct Turns {
    /// The conversations that all watches have examined.
    examined: AtomicUsize,
    /// From this number on, watches give way.
    run_end: AtomicUsize,
}

impl Turns {
    pub(crate) fn new() -> Self {
        Self {
            examined: AtomicUsize::new(0),
            run_end: AtomicUsize::new(RUN_MAX),
        }
    }

    /// Waits until a watch may build a response.
    pub(crate) async fn wait(&self) {
        for _ in 0..PAUSES_MAX {
            let end = self.run_end.load(Relaxed);
            if self.examined.load(Relaxed) < end {
                return;
            }
            tokio::task::yield_now().await;
            let next_end = self.examined.load(Relaxed) + RUN_MAX;
            let _unless_another_was_first = self.run_end.compare_exchange(end, next_end, Relaxed, Relaxed);
        }
    }

    pub(crate) fn note_examined(&self) {
        self.examined.fetch_add(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn a_task_behind_many_watches_waits_for_one_run() {
        let turns = Arc::new(Turns::new());
        let total = Arc::new(AtomicUsize::new(0));
        let watches = Vec::from_iter((0..20).map(|_| {
            let turns = Arc::clone(&turns);
            let total = Arc::clone(&total);
            tokio::spawn(async move {
                turns.wait().await;
                for _ in 0..8 {
                    turns.note_examined();
                    total.fetch_add(1, Relaxed);
                }
            })
        }));
        let seen = Arc::clone(&total);
        let before_it = tokio::spawn(async move { seen.load(Relaxed) });
        assert_eq!(before_it.await.unwrap(), RUN_MAX);
        futures::future::try_join_all(watches).await.unwrap();
        assert_eq!(total.load(Relaxed), 20 * 8);
    }
}
