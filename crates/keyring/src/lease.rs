//! The key lease: how long this process may use keys without hearing from the cluster
//! (docs/design/erasure.md#leases-and-unsealing, rule R3).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A monotonic clock that keeps counting while the machine is suspended (CLOCK_BOOTTIME).
pub trait LeaseClock: Send + Sync + 'static {
    /// Milliseconds since an arbitrary time before the process started.
    fn now_ms(&self) -> u64;
}

/// A key lease. It is initially expired.
pub struct Lease {
    clock: Arc<dyn LeaseClock>,
    end_ms: AtomicU64,
}

impl Lease {
    pub(crate) fn new(clock: Arc<dyn LeaseClock>) -> Self {
        Self {
            clock,
            end_ms: AtomicU64::new(0),
        }
    }

    /// The current time on the lease's clock. Read it *before* requesting a renewal.
    pub fn now_ms(&self) -> u64 {
        self.clock.now_ms()
    }

    /// Renews the lease for `ttl_ms` from `requested_ms`, the time when the renewal was requested. Renewals
    /// that arrive out of order never shorten it.
    pub fn renew(&self, requested_ms: u64, ttl_ms: u64) {
        self.end_ms
            .fetch_max(requested_ms.saturating_add(ttl_ms), Ordering::AcqRel);
    }

    /// The remaining time, or 0 if the lease has expired.
    pub fn left_ms(&self) -> u64 {
        let end = self.end_ms.load(Ordering::Acquire);
        end.saturating_sub(self.clock.now_ms())
    }
}
