//! How far the changes of keys and rules have been checked.

use eunoe_cluster::groups::Groups;
use eunoe_core::StateView;
use eunoe_core::control::{self, FencedKey};
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, Kid};

use crate::gate::rule_cache::RuleCache;

/// Number of fences checked per batch.
pub(super) const FENCES: usize = 1_024;

/// A point in those changes.
#[derive(Clone, Copy, Default)]
pub(super) struct Checked {
    /// The hub's count of alerts.
    pub(super) alerts: u64,
    /// The last fence.
    pub(super) fence: FencedKey,
    /// Fence rows are removed when the epoch changes.
    pub(super) epoch: u64,
    pub(super) rule_change: u64,
}

impl Checked {
    /// The alerts are counted first, so that a fence in between counts as a new one.
    pub(super) fn now(alerts: u64, groups: &Groups, rules: &RuleCache) -> Result<Self, Fault> {
        Ok(Self {
            alerts,
            fence: last_applied(groups.control()),
            epoch: groups.control().with_view(epoch_of)??,
            rule_change: *rules.last_change(),
        })
    }

    pub(super) fn max(self, other: Self) -> Self {
        Self {
            alerts: self.alerts.max(other.alerts),
            fence: self.fence.max(other.fence),
            epoch: self.epoch.max(other.epoch),
            rule_change: self.rule_change.max(other.rule_change),
        }
    }
}

pub(super) fn epoch_of(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(control::epoch(view)?.map_or(0, |epoch| epoch.epoch))
}

/// Returns the position after all fences that the keyring has.
pub(super) fn last_applied(control: &GroupHandle) -> FencedKey {
    FencedKey {
        index: control.applied().map_or(0, |at| at.index),
        kid: Kid([u8::MAX; 16]),
    }
}
