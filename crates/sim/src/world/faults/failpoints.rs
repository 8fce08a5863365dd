//! Crashes nodes at protocol failpoints. The failpoints are armed one after another, on the leader and on a
//! follower. Nodes reach them only with the `failpoints` feature.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use eunoe_node::failpoint::Failpoint;
use eunoe_types::GroupId;
use rand::RngExt as _;

use super::nemesis::MS;
use crate::world::World;
use crate::world::disk::Crash;
use crate::world::net::Micros;

/// How long an unreached failpoint stays armed before the next one is armed.
const WAIT: Micros = 4_000 * MS;
/// Delay between a node's crash and arming the next failpoint.
const PAUSE: std::ops::Range<Micros> = 500 * MS..2_000 * MS;

/// A failpoint, and whether the node that reaches it leads the control group.
pub type Place = (Failpoint, bool);

/// All failpoints by role. The leader can reach all of them, and some only the leader reaches.
pub fn places() -> Vec<Place> {
    let roles = |step: &Failpoint| {
        let other = (!step.is_of_leader()).then_some((*step, false));
        [Some((*step, true)), other].into_iter().flatten()
    };
    Failpoint::ALL.iter().flat_map(roles).collect()
}

/// The armed failpoint, and the crashes so far.
#[derive(Default)]
pub(crate) struct Armed {
    place: Option<Place>,
    /// Whether the currently running node leads the control group.
    leads: bool,
    has_ended: bool,
    next: usize,
    at: Micros,
    ended: BTreeMap<Place, u64>,
}

/// Shared with the hook that nodes call.
pub(crate) type Shared = Rc<RefCell<Armed>>;

/// Installs the failpoint hook for this thread's nodes, starting at the crash point with index `first`.
#[cfg(feature = "failpoints")]
pub(crate) fn install(first: usize) -> Shared {
    let armed = Shared::default();
    armed.borrow_mut().next = first;
    let asked = Rc::clone(&armed);
    let hook = move |step| {
        let mut armed = asked.borrow_mut();
        let ends = !armed.has_ended && armed.place == Some((step, armed.leads));
        armed.has_ended |= ends;
        ends
    };
    eunoe_node::failpoint::simulate(Some(Rc::new(hook)));
    armed
}

impl World {
    /// Records whether the node that runs next leads the control group.
    pub(crate) fn turn_failpoints(&mut self, at: usize) {
        let Some(armed) = &self.failpoints else { return };
        let group = self.nodes[at]
            .core()
            .and_then(|core| core.raft().group(GroupId::CONTROL));
        armed.borrow_mut().leads = group.is_some_and(|control| control.leadership().is_leader);
    }

    /// Crashes the node if it reached the armed failpoint, and schedules the next one.
    pub(crate) fn look_at_failpoints(&mut self, at: usize) {
        let Some(armed) = self.failpoints.clone() else {
            return;
        };
        let mut armed = armed.borrow_mut();
        if armed.has_ended {
            let how = match self.random.random_range(0..2) {
                0 => Crash::Killed,
                _ => Crash::Power,
            };
            let place = armed
                .place
                .take()
                .expect("a node crashes only at an armed failpoint");
            *armed.ended.entry(place).or_default() += 1;
            armed.has_ended = false;
            armed.at = self.now + self.random.random_range(PAUSE);
            self.trace.note(
                self.now,
                format_args!("at {place:?} of node {}", self.nodes[at].id),
            );
            self.crash(at, how);
            self.restart_soon(at);
        }
    }

    /// Arms the next failpoint during fault injection, and disarms it afterwards.
    pub(crate) fn arm_failpoints(&mut self, until: Option<Micros>) {
        let Some(armed) = &self.failpoints else { return };
        let mut armed = armed.borrow_mut();
        let Some(end) = until.filter(|end| self.now < *end) else {
            armed.place = None;
            return;
        };
        if self.now >= armed.at {
            let places = places();
            armed.place = Some(places[armed.next % places.len()]);
            armed.next += 1;
            armed.at = end.min(self.now + WAIT);
        }
    }

    /// The number of crashes at each crash point.
    pub(crate) fn ended_at(&self) -> BTreeMap<Place, u64> {
        let armed = self.failpoints.as_ref();
        armed
            .map(|armed| armed.borrow().ended.clone())
            .unwrap_or_default()
    }
}
