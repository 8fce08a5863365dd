//! Cancels an erasure at the last moment: the root of the epoch that destroys it has been generated, and the
//! switch to it is in flight. Either the cancellation or the switch may win.

use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, KeyState};
use eunoe_types::{ErasureId, Fault, GroupId};
use rand::RngExt as _;

use crate::history::Node;
use crate::world::World;
use crate::world::coverage::Event;
use crate::world::run::CLIENTS;

/// One re-key attempt in this many is raced by a cancellation.
const ONE_IN: u32 = 2;
/// The time from generating a root to switching to it when nothing interferes, in µs.
const RACE_WINDOW: std::ops::Range<u64> = 0..8_000;

/// The re-key attempt whose root has been generated, and an erasure that it destroys.
fn about_to_be_destroyed(view: &dyn StateView) -> Result<Option<(u32, ErasureId)>, Fault> {
    let Some(epoch) = control::epoch(view)?.filter(|epoch| epoch.pending.is_some()) else {
        return Ok(None);
    };
    let is_generated = control::pending_root(view, &epoch)?.is_some_and(|root| root.commitments.is_some());
    let keys = control::pending_epoch(view)?
        .map(|list| list.keys)
        .unwrap_or_default();
    let Some(kid) = keys.first().filter(|_| is_generated) else {
        return Ok(None);
    };
    let state = control::key_state(view, kid)?.map(|key| key.state);
    Ok(match state {
        Some(KeyState::Fenced { erasure, .. }) => Some((epoch.last_attempt, erasure)),
        Some(KeyState::Active | KeyState::Erased { .. }) | None => None,
    })
}

impl World {
    /// Occasionally races a cancellation against the epoch switch.
    pub(crate) fn maybe_cancel_late(&mut self) {
        if !self.plan.is_on() {
            return;
        }
        let leading = self.nodes.iter().find_map(|node| {
            let group = node.core()?.raft().group(GroupId::CONTROL)?;
            let leads = group.watch_leadership().borrow().is_leader;
            leads.then_some((node.id, group))
        });
        let Some((node, group)) = leading else { return };
        let Ok(Ok(Some((attempt, erasure)))) = group.with_view(about_to_be_destroyed) else {
            return;
        };
        if attempt <= self.last_raced_attempt {
            return;
        }
        self.last_raced_attempt = attempt;
        let known = self.ledger.state().known_erasure(&erasure);
        let Some(number) = known.filter(|_| self.random.random_ratio(1, ONE_IN)) else {
            return;
        };
        self.coverage.count(Event::LateCancellation);
        let after = Duration::from_micros(self.random.random_range(RACE_WINDOW));
        let caller = self.caller(CLIENTS + 2);
        let node = Node(u32::try_from(node.0).unwrap_or(u32::MAX));
        self.clients.spawn(async move {
            tokio::time::sleep(after).await;
            // Try only once: a cancellation that is too late is not retried.
            let _recorded = caller.cancel(node, number).await;
        });
    }
}
