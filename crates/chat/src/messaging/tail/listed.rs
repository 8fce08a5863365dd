//! Collects from apply the conversations that a tenant's inboxes must look at again, so that they read no index.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_core::data::{Listed, ListedChange};
use eunoe_types::{ConversationId, GroupId, Kid};

use super::live::LiveMessage;

/// The most conversations that wait for one listener. Beyond that, it reads the index.
const WAITING_MAX: usize = 16_384;

/// A conversation's last change.
pub struct AppliedChange {
    /// The group that has applied it.
    pub group: GroupId,
    /// How the group lists it.
    pub listed: ListedChange,
    /// Its last message, if the change ended with that.
    pub message: Option<Arc<LiveMessage>>,
}

/// What this node has applied for a tenant since its listener last asked.
#[derive(Default)]
pub struct AppliedChanges {
    /// For each group, `changes` has every change after the start of this range, up to and including its end.
    pub covered: BTreeMap<GroupId, Range<u64>>,
    /// Each conversation once.
    pub changes: BTreeMap<ConversationId, AppliedChange>,
}

#[derive(Default)]
struct Waiting {
    /// The number of each group's last change that is no longer in `changes`.
    taken: BTreeMap<GroupId, u64>,
    changes: BTreeMap<ConversationId, AppliedChange>,
}

#[derive(Default)]
struct State {
    /// The changes of each group that were announced without a gap.
    announced: BTreeMap<GroupId, Range<u64>>,
    /// By tenant and serial number.
    listeners: BTreeMap<(Kid, u64), Waiting>,
    last_serial: u64,
}

fn nothing_waiting(announced: &BTreeMap<GroupId, Range<u64>>) -> Waiting {
    Waiting {
        taken: announced.iter().map(|(group, it)| (*group, it.end)).collect(),
        changes: BTreeMap::new(),
    }
}

/// The listeners of whole tenants on this node.
#[derive(Clone, Default)]
pub(super) struct TenantListeners(Arc<Mutex<State>>);

/// Gets a tenant's changes until it is dropped.
pub struct TenantListener {
    all: TenantListeners,
    key: (Kid, u64),
}

impl TenantListeners {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn listen(&self, tenant: Kid) -> TenantListener {
        let state = &mut *self.lock();
        state.last_serial += 1;
        let key = (tenant, state.last_serial);
        state.listeners.insert(key, nothing_waiting(&state.announced));
        TenantListener {
            all: self.clone(),
            key,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lock().listeners.is_empty()
    }

    pub(super) fn announce(
        &self,
        group: GroupId,
        listed: &Listed,
        mut message_of: impl FnMut(&ConversationId) -> Option<Arc<LiveMessage>>,
    ) {
        let State {
            announced, listeners, ..
        } = &mut *self.lock();
        let known = announced.entry(group).or_insert(0..0);
        if known.end != listed.numbers.start {
            known.start = listed.numbers.start;
        }
        known.end = listed.numbers.end;
        for change in &listed.changes {
            for (_, waiting) in listeners.range_mut((change.tenant, 0)..=(change.tenant, u64::MAX)) {
                let applied = AppliedChange {
                    group,
                    listed: *change,
                    message: message_of(&change.id),
                };
                waiting.changes.insert(change.id, applied);
                if waiting.changes.len() > WAITING_MAX {
                    *waiting = nothing_waiting(announced);
                }
            }
        }
    }

    /// Forgets which changes were announced, because a state has changed without effects.
    pub(super) fn replaced(&self) {
        self.lock().announced.clear();
    }
}

impl TenantListener {
    /// Takes what has been applied since the last call.
    pub fn take(&self) -> AppliedChanges {
        let state = &mut *self.all.lock();
        let waiting = state
            .listeners
            .insert(self.key, nothing_waiting(&state.announced));
        let Waiting { taken, changes } = waiting.unwrap_or_default();
        let covered = state.announced.iter().map(|(group, it)| {
            let start = taken.get(group).map_or(it.start, |taken| it.start.max(*taken));
            (*group, start..it.end)
        });
        AppliedChanges {
            covered: covered.collect(),
            changes,
        }
    }
}

impl Drop for TenantListener {
    fn drop(&mut self) {
        self.all.lock().listeners.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACME: Kid = Kid([1; 16]);
    const GROUP: GroupId = GroupId(1);

    /// Announces the change of one conversation for each number.
    fn announce(all: &TenantListeners, tenant: Kid, numbers: Range<u64>) {
        let change = |before: u64| ListedChange {
            tenant,
            id: ConversationId(u128::from(before).to_be_bytes()),
            number: before + 1,
            route: None,
        };
        let changes = numbers.clone().map(change).collect();
        all.announce(GROUP, &Listed { numbers, changes }, |_| None);
    }

    #[test]
    fn a_listener_is_told_only_of_changes_that_it_has_without_a_gap() {
        let all = TenantListeners::default();
        announce(&all, ACME, 3..5);
        let listener = all.listen(ACME);
        let take = || {
            let taken = listener.take();
            (taken.covered.get(&GROUP).cloned(), taken.changes.len())
        };
        announce(&all, ACME, 5..7);
        announce(&all, Kid([2; 16]), 7..8);
        assert_eq!(take(), (Some(5..8), 2));
        announce(&all, ACME, 8..9);
        announce(&all, ACME, 12..13);
        assert_eq!(take(), (Some(12..13), 2));
        let end = 14 + WAITING_MAX as u64;
        announce(&all, ACME, 13..end);
        assert_eq!(take(), (Some(end..end), 0));
        all.replaced();
        assert_eq!(take(), (None, 0));
    }
}
