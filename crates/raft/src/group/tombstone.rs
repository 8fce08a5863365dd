//! Keeps a replica that was deleted and created again from taking part in an election with less than it once had.
//!
//! Old memberships list this node as a voter. With an empty or partly replayed log, it could elect a stale replica,
//! or itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use eunoe_types::sabotage::{self, Sabotage};

use crate::state::machine::GroupRaft;
use crate::types::LogId;

/// The last log id of the deleted replica, if there was one. Clones share their state.
#[derive(Clone)]
pub(crate) struct Tombstone {
    last: Option<LogId>,
    is_ahead: Arc<AtomicBool>,
}

impl Tombstone {
    pub(crate) fn new(last: Option<LogId>) -> Self {
        let last = last.filter(|_| !sabotage::is(Sabotage::ForgottenReplica));
        let is_ahead = Arc::new(AtomicBool::new(last.is_some()));
        Self { last, is_ahead }
    }

    pub(crate) fn last(&self) -> Option<LogId> {
        self.last
    }

    /// Whether a log that ends at `last` is older than the deleted one.
    pub(crate) fn is_after(&self, last: Option<LogId>) -> bool {
        last < self.last
    }

    /// Whether this node's own log may still be older.
    pub(crate) fn forbids_campaign(&self) -> bool {
        self.is_ahead.load(Ordering::SeqCst)
    }

    /// Waits until this node's log has reached the deleted one, and then lets it campaign.
    pub(crate) async fn outgrow(&self, raft: &GroupRaft, interval: Duration) {
        while self.forbids_campaign() {
            let last = raft.with_raft_state(|state| state.log_ids.last().copied()).await;
            if last.is_ok_and(|last| !self.is_after(last)) {
                self.is_ahead.store(false, Ordering::SeqCst);
                raft.runtime_config().elect(true);
            } else {
                tokio::time::sleep(interval).await;
            }
        }
    }
}
