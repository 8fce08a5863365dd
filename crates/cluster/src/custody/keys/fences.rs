//! Tracks how recently this node knew every acknowledged fence.
//!
//! An ack that reports a message as readable needs a control barrier more recent than the time that a fence's
//! response waits for unresponsive nodes. Under load, such a barrier takes hundreds of milliseconds. The next
//! barrier is therefore prefetched before the last one goes stale, so that acks rarely wait.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_keyring::Keyring;
use eunoe_raft::ReadError;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::sync::{mpsc, watch};
use tokio_util::task::TaskTracker;

use super::BARRIER_TIMEOUT;
use crate::groups::Groups;

/// How long a fence's response waits for nodes that have not applied it, whether or not they respond. After
/// this time, no node reports content as readable without a newer barrier.
pub const FENCE_SPREAD: Duration = Duration::from_millis(1_000);
/// Milliseconds for which the last barrier suffices for an ack that reports a message as readable. Any fence
/// that this node does not know is more recent and not yet acknowledged.
const RECENT_MS: u64 = 900;
/// Milliseconds after which the next barrier is prefetched, if acks are pending.
const PREFETCH_AFTER_MS: u64 = 300;

/// Passes control group barriers and records when each was requested. It uses the lease clock, which keeps
/// running while the machine sleeps.
struct BarrierPrefetch {
    keyring: Arc<Keyring>,
    groups: Arc<Groups>,
    /// Request time of the newest barrier that has passed; 0 before the first.
    passed_ms: watch::Sender<u64>,
    /// Request time of the newest barrier that has started.
    started_ms: AtomicU64,
}

/// Tracks this node's knowledge of fences.
pub(super) struct Fences {
    prefetch: Arc<BarrierPrefetch>,
    prefetch_requests: mpsc::Sender<()>,
}

impl BarrierPrefetch {
    fn now_ms(&self) -> u64 {
        self.keyring.lease().now_ms()
    }

    async fn pass(&self) -> Result<u64, ReadError> {
        let requested_ms = self.now_ms().max(1);
        self.started_ms.fetch_max(requested_ms, Ordering::AcqRel);
        let control = self.groups.control();
        let position = control.read_barrier(BARRIER_TIMEOUT).await?;
        self.passed_ms.send_if_modified(|last| {
            let is_newer = *last < requested_ms;
            *last = requested_ms.max(*last);
            is_newer
        });
        Ok(position.index)
    }

    /// Returns whether a barrier requested at `requested_ms` is recent enough.
    fn is_recent(&self, requested_ms: u64) -> bool {
        let age_ms = self.now_ms().saturating_sub(requested_ms);
        requested_ms > 0 && age_ms < RECENT_MS
    }

    fn is_prefetch_due(&self) -> bool {
        let started_ms = self.started_ms.load(Ordering::Acquire);
        self.now_ms().saturating_sub(started_ms) >= PREFETCH_AFTER_MS
    }

    /// Starts barriers on request, even while others are in flight, because a slow one would be stale by the
    /// time it passes.
    async fn run(self: Arc<Self>, mut requests: mpsc::Receiver<()>) {
        let mut in_flight = FuturesUnordered::new();
        loop {
            tokio::select! {
                requests = requests.recv() => match requests {
                    Some(()) if self.is_prefetch_due() => in_flight.push(self.pass()),
                    Some(()) => {}
                    None => return,
                },
                // On failure, the next ack that needs a barrier waits for its own.
                Some(_result) = in_flight.next() => {}
            }
        }
    }
}

impl Fences {
    /// Starts the prefetch task. It ends when this is dropped.
    pub(super) fn start(keyring: Arc<Keyring>, groups: Arc<Groups>, tasks: &TaskTracker) -> Self {
        let prefetch = Arc::new(BarrierPrefetch {
            keyring,
            groups,
            passed_ms: watch::Sender::new(0),
            started_ms: AtomicU64::new(0),
        });
        let (prefetch_requests, requests) = mpsc::channel(1);
        tasks.spawn(Arc::clone(&prefetch).run(requests));
        Self {
            prefetch,
            prefetch_requests,
        }
    }

    /// Waits until this node has applied everything in effect at the time of the call, and returns that
    /// index.
    pub(super) async fn barrier(&self) -> Result<u64, ReadError> {
        self.prefetch.pass().await
    }

    /// Returns whether this node knows every fence acknowledged so far.
    pub(super) fn are_known(&self) -> bool {
        self.prefetch.is_recent(*self.prefetch.passed_ms.borrow())
    }

    /// Awaits `wait` while prefetching barriers, so that the fences are known when it completes.
    pub(super) async fn with_prefetch<T>(&self, wait: impl Future<Output = T>) -> T {
        let mut wait = pin!(wait);
        loop {
            if self.prefetch.is_prefetch_due() {
                // A full queue means that a prefetch is already requested.
                let _requested = self.prefetch_requests.try_send(());
            }
            let prefetch_after = Duration::from_millis(PREFETCH_AFTER_MS);
            if let Ok(done) = tokio::time::timeout(prefetch_after, &mut wait).await {
                return done;
            }
        }
    }

    /// Waits until a barrier requested by another caller has passed and is recent enough.
    pub(super) async fn wait_known(&self) {
        let mut passed_ms = self.prefetch.passed_ms.subscribe();
        // The channel stays open while `self` exists.
        let _recent = passed_ms
            .wait_for(|requested_ms| self.prefetch.is_recent(*requested_ms))
            .await;
    }
}
