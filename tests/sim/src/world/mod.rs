//! A cluster in one thread: real nodes on a simulated network, disks and clocks. The seed determines
//! everything that happens, so the same seed gives the same trace.
//!
//! Every node has its own runtime, whose clock advances only when the simulation steps it. The runtimes are
//! stepped in turn, one millisecond at a time, and messages are delivered between steps. A crash drops a
//! runtime with all its tasks.

mod calls;
mod checks;
mod clock;
pub mod coverage;
mod disk;
pub mod faults;
mod links;
mod membership;
pub mod model;
pub mod moves;
mod net;
mod node;
mod run;
pub mod script;
mod settings;
mod trace;
mod vault;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use eunoe_cluster::peer::handler::PeerHandler as _;
use eunoe_types::NodeId;
use rand::rngs::SmallRng;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use coverage::{Coverage, Event};
use disk::{Crash, Disk};
use faults::nemesis::{MS, Plan};
use net::{CLIENTS, Host, Micros, Net, Process};
use node::{Machines, Node};
use trace::Trace;
use workload::ledger::{Ledger, TICK};

pub use faults::injected_bugs::InjectedBug;
pub use run::{Options, Report, run};

/// Number of bootstrap nodes.
const BOOTSTRAP_NODES: u64 = 3;

/// How long the call that requested a lease may have taken.
const LEASE_MARGIN: Micros = 50 * MS;

/// The state of the cluster's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    Initial,
    Growing,
    Grown,
    Shrinking,
    Shrunk,
}

/// One simulation.
struct World {
    now: Micros,
    random: SmallRng,
    net: Net,
    clocks: clock::ClockGuard,
    nodes: Vec<Node>,
    machines: Machines,
    clients: Runtime,
    ledger: Ledger,
    plan: Plan,
    coverage: Coverage,
    trace: Trace,
    shape: Arc<AtomicU8>,
    /// The node that is being or was removed, or 0.
    removed: Arc<AtomicU64>,
    directory: TempDir,
    faulted: Vec<(NodeId, String)>,
    bug: Option<InjectedBug>,
    /// Whether nodes reach every data group through their peers.
    remote: bool,
    /// Since when each node has been cut off from all others, by direction.
    isolated: BTreeMap<(NodeId, usize), Micros>,
    roots: checks::roots::Roots,
    traced_root: Option<eunoe_vault::Slot>,
    /// The last re-key attempt that was considered for a late cancellation.
    last_raced_attempt: u32,
    /// The failpoints at which nodes crash.
    failpoints: Option<faults::failpoints::SharedFailpoints>,
    /// Violations detected during the run.
    violations: BTreeSet<String>,
    /// The RNG of the client that attaches files, if enabled.
    attachment_rng: Option<SmallRng>,
    /// The state of day jumps, if enabled.
    days: Option<faults::day_jumps::DayJumps>,
    /// The state of the rights workload, if enabled.
    rights: Option<workload::rights::Rights>,
    /// The state of the desk workload, if enabled.
    desk: Option<workload::desk::Desk>,
    /// The state of the search workload, if enabled.
    search: Option<workload::search::Searches>,
    /// The state of the checks of moves, if groups move.
    moves: Option<moves::MoveChecks>,
    /// Whether an operator splits groups too.
    splits: bool,
}

impl Drop for World {
    fn drop(&mut self) {
        self.net.end();
    }
}

impl World {
    fn index_of(&self, id: NodeId) -> usize {
        self.nodes
            .iter()
            .position(|node| node.id == id)
            .expect("a member")
    }

    fn disk_of(&self, id: NodeId) -> Disk {
        let directory: PathBuf = self.directory.path().join(format!("node-{id}"));
        let disk = Disk::new(&directory);
        disk.log.lose_syncs(self.bug == Some(InjectedBug::SkippedSync));
        disk.states
            .lose_flushes(self.bug == Some(InjectedBug::UnflushedSnapshot));
        disk
    }

    /// Creates and starts the bootstrap nodes.
    fn bootstrap(&mut self) {
        self.bootstrap_with(|_| {});
    }

    /// Likewise, and changes the settings of each before its start.
    fn bootstrap_with(&mut self, configure: impl Fn(&mut Node)) {
        let bootstrap_nodes: Vec<NodeId> = (1..=BOOTSTRAP_NODES).map(NodeId).collect();
        for id in &bootstrap_nodes {
            let disk = self.disk_of(*id);
            self.nodes.push(Node::new(
                settings::node(*id, &bootstrap_nodes, self.moves.is_some()),
                disk,
            ));
        }
        let clients = Process {
            replies: Arc::default(),
            runtime: self.clients.handle().clone(),
            core: None,
            services: Arc::default(),
        };
        self.net.set_process(CLIENTS, Some(clients));
        for node in 0..self.nodes.len() {
            configure(&mut self.nodes[node]);
            self.start(node);
        }
    }

    /// Creates and starts a node that will join.
    fn join(&mut self) -> NodeId {
        let bootstrap_nodes: Vec<NodeId> = (1..=BOOTSTRAP_NODES).map(NodeId).collect();
        let id = NodeId(self.nodes.len() as u64 + 1);
        let disk = self.disk_of(id);
        self.nodes.push(Node::new(
            settings::node(id, &bootstrap_nodes, self.moves.is_some()),
            disk,
        ));
        self.start(self.nodes.len() - 1);
        id
    }

    fn start(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        let is_removed = self.removed.load(Ordering::Relaxed) == node.id.0
            && self.shape.load(Ordering::Relaxed) == Shape::Shrunk as u8;
        if node.is_up() || is_removed {
            return;
        }
        self.clocks.select_host(node.host(), self.now);
        node.start(&self.net, &self.machines, self.remote);
        self.trace.note(self.now, format_args!("node {} starts", node.id));
    }

    fn crash(&mut self, at: usize, how: Crash) {
        // Record what only this node has applied, because its vault may be ahead of what the other nodes
        // know.
        self.check_roots();
        let node = &mut self.nodes[at];
        let lost = node.crash(&self.net, how, &mut self.random);
        if lost > 0 {
            self.coverage.count(Event::WritesLost);
        }
        node.disk
            .log
            .lose_syncs(self.bug == Some(InjectedBug::SkippedSync));
        if self.bug == Some(InjectedBug::ReusedNodeId) && how == Crash::Power {
            let id = node.id;
            let initialised = Arc::clone(&node.disk.initialised);
            for slot in node.disk.vault.slots() {
                self.roots.record_loss(id, slot);
            }
            self.nodes[at].disk = self.disk_of(id);
            self.nodes[at].disk.initialised = initialised;
        }
        if self.bug == Some(InjectedBug::UnflushedSnapshot) && how == Crash::Power {
            let directory = self.directory.path().join(format!("node-{}", self.nodes[at].id));
            // The directory may not exist yet.
            let _gone = std::fs::remove_dir_all(directory);
        }
        let node = &self.nodes[at];
        self.trace.note(
            self.now,
            format_args!("node {} crashes: {how:?}, {lost} lost", node.id),
        );
    }

    /// Advances the simulation by one millisecond.
    fn step(&mut self) {
        self.now += TICK;
        self.step_faults();
        self.step_days();
        self.step_moves();
        self.clocks.select_host(CLIENTS, self.now);
        self.net.advance(self.now);
        for at in 0..self.nodes.len() {
            self.select_failpoint_role(at);
            let node = &mut self.nodes[at];
            self.clocks.select_host(node.host(), self.now);
            node.sync(self.now, &mut self.random);
            node.step(self.now, TICK);
            self.crash_at_failpoint(at);
        }
        self.clocks.select_host(CLIENTS, self.now);
        let step = std::time::Duration::from_micros(TICK);
        self.clients.block_on(async { tokio::time::sleep(step).await });
        self.supervise_nodes();
        self.maybe_cancel_late();
        if self.now.is_multiple_of(20 * TICK) {
            self.check_leases();
            self.check_roots();
        }
        self.trace.record_changes(self.now, &self.nodes, &self.coverage);
    }

    /// Checks that a node whose inbound or outbound links are all blocked has no usable key once its lease
    /// has expired (docs/design/erasure.md, rule R3). The directions are tracked separately: if some links
    /// are blocked one way and some the other, a request may get out and its response get in when the next
    /// link opens.
    fn check_leases(&mut self) {
        if self.nodes.len() == 1 {
            // It is its own majority.
            return;
        }
        let hosts: Vec<Host> = self.nodes.iter().map(Node::host).collect();
        for node in &self.nodes {
            let host = node.host();
            let now = self.now;
            for (direction, is_blocked) in self.net.blocked_directions(host, &hosts).into_iter().enumerate() {
                let Some(core) = node.core().filter(|_| is_blocked) else {
                    self.isolated.remove(&(node.id, direction));
                    continue;
                };
                let since = *self.isolated.entry((node.id, direction)).or_insert(now);
                self.clocks.select_host(host, now);
                let lease = node.config.erasure.lease_ms() * MS;
                if now > since + lease + LEASE_MARGIN && core.handler().state(node.id).unsealed {
                    self.violations.insert(format!(
                        "node {} uses keys {} ms after it was cut off from all others",
                        node.id,
                        (now - since) / MS
                    ));
                }
            }
        }
    }

    /// Restarts nodes that have faulted, as a supervisor would, and stops a node whose removal is complete.
    fn supervise_nodes(&mut self) {
        for at in 0..self.nodes.len() {
            if let Some(fault) = self.nodes[at].fault() {
                self.coverage.count(Event::NodeFaulted);
                self.faulted.push((self.nodes[at].id, fault));
                self.crash(at, Crash::Killed);
                self.restart_soon(at);
            }
            let is_removed = self.removed.load(Ordering::Relaxed) == self.nodes[at].id.0;
            if is_removed
                && self.shape.load(Ordering::Relaxed) == Shape::Shrunk as u8
                && self.nodes[at].is_up()
            {
                self.crash(at, Crash::Killed);
            }
        }
    }
}
