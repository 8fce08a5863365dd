//! How long an unreachable process can keep keys in memory.

use super::{Process, process};
use crate::json::{JsonError, Object};

/// Tolerated clock drift: another clock may run slower than the waiting one by one part in 100 (A5).
const DRIFT_DIVISOR: u64 = 100;
/// How long a process may take to wipe its keys after its lease expires. A process that cannot do so exits.
const WIPE_MS: u64 = 2_000;

/// Returns the milliseconds after which a process holds no keys in memory, if its leases last at most
/// `lease_ms` and none was granted in the meantime.
pub fn keys_wiped_after_ms(lease_ms: u64) -> u64 {
    let drift_ms = lease_ms / DRIFT_DIVISOR;
    lease_ms.saturating_add(drift_ms).saturating_add(WIPE_MS)
}

/// A process that was granted a root key, and the maximum duration of its leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeasedProcess {
    pub(crate) process: Process,
    pub(crate) lease_ms: u64,
}

impl LeasedProcess {
    pub(super) fn read(leaf: &Object<'_>) -> Result<Self, JsonError> {
        Ok(Self {
            lease_ms: leaf.number("lease_ms")?,
            process: process(leaf)?,
        })
    }

    /// Whether the process holds no keys after a wait of `waited_ms` for a process of its node. If
    /// `waited_for` is a different process, it is a later one, and this one's memory was lost when it exited.
    pub(crate) fn is_lease_expired(&self, waited_for: Process, waited_ms: u64) -> bool {
        let required_ms = if waited_for == self.process {
            self.lease_ms
        } else {
            0
        };
        waited_for.node == self.process.node && waited_ms >= keys_wiped_after_ms(required_ms)
    }
}
