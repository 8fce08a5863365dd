//! Crashes nodes at protocol failpoints. The failpoints are armed one after another, on the leader and on a
//! follower. Nodes reach them only with the `failpoints` feature.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use eunoe_cluster::failpoint::Failpoint;
use eunoe_types::GroupId;
use rand::RngExt as _;

use super::nemesis::MS;
use crate::world::World;
use crate::world::disk::Crash;
use crate::world::net::Micros;

/// How long an unreached failpoint stays armed before the next one is armed.
const WAIT: Micros = 4_000 * MS;
/// Delay between a node's crash and arming the next failpoint.
const REARM_DELAY: std::ops::Range<Micros> = 500 * MS..2_000 * MS;

/// A failpoint, and whether the node that reaches it leads the control group.
pub type CrashPoint = (Failpoint, bool);

/// All failpoints by role. The leader can reach all of them, and some only the leader reaches. With `moves`, those of
/// moves instead, or with `splits` too those of splits, in which the role does not count.
pub fn crash_points(moves: bool, splits: bool) -> Vec<CrashPoint> {
    let roles = |step: &Failpoint| {
        let other = (!step.is_leader_only()).then_some((*step, false));
        [Some((*step, true)), other].into_iter().flatten()
    };
    let steps = Failpoint::ALL
        .iter()
        .filter(|step| (step.is_of_move(), step.is_of_split()) == (moves, splits));
    steps
        .flat_map(roles)
        .filter(|(_, leads)| *leads || !moves)
        .collect()
}

/// The armed failpoint, and the crashes so far.
#[derive(Default)]
pub(crate) struct FailpointState {
    point: Option<CrashPoint>,
    /// Whether the currently running node leads the control group.
    leads: bool,
    was_hit: bool,
    next: usize,
    at: Micros,
    crashes: BTreeMap<CrashPoint, u64>,
}

/// Shared with the hook that nodes call.
pub(crate) type SharedFailpoints = Rc<RefCell<FailpointState>>;

/// Installs the failpoint hook for this thread's nodes, starting at the crash point with index `first`.
#[cfg(feature = "failpoints")]
pub(crate) fn install(first: usize) -> SharedFailpoints {
    let armed = SharedFailpoints::default();
    armed.borrow_mut().next = first;
    let state = Rc::clone(&armed);
    let hook = move |step: Failpoint| {
        let mut armed = state.borrow_mut();
        let is_hit = !armed.was_hit && armed.point == Some((step, armed.leads || step.is_of_move()));
        armed.was_hit |= is_hit;
        is_hit
    };
    eunoe_cluster::failpoint::simulate(Some(Rc::new(hook)));
    armed
}

impl World {
    /// Records whether the node that runs next leads the control group.
    pub(crate) fn select_failpoint_role(&mut self, at: usize) {
        let Some(armed) = &self.failpoints else { return };
        let group = self.nodes[at]
            .core()
            .and_then(|core| core.raft().group(GroupId::CONTROL));
        armed.borrow_mut().leads = group.is_some_and(|control| control.leadership().is_leader);
    }

    /// Crashes the node if it reached the armed failpoint, and schedules the next one.
    pub(crate) fn crash_at_failpoint(&mut self, at: usize) {
        let Some(armed) = self.failpoints.clone() else {
            return;
        };
        let mut armed = armed.borrow_mut();
        if armed.was_hit {
            let how = match self.random.random_range(0..2) {
                0 => Crash::Killed,
                _ => Crash::Power,
            };
            let point = armed
                .point
                .take()
                .expect("a node crashes only at an armed failpoint");
            *armed.crashes.entry(point).or_default() += 1;
            armed.was_hit = false;
            armed.at = self.now + self.random.random_range(REARM_DELAY);
            self.trace.note(
                self.now,
                format_args!("at {point:?} of node {}", self.nodes[at].id),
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
            armed.point = None;
            return;
        };
        if self.now >= armed.at {
            let crash_points = crash_points(self.moves.is_some(), self.splits);
            armed.point = Some(crash_points[armed.next % crash_points.len()]);
            armed.next += 1;
            armed.at = end.min(self.now + WAIT);
        }
    }

    /// The number of crashes at each crash point.
    pub(crate) fn failpoint_crashes(&self) -> BTreeMap<CrashPoint, u64> {
        let armed = self.failpoints.as_ref();
        armed
            .map(|armed| armed.borrow().crashes.clone())
            .unwrap_or_default()
    }
}
