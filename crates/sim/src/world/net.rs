//! The simulated network. Packets are delayed, and links can be cut in one or both directions, clogged, slow
//! or lossy.
//!
//! A packet is a closure that runs at the destination. A lost packet is retained until the simulation ends,
//! so the sender gets no signal and has to time out, as with a broken cable. Packets held by a clog are
//! delivered later, in order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_node::node::Core;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::coverage::{Coverage, Event};

/// A host: a node, or the clients' machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Host(pub u64);

/// The host of all clients.
pub(super) const CLIENTS: Host = Host(0);

/// Microseconds of simulated time.
pub(super) type Micros = u64;

/// The process on a host, as seen by an arriving packet.
#[derive(Clone)]
pub(super) struct Process {
    /// Its runtime.
    pub(super) runtime: tokio::runtime::Handle,
    /// The node in the process. `None` on the clients' host.
    pub(super) core: Option<Core>,
    /// The edge that serves clients, once the node is serving.
    pub(super) edge: Arc<Mutex<Option<eunoe_node::chat::Edge>>>,
}

impl Process {
    /// The edge that serves clients, once the node is serving.
    pub(super) fn edge(&self) -> Option<eunoe_node::chat::Edge> {
        self.edge.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// The closure that runs when a packet arrives. It gets `None` if no process is running there.
type Arrival = Box<dyn FnOnce(Option<&Process>) + Send>;

/// The state of a link in one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Link {
    /// Packets are delivered.
    Open,
    /// Packets are lost, and streams stall.
    Cut,
    /// Packets are held until the link reopens.
    Clogged,
}

/// The delay and loss that apply to packets.
#[derive(Clone, Copy, Debug)]
pub(super) struct Weather {
    /// The minimum delay, in µs.
    pub(super) delay_min: Micros,
    /// The maximum delay of most packets, in µs.
    pub(super) delay_max: Micros,
    /// One packet in this many takes up to a hundred times as long. 0 disables this.
    pub(super) late_one_in: u32,
    /// One packet in this many is lost. 0 disables this.
    pub(super) lost_one_in: u32,
}

/// Short delays and no loss.
pub(super) const FAIR: Weather = Weather {
    delay_min: 100,
    delay_max: 900,
    late_one_in: 0,
    lost_one_in: 0,
};

struct Parcel {
    from: Host,
    to: Host,
    /// Whether it belongs to a stream. A stream's packets are never lost individually.
    streamed: bool,
    arrival: Arrival,
}

struct State {
    now: Micros,
    random: SmallRng,
    weather: Weather,
    links: BTreeMap<(Host, Host), Link>,
    processes: BTreeMap<Host, Process>,
    /// Packets in flight, by arrival time and sequence number.
    under_way: BTreeMap<(Micros, u64), Parcel>,
    /// Packets held by a clog, or stream packets held by a cut.
    held: Vec<Parcel>,
    lost: Vec<Parcel>,
    sent: u64,
    coverage: Coverage,
}

/// The network. Clones share it.
#[derive(Clone)]
pub(super) struct Net(Arc<Mutex<State>>);

impl Net {
    /// Creates a network with normal link conditions and no hosts.
    pub(super) fn new(seed: u64, coverage: Coverage) -> Self {
        Self(Arc::new(Mutex::new(State {
            now: 0,
            random: SmallRng::seed_from_u64(seed),
            weather: FAIR,
            links: BTreeMap::new(),
            processes: BTreeMap::new(),
            under_way: BTreeMap::new(),
            held: Vec::new(),
            lost: Vec::new(),
            sent: 0,
            coverage,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a coverage event.
    pub(super) fn count(&self, event: Event) {
        self.lock().coverage.count(event);
    }

    /// The simulated time.
    pub(super) fn now(&self) -> Micros {
        self.lock().now
    }

    /// Sets or clears the process on `host`.
    pub(super) fn set_process(&self, host: Host, process: Option<Process>) {
        let mut state = self.lock();
        match process {
            Some(process) => state.processes.insert(host, process),
            None => state.processes.remove(&host),
        };
    }

    /// Drops all hosts and packets. Both hold references to the network, so they would otherwise never be
    /// freed.
    pub(super) fn end(&self) {
        let mut state = self.lock();
        let processes = std::mem::take(&mut state.processes);
        let parcels = (
            std::mem::take(&mut state.under_way),
            std::mem::take(&mut state.held),
            std::mem::take(&mut state.lost),
        );
        // Release the lock first, because their destructors may use the network.
        drop(state);
        drop((processes, parcels));
    }

    /// Whether all inbound links from `others` to `host` are blocked, and whether all outbound links are.
    pub(super) fn ways_shut(&self, host: Host, others: &[Host]) -> [bool; 2] {
        let state = self.lock();
        let is_shut = |from, to| from == to || state.links.contains_key(&(from, to));
        [
            others.iter().all(|other| is_shut(*other, host)),
            others.iter().all(|other| is_shut(host, *other)),
        ]
    }

    /// Sets the conditions of all links.
    pub(super) fn set_weather(&self, weather: Weather) {
        self.lock().weather = weather;
    }

    /// Sets a link in one direction.
    pub(super) fn set_link(&self, from: Host, to: Host, link: Link) {
        let mut state = self.lock();
        if link == Link::Open {
            state.links.remove(&(from, to));
            let held = std::mem::take(&mut state.held);
            for parcel in held {
                if (parcel.from, parcel.to) == (from, to) {
                    let at = state.now;
                    state.enqueue(at, parcel);
                } else {
                    state.held.push(parcel);
                }
            }
        } else {
            state.links.insert((from, to), link);
        }
    }

    /// Opens all links.
    pub(super) fn open_all(&self) {
        let shut: BTreeSet<(Host, Host)> = self.lock().links.keys().copied().collect();
        for (from, to) in shut {
            self.set_link(from, to, Link::Open);
        }
    }

    /// Sends a packet.
    pub(super) fn send(&self, from: Host, to: Host, arrival: impl FnOnce(Option<&Process>) + Send + 'static) {
        let mut state = self.lock();
        let delay = state.delay();
        let at = state.now + delay;
        let lost_one_in = state.weather.lost_one_in;
        let parcel = Parcel {
            from,
            to,
            streamed: false,
            arrival: Box::new(arrival),
        };
        if from != to && lost_one_in > 0 && state.random.random_ratio(1, lost_one_in) {
            state.coverage.count(Event::ParcelLost);
            state.lost.push(parcel);
            return;
        }
        state.enqueue(at, parcel);
    }

    /// Sends a packet that must not overtake the previous one sent with the same `last`.
    pub(super) fn send_after(
        &self,
        from: Host,
        to: Host,
        last: &mut Micros,
        arrival: impl FnOnce(Option<&Process>) + Send + 'static,
    ) {
        let mut state = self.lock();
        *last = (state.now + state.delay()).max(*last);
        let at = *last;
        let parcel = Parcel {
            from,
            to,
            streamed: true,
            arrival: Box::new(arrival),
        };
        state.enqueue(at, parcel);
    }

    /// Advances the clock to `now`, and delivers every packet that is due.
    pub(super) fn advance(&self, now: Micros) {
        self.lock().now = now;
        loop {
            let mut state = self.lock();
            let Some(next) = state.under_way.first_entry().filter(|next| next.key().0 <= now) else {
                return;
            };
            let parcel = next.remove();
            let link = state.links.get(&(parcel.from, parcel.to)).copied();
            match link.unwrap_or(Link::Open) {
                Link::Open => {
                    let process = state.processes.get(&parcel.to).cloned();
                    drop(state);
                    let _within = process.as_ref().map(|process| process.runtime.enter());
                    (parcel.arrival)(process.as_ref());
                }
                Link::Cut if !parcel.streamed => state.lost.push(parcel),
                Link::Cut | Link::Clogged => state.held.push(parcel),
            }
        }
    }
}

impl State {
    fn enqueue(&mut self, at: Micros, parcel: Parcel) {
        self.sent += 1;
        self.under_way.insert((at, self.sent), parcel);
    }

    fn delay(&mut self) -> Micros {
        let Weather {
            delay_min,
            delay_max,
            late_one_in,
            ..
        } = self.weather;
        let usual = self.random.random_range(delay_min..=delay_max);
        if late_one_in > 0 && self.random.random_ratio(1, late_one_in) {
            self.coverage.count(Event::ParcelLate);
            return usual * self.random.random_range(2..=100);
        }
        usual
    }
}
