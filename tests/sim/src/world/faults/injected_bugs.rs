//! Injected bugs in the simulated environment. They check that the simulation is able to find bugs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_core::{Applied, Machine, Txn};
use eunoe_types::{Fault, LogPosition};

/// An injected bug that needs no change to the node's code: a disk, operator or machine that breaks its
/// contract.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedBug {
    /// Disks report syncs that they do not perform.
    SkippedSync,
    /// State stores report flushes that they do not perform, and snapshots are lost on power loss.
    UnflushedSnapshot,
    /// A machine that lost its disk restarts empty under its old id, as if it were new.
    ReusedNodeId,
    /// One replica applies commands slightly differently from the others.
    UnstableApply,
}

impl InjectedBug {
    /// All injected bugs.
    pub const ALL: &[InjectedBug] = &[
        InjectedBug::SkippedSync,
        InjectedBug::UnflushedSnapshot,
        InjectedBug::ReusedNodeId,
        InjectedBug::UnstableApply,
    ];
}

/// A state machine whose replicas diverge, because one of them occasionally skips a command.
pub(crate) struct UnstableMachine {
    inner: Arc<dyn Machine>,
    applied: AtomicU64,
}

impl UnstableMachine {
    pub(crate) fn new(inner: Arc<dyn Machine>) -> Self {
        Self {
            inner,
            applied: AtomicU64::new(0),
        }
    }
}

impl Machine for UnstableMachine {
    fn apply(&self, txn: &mut Txn<'_>, position: LogPosition, command: &[u8]) -> Result<Applied, Fault> {
        // All replicas share the counter, so scheduling decides which one skips the command.
        if self.applied.fetch_add(1, Ordering::Relaxed) % 50 == 49 {
            return Ok(Applied::default());
        }
        self.inner.apply(txn, position, command)
    }
}
