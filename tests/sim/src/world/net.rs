//! The simulated network. Packets are delayed, and links can be cut in one or both directions, clogged, slow
//! or lossy.
//!
//! A packet is a closure that runs at the destination. A lost packet is retained until the simulation ends,
//! so the sender gets no signal and has to time out, as with a broken cable. Packets held by a clog are
//! delivered later, in order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_node::node::Node;
use eunoe_node::services::Services;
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
    pub(super) core: Option<Node>,
    /// The services that answer clients, once the node is serving.
    pub(super) services: Arc<Mutex<Option<Services>>>,
    /// The reply channels of the calls that it serves, in the order of arrival.
    pub(super) replies: Arc<Mutex<Vec<Arc<dyn Send + Sync>>>>,
}

impl Process {
    /// Keeps a call's reply channel open until the process exits. A runtime drops its tasks in an order that
    /// depends on process-wide task ids, and the callers would otherwise be woken in that order.
    pub(super) fn keep(&self, reply: Arc<dyn Send + Sync>) {
        let mut replies = self.replies.lock().unwrap_or_else(PoisonError::into_inner);
        replies.retain(|reply| Arc::strong_count(reply) > 1);
        replies.push(reply);
    }

    /// The services that answer clients, once the node is serving.
    pub(super) fn services(&self) -> Option<Services> {
        self.services
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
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

/// What happens to the calls that other nodes make to a host. The host's own calls are still answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Blocked {
    /// They fail immediately, as at an address where nothing listens.
    Refused,
    /// They time out, as behind a firewall.
    Dropped,
}

/// The delay and loss that apply to packets.
#[derive(Clone, Copy, Debug)]
pub(super) struct LinkConditions {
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
pub(super) const NORMAL_CONDITIONS: LinkConditions = LinkConditions {
    delay_min: 100,
    delay_max: 900,
    late_one_in: 0,
    lost_one_in: 0,
};

/// How slow and lossy a link is in one direction, in addition to the [`LinkConditions`] of all.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Path {
    pub(super) delay: Micros,
    /// The share of transmissions that are lost, in percent. As in TCP, they are repeated.
    pub(super) loss_percent: u32,
}

/// How long TCP waits before its first retransmission. Each further wait is twice as long.
const RETRANSMISSION_DELAY: Micros = 200_000;
const RETRANSMISSIONS_MAX: u32 = 6;

struct Packet {
    from: Host,
    to: Host,
    /// Whether it belongs to a stream. A stream's packets are never lost individually.
    streamed: bool,
    arrival: Arrival,
}

struct State {
    now: Micros,
    random: SmallRng,
    conditions: LinkConditions,
    links: BTreeMap<(Host, Host), Link>,
    paths: BTreeMap<(Host, Host), Path>,
    /// The host that other nodes cannot call.
    uncallable: Option<(Host, Blocked)>,
    processes: BTreeMap<Host, Process>,
    /// Packets in flight, by arrival time and sequence number.
    in_flight: BTreeMap<(Micros, u64), Packet>,
    /// Packets held by a clog, or stream packets held by a cut.
    held: Vec<Packet>,
    lost: Vec<Packet>,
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
            conditions: NORMAL_CONDITIONS,
            links: BTreeMap::new(),
            paths: BTreeMap::new(),
            uncallable: None,
            processes: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            held: Vec::new(),
            lost: Vec::new(),
            sent: 0,
            coverage,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Draws a number for a fault of the transport.
    pub(super) fn random_below(&self, end: usize) -> usize {
        self.lock().random.random_range(0..end)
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
        let packets = (
            std::mem::take(&mut state.in_flight),
            std::mem::take(&mut state.held),
            std::mem::take(&mut state.lost),
        );
        // Release the lock first, because their destructors may use the network.
        drop(state);
        drop((processes, packets));
    }

    /// Whether all inbound links from `others` to `host` are blocked, and whether all outbound links are.
    pub(super) fn blocked_directions(&self, host: Host, others: &[Host]) -> [bool; 2] {
        let state = self.lock();
        let is_blocked = |from, to| from == to || state.links.contains_key(&(from, to));
        [
            others.iter().all(|other| is_blocked(*other, host)),
            others.iter().all(|other| is_blocked(host, *other)),
        ]
    }

    /// Sets the conditions of all links.
    pub(super) fn set_conditions(&self, conditions: LinkConditions) {
        self.lock().conditions = conditions;
    }

    /// Sets the path of the packets that are sent from now on over a link, in one direction.
    pub(super) fn set_path(&self, from: Host, to: Host, path: Path) {
        self.lock().paths.insert((from, to), path);
    }

    /// Sets a link in one direction.
    pub(super) fn set_link(&self, from: Host, to: Host, link: Link) {
        let mut state = self.lock();
        if link == Link::Open {
            state.links.remove(&(from, to));
            let held = std::mem::take(&mut state.held);
            for packet in held {
                if (packet.from, packet.to) == (from, to) {
                    let at = state.now;
                    state.enqueue(at, packet);
                } else {
                    state.held.push(packet);
                }
            }
        } else {
            state.links.insert((from, to), link);
        }
    }

    /// Sets or clears the host that other nodes cannot call.
    pub(super) fn set_uncallable(&self, uncallable: Option<(Host, Blocked)>) {
        self.lock().uncallable = uncallable;
    }

    /// How a new call is blocked, if it is.
    pub(super) fn blocked_call(&self, from: Host, to: Host) -> Option<Blocked> {
        let (host, blocked) = self.lock().uncallable?;
        (to == host && from != host && from != CLIENTS).then_some(blocked)
    }

    /// Opens all links.
    pub(super) fn open_all(&self) {
        self.set_uncallable(None);
        let blocked: BTreeSet<(Host, Host)> = self.lock().links.keys().copied().collect();
        for (from, to) in blocked {
            self.set_link(from, to, Link::Open);
        }
    }

    /// Sends a packet.
    pub(super) fn send(&self, from: Host, to: Host, arrival: impl FnOnce(Option<&Process>) + Send + 'static) {
        let mut state = self.lock();
        let delay = state.delay(from, to);
        let at = state.now + delay;
        let lost_one_in = state.conditions.lost_one_in;
        let packet = Packet {
            from,
            to,
            streamed: false,
            arrival: Box::new(arrival),
        };
        if from != to && lost_one_in > 0 && state.random.random_ratio(1, lost_one_in) {
            state.coverage.count(Event::PacketLost);
            state.lost.push(packet);
            return;
        }
        state.enqueue(at, packet);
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
        *last = (state.now + state.delay(from, to)).max(*last);
        let at = *last;
        let packet = Packet {
            from,
            to,
            streamed: true,
            arrival: Box::new(arrival),
        };
        state.enqueue(at, packet);
    }

    /// Advances the clock to `now`, and delivers every packet that is due.
    pub(super) fn advance(&self, now: Micros) {
        self.lock().now = now;
        loop {
            let mut state = self.lock();
            let Some(next) = state.in_flight.first_entry().filter(|next| next.key().0 <= now) else {
                return;
            };
            let packet = next.remove();
            let link = state.links.get(&(packet.from, packet.to)).copied();
            match link.unwrap_or(Link::Open) {
                Link::Open => {
                    let process = state.processes.get(&packet.to).cloned();
                    drop(state);
                    let _runtime = process.as_ref().map(|process| process.runtime.enter());
                    (packet.arrival)(process.as_ref());
                }
                Link::Cut if !packet.streamed => state.lost.push(packet),
                Link::Cut | Link::Clogged => state.held.push(packet),
            }
        }
    }
}

impl State {
    fn enqueue(&mut self, at: Micros, packet: Packet) {
        self.sent += 1;
        self.in_flight.insert((at, self.sent), packet);
    }

    fn delay(&mut self, from: Host, to: Host) -> Micros {
        let path = self.paths.get(&(from, to)).copied().unwrap_or_default();
        let is_lost = |_: &u32| path.loss_percent > 0 && self.random.random_ratio(path.loss_percent, 100);
        let lost = (0..RETRANSMISSIONS_MAX).take_while(is_lost);
        let waits: Micros = lost.map(|attempt| RETRANSMISSION_DELAY << attempt).sum();
        self.random_delay() + path.delay + waits
    }

    fn random_delay(&mut self) -> Micros {
        let LinkConditions {
            delay_min,
            delay_max,
            late_one_in,
            ..
        } = self.conditions;
        let usual = self.random.random_range(delay_min..=delay_max);
        if late_one_in > 0 && self.random.random_ratio(1, late_one_in) {
            self.coverage.count(Event::PacketDelayed);
            return usual * self.random.random_range(2..=100);
        }
        usual
    }
}
