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
mod net;
mod node;
mod run;
mod settings;
mod trace;
mod vault;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use eunoe_node::peer::handler::PeerHandler as _;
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

pub use faults::injected_bugs::Broken;
pub use run::{Options, Report, run};

/// Number of bootstrap nodes.
const FOUNDERS: u64 = 3;

/// The lease duration, plus a margin for the call that requested it.
const LEASE_MAX: Micros = settings::LEASE_S as Micros * 1_000 * MS + 50 * MS;

/// The state of the cluster's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shape {
    Founded,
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
    clocks: clock::Installed,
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
    unfit: Vec<(NodeId, String)>,
    broken: Option<Broken>,
    /// Since when each node has been cut off from all others, by direction.
    isolated: BTreeMap<(NodeId, usize), Micros>,
    roots: checks::roots::Roots,
    roots_noted: Option<eunoe_vault::Slot>,
    /// The last re-key attempt that was considered for a late cancellation.
    regretted: u32,
    /// The failpoints at which nodes crash.
    failpoints: Option<faults::failpoints::Shared>,
    /// Violations detected during the run.
    seen: BTreeSet<String>,
    /// The RNG of the client that attaches files, if enabled.
    attaching: Option<SmallRng>,
    /// The state of day jumps, if enabled.
    days: Option<faults::day_jumps::Days>,
}

impl Drop for World {
    fn drop(&mut self) {
        self.net.end();
    }
}

impl World {
    fn disk_of(&self, id: NodeId) -> Disk {
        let directory: PathBuf = self.directory.path().join(format!("node-{id}"));
        let disk = Disk::new(&directory);
        disk.log.lose_syncs(self.broken == Some(Broken::SkippedSync));
        disk.states
            .lose_flushes(self.broken == Some(Broken::UnflushedSnapshot));
        disk
    }

    /// Creates and starts the bootstrap nodes.
    fn found(&mut self) {
        let founders: Vec<NodeId> = (1..=FOUNDERS).map(NodeId).collect();
        for id in &founders {
            let disk = self.disk_of(*id);
            self.nodes.push(Node::new(settings::node(*id, &founders), disk));
        }
        let clients = Process {
            runtime: self.clients.handle().clone(),
            core: None,
            edge: Arc::default(),
        };
        self.net.set_process(CLIENTS, Some(clients));
        for node in 0..self.nodes.len() {
            self.start(node);
        }
    }

    /// Creates and starts a node that will join.
    fn join(&mut self) -> NodeId {
        let founders: Vec<NodeId> = (1..=FOUNDERS).map(NodeId).collect();
        let id = NodeId(self.nodes.len() as u64 + 1);
        let disk = self.disk_of(id);
        self.nodes.push(Node::new(settings::node(id, &founders), disk));
        self.start(self.nodes.len() - 1);
        id
    }

    fn start(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        let is_gone = self.removed.load(Ordering::Relaxed) == node.id.0
            && self.shape.load(Ordering::Relaxed) == Shape::Shrunk as u8;
        if node.is_up() || is_gone {
            return;
        }
        self.clocks.turn(node.host(), self.now);
        node.start(&self.net, &self.machines);
        self.trace.note(self.now, format_args!("node {} starts", node.id));
    }

    fn crash(&mut self, at: usize, how: Crash) {
        // Record what only this node has applied, because its vault may be ahead of what the other nodes
        // know.
        self.look_at_roots();
        let node = &mut self.nodes[at];
        let lost = node.crash(&self.net, how, &mut self.random);
        if lost > 0 {
            self.coverage.count(Event::WritesLost);
        }
        node.disk.log.lose_syncs(self.broken == Some(Broken::SkippedSync));
        if self.broken == Some(Broken::ReusedNodeId) && how == Crash::Power {
            let (id, claimed) = (node.id, Arc::clone(&node.disk.claimed));
            self.nodes[at].disk = self.disk_of(id);
            self.nodes[at].disk.claimed = claimed;
        }
        if self.broken == Some(Broken::UnflushedSnapshot) && how == Crash::Power {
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
        self.fate();
        self.turn_days();
        self.clocks.turn(CLIENTS, self.now);
        self.net.advance(self.now);
        for at in 0..self.nodes.len() {
            self.turn_failpoints(at);
            let node = &mut self.nodes[at];
            self.clocks.turn(node.host(), self.now);
            node.sync(self.now, &mut self.random);
            node.step(self.now, TICK);
            self.look_at_failpoints(at);
        }
        self.clocks.turn(CLIENTS, self.now);
        let step = std::time::Duration::from_micros(TICK);
        self.clients.block_on(async { tokio::time::sleep(step).await });
        self.look_after_nodes();
        self.regret();
        if self.now.is_multiple_of(20 * TICK) {
            self.look_at_leases();
            self.look_at_roots();
        }
        self.trace.look(self.now, &self.nodes, &self.coverage);
    }

    /// Checks that a node whose inbound or outbound links are all blocked has no usable key once its lease
    /// has expired (docs/design/erasure.md, rule R3). The directions are tracked separately: if some links
    /// are blocked one way and some the other, a request may get out and its response get in when the next
    /// link opens.
    fn look_at_leases(&mut self) {
        let hosts: Vec<Host> = self.nodes.iter().map(Node::host).collect();
        for node in &self.nodes {
            let (host, now) = (node.host(), self.now);
            for (way, is_shut) in self.net.ways_shut(host, &hosts).into_iter().enumerate() {
                let Some(core) = node.core().filter(|_| is_shut) else {
                    self.isolated.remove(&(node.id, way));
                    continue;
                };
                let since = *self.isolated.entry((node.id, way)).or_insert(now);
                self.clocks.turn(host, now);
                if now > since + LEASE_MAX && core.handler().state(node.id).unsealed {
                    self.seen.insert(format!(
                        "node {} uses keys {} ms after it was cut off from all others",
                        node.id,
                        (now - since) / MS
                    ));
                }
            }
        }
    }

    /// Restarts nodes that have faulted, as a supervisor would, and stops a node whose removal is complete.
    fn look_after_nodes(&mut self) {
        for at in 0..self.nodes.len() {
            if let Some(why) = self.nodes[at].unfit() {
                self.coverage.count(Event::NodeUnfit);
                self.unfit.push((self.nodes[at].id, why));
                self.crash(at, Crash::Killed);
                self.restart_soon(at);
            }
            let is_gone = self.removed.load(Ordering::Relaxed) == self.nodes[at].id.0;
            if is_gone && self.shape.load(Ordering::Relaxed) == Shape::Shrunk as u8 && self.nodes[at].is_up()
            {
                self.crash(at, Crash::Killed);
            }
        }
    }
}
