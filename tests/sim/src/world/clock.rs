//! Clocks and entropy for the simulated nodes.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use eunoe_cluster::env::{Environment, simulate};
use eunoe_types::TimeMs;
use rand::rngs::SmallRng;
use rand::{Rng as _, SeedableRng as _};

use super::net::{Host, Micros};

/// The simulation's start time: 2026-03-01, a minute before midnight, so that a day boundary comes early.
const START_MS: u64 = 1_772_409_540_000;
/// The lease clock's value at the start of a simulation.
const BOOT_MS: u64 = 1_000_000;

/// The clocks of all hosts. The current host is selected before each host runs.
pub(super) struct Clocks {
    now: Cell<Micros>,
    current: Cell<Host>,
    /// Each host's wall-clock offset, in ms.
    offset_ms: RefCell<BTreeMap<Host, i64>>,
    /// Wall-clock time added on all hosts on top of the simulated time, in ms.
    advanced_ms: Cell<i64>,
    random: RefCell<SmallRng>,
}

impl Clocks {
    /// Installs the clocks for the nodes on this thread, until the returned guard is dropped.
    pub(super) fn install(seed: u64) -> ClockGuard {
        let clocks = Rc::new(Self {
            now: Cell::new(0),
            current: Cell::new(super::net::CLIENTS),
            offset_ms: RefCell::default(),
            advanced_ms: Cell::new(0),
            random: RefCell::new(SmallRng::seed_from_u64(seed)),
        });
        simulate(Some(Rc::clone(&clocks) as Rc<dyn Environment>));
        ClockGuard(clocks)
    }

    /// Selects the host that runs next, and sets the simulated time.
    pub(super) fn select_host(&self, host: Host, now: Micros) {
        self.current.set(host);
        self.now.set(now);
    }

    /// Advances the wall clock on all hosts, including those that have not started yet.
    pub(super) fn advance_all(&self, by_ms: i64) {
        self.advanced_ms.set(self.advanced_ms.get() + by_ms);
    }

    /// Returns the time on a host whose wall clock has not jumped on its own.
    pub(super) fn common_time(&self) -> TimeMs {
        TimeMs((START_MS + self.now.get() / 1_000).saturating_add_signed(self.advanced_ms.get()))
    }

    /// Makes one host's wall clock jump.
    pub(super) fn jump(&self, host: Host, by_ms: i64) {
        *self.offset_ms.borrow_mut().entry(host).or_default() += by_ms;
    }
}

/// Keeps the clocks installed until dropped.
pub(super) struct ClockGuard(Rc<Clocks>);

impl std::ops::Deref for ClockGuard {
    type Target = Clocks;

    fn deref(&self) -> &Clocks {
        &self.0
    }
}

impl Drop for ClockGuard {
    fn drop(&mut self) {
        simulate(None);
    }
}

impl Environment for Clocks {
    fn time_of_day(&self) -> TimeMs {
        let offset_ms = self.offset_ms.borrow().get(&self.current.get()).copied();
        let offset_ms = offset_ms.unwrap_or_default() + self.advanced_ms.get();
        TimeMs((START_MS + self.now.get() / 1_000).saturating_add_signed(offset_ms))
    }

    fn boot_ms(&self) -> u64 {
        BOOT_MS + self.now.get() / 1_000
    }

    fn fill(&self, out: &mut [u8]) {
        self.random.borrow_mut().fill_bytes(out);
    }
}
