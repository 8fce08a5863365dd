//! How long ago this node knew every fence that was answered.
//!
//! An ack that says that a message is readable needs a control barrier that is younger than the time which the answer to a fence
//! gives to nodes that are silent. Beside a load such a barrier takes hundreds of milliseconds. So the next one is asked for before
//! the last one is too old, and acks seldom wait for one.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use eunoe_core::{VERSION_4, control};
use eunoe_custody::Keyring;
use eunoe_raft::ReadError;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::sync::{mpsc, watch};
use tokio_util::task::TaskTracker;

use super::BARRIER_TIMEOUT;
use crate::groups::Groups;

/// An answer to a fence waits for the nodes that have not applied it for this long, whether they answer or not: after that,
/// none of them says of anything that it is readable without having asked.
pub const FENCE_SPREAD: Duration = Duration::from_millis(1_000);
/// For how many milliseconds the last barrier suffices for an ack that says that a message is readable: a fence that this node does
/// not know is younger, and was not answered yet.
const RECENT_MS: u64 = 900;
/// The same while there may be nodes that answer a fence after 300 ms: those of releases before [`VERSION_4`].
const RECENT_BEFORE_MS: u64 = 250;
/// After so many milliseconds the next one is begun, if there are acks.
const RENEWED_AFTER_MS: u64 = 300;

/// Passes barriers of the control group, and knows when they were asked for, by the clock of the lease: it counts while a machine
/// sleeps.
struct Passing {
    keyring: Arc<Keyring>,
    groups: Arc<Groups>,
    /// Of the newest that was passed; 0 before the first.
    passed_ms: watch::Sender<u64>,
    /// Of the newest that was begun.
    begun_ms: AtomicU64,
    /// For how long one suffices.
    recent_ms: AtomicU64,
}

/// What this node knows of fences.
pub(super) struct Fences {
    passing: Arc<Passing>,
    renewals: mpsc::Sender<()>,
}

impl Passing {
    fn now_ms(&self) -> u64 {
        self.keyring.lease().now_ms()
    }

    async fn pass(&self) -> Result<u64, ReadError> {
        let asked_ms = self.now_ms().max(1);
        self.begun_ms.fetch_max(asked_ms, Ordering::AcqRel);
        let control = self.groups.control();
        let position = control.read_barrier(BARRIER_TIMEOUT).await?;
        if self.recent_ms.load(Ordering::Acquire) < RECENT_MS
            && let Ok(Ok(version)) = control.with_view(control::cluster_version)
            && version >= Some(VERSION_4)
        {
            self.recent_ms.store(RECENT_MS, Ordering::Release);
        }
        self.passed_ms.send_if_modified(|last| {
            let is_newer = *last < asked_ms;
            *last = asked_ms.max(*last);
            is_newer
        });
        Ok(position.index)
    }

    /// Whether a barrier that was asked for then is young enough.
    fn is_recent(&self, asked_ms: u64) -> bool {
        let age_ms = self.now_ms().saturating_sub(asked_ms);
        asked_ms > 0 && age_ms < self.recent_ms.load(Ordering::Acquire)
    }

    fn is_to_renew(&self) -> bool {
        let begun_ms = self.begun_ms.load(Ordering::Acquire);
        self.now_ms().saturating_sub(begun_ms) >= RENEWED_AFTER_MS
    }

    /// Begins barriers when they are wanted, also while others are under way: one that takes long would be too old when it ends.
    async fn renew(self: Arc<Self>, mut wanted: mpsc::Receiver<()>) {
        let mut under_way = FuturesUnordered::new();
        loop {
            tokio::select! {
                wanted = wanted.recv() => match wanted {
                    Some(()) if self.is_to_renew() => under_way.push(self.pass()),
                    Some(()) => {}
                    None => return,
                },
                // If it fails, the next ack that needs one waits for its own.
                Some(_passed_or_not) = under_way.next() => {}
            }
        }
    }
}

impl Fences {
    /// Starts the task that asks in time. It ends when this is dropped.
    pub(super) fn start(keyring: Arc<Keyring>, groups: Arc<Groups>, tasks: &TaskTracker) -> Self {
        let passing = Arc::new(Passing {
            keyring,
            groups,
            passed_ms: watch::Sender::new(0),
            begun_ms: AtomicU64::new(0),
            recent_ms: AtomicU64::new(RECENT_BEFORE_MS),
        });
        let (renewals, wanted) = mpsc::channel(1);
        tasks.spawn(Arc::clone(&passing).renew(wanted));
        Self { passing, renewals }
    }

    /// Waits until this node knows what was in effect at the call, and says how far that is.
    pub(super) async fn learn(&self) -> Result<u64, ReadError> {
        self.passing.pass().await
    }

    /// Whether this node knows every fence that was answered before now.
    pub(super) fn are_known(&self) -> bool {
        self.passing.is_recent(*self.passing.passed_ms.borrow())
    }

    /// Waits for something, and has barriers begun in time meanwhile, so that what was fenced is known when it is there.
    pub(super) async fn beside<T>(&self, wait: impl Future<Output = T>) -> T {
        let mut wait = pin!(wait);
        loop {
            if self.passing.is_to_renew() {
                // A full queue means that it was asked for.
                let _asked = self.renewals.try_send(());
            }
            let renewed_after = Duration::from_millis(RENEWED_AFTER_MS);
            if let Ok(done) = tokio::time::timeout(renewed_after, &mut wait).await {
                return done;
            }
        }
    }

    /// Waits until a barrier that somebody else asked for says so.
    pub(super) async fn become_known(&self) {
        let mut passed_ms = self.passing.passed_ms.subscribe();
        // It does not end while this is there.
        let _recent = passed_ms
            .wait_for(|asked_ms| self.passing.is_recent(*asked_ms))
            .await;
    }
}
