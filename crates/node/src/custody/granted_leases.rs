//! The leases that this node granted as leader of the control group.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use eunoe_types::NodeId;

/// The leases that this node granted while it led the control group.
#[derive(Default)]
pub(crate) struct Granted(Mutex<State>);

#[derive(Default)]
struct State {
    /// The term in which this node led last, and when it first knew.
    leads: Option<(u64, u64)>,
    /// When each node was granted its last lease.
    last: BTreeMap<NodeId, u64>,
}

impl Granted {
    /// Notes that a lease is about to be granted, before it is.
    pub(crate) fn note(&self, node: NodeId, now_ms: u64) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.last.insert(node, now_ms);
    }

    /// For how long `node` was surely granted none, in a term that this node leads: leaders before it may have granted one
    /// until it led.
    pub(crate) fn silent_ms(&self, node: NodeId, term: u64, now_ms: u64) -> u64 {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let since = match state.leads {
            Some((known, since)) if known == term => since,
            Some(_) | None => {
                state.leads = Some((term, now_ms));
                now_ms
            }
        };
        let last = state.last.get(&node).copied().unwrap_or_default().max(since);
        now_ms.saturating_sub(last)
    }
}
