//! The leases that this node granted as leader of the control group.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use eunoe_types::NodeId;

/// The leases that this node granted while it led the control group.
#[derive(Default)]
pub(crate) struct GrantedLeases(Mutex<State>);

#[derive(Default)]
struct State {
    /// The last term in which this node led, and when it first observed that.
    leads: Option<(u64, u64)>,
    /// When each node was last granted a lease.
    last: BTreeMap<NodeId, u64>,
}

impl GrantedLeases {
    /// Records a lease. Call this before granting it.
    pub(crate) fn record(&self, node: NodeId, now_ms: u64) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.last.insert(node, now_ms);
    }

    /// Returns how long `node` has certainly had no lease granted, in a term that this node leads. Earlier
    /// leaders may have granted one until this term started.
    pub(crate) fn unleased_ms(&self, node: NodeId, term: u64, now_ms: u64) -> u64 {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let since = match state.leads {
            Some((led_term, since)) if led_term == term => since,
            Some(_) | None => {
                state.leads = Some((term, now_ms));
                now_ms
            }
        };
        let last = state.last.get(&node).copied().unwrap_or_default().max(since);
        now_ms.saturating_sub(last)
    }
}
