//! A cluster that a test scripts: real nodes in virtual time, with only the faults that the test causes.
//!
//! Disks, clocks and the links between nodes are simulated. Clients connect over loopback sockets, so their calls
//! pass TLS, the gate and the validation of requests.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use eunoe_cluster::config::Config;
use eunoe_cluster::env;
use eunoe_types::NodeId;
use futures::StreamExt as _;
use futures::channel::oneshot;
use futures::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};

use super::disk::Crash;
use super::net::{Host, Link, Path};
use super::node::Node;
pub use super::node::Server;
use super::run::{BOOTSTRAP_MAX, Options};
use super::workload::ledger::TICK;
use super::{World, settings};

/// Clients draw their own random numbers, so no seed would repeat a script exactly.
const SEED: u64 = 1;
const STEP: Duration = Duration::from_micros(TICK);

/// Starts a node for each configuration, and runs `script` once all of them serve. Virtual time passes whenever
/// the script waits, and Tokio's timers follow it.
///
/// # Panics
///
/// If the nodes do not start, a node faults, or a check of leases or key shares fails.
pub fn run(configs: Vec<Config>, server: Server, script: impl AsyncFnOnce(Controls)) {
    let mut world = World::scripted(configs, server);
    let controls = Controls::default();
    let runtime = settings::runtime_with_sockets();
    // The set polls the script only after a wake-up, and not at every step.
    let mut script = FuturesUnordered::from_iter([script(controls.clone())]);
    while runtime.block_on(async { timeout(STEP, script.next()).await.is_err() }) {
        for action in controls.actions.take() {
            action(&mut world);
        }
        world.step();
        assert!(world.faulted.is_empty(), "a node faulted: {:?}", world.faulted);
        assert!(world.violations.is_empty(), "{:#?}", world.violations);
    }
}

type Action = Box<dyn FnOnce(&mut World)>;

/// What a script can do to the nodes, their links and their clocks. Nodes are named by their ids.
#[derive(Clone, Default)]
pub struct Controls {
    actions: Rc<RefCell<Vec<Action>>>,
}

impl Controls {
    /// Lets time pass. The nodes run every millisecond of it, so use [`Self::jump_clocks`] for hours and days.
    pub async fn advance(&self, time: Duration) {
        sleep(time).await;
    }

    /// Moves every node's wall clock forward. As in production, nothing expires by a jump until an operator has
    /// confirmed it.
    pub async fn jump_clocks(&self, time: Duration) {
        let time_ms = i64::try_from(time.as_millis()).expect("the jump fits a clock");
        self.with_world(move |world| world.clocks.advance_all(time_ms))
            .await;
    }

    /// Stops a node like `kill -9`. It keeps its disk.
    pub async fn kill(&self, node: u64) {
        self.with_world(move |world| world.crash(world.index_of(NodeId(node)), Crash::Killed))
            .await;
    }

    /// Starts a stopped node, without waiting until it [serves](Self::serves).
    pub async fn start(&self, node: u64) {
        self.with_world(move |world| world.start(world.index_of(NodeId(node))))
            .await;
    }

    /// Whether a node runs and has finished its start.
    pub async fn serves(&self, node: u64) -> bool {
        self.with_world(move |world| world.nodes[world.index_of(NodeId(node))].serves())
            .await
    }

    /// Sets how long packets take from one node to another. The other direction has its own delay.
    pub async fn set_delay(&self, from: u64, to: u64, delay: Duration) {
        let delay = u64::try_from(delay.as_micros()).expect("the delay fits a clock");
        let path = Path {
            delay,
            loss_percent: 0,
        };
        self.with_world(move |world| world.net.set_path(world.host_of(from), world.host_of(to), path))
            .await;
    }

    /// Adds this time to each sync of a node's log.
    pub async fn set_sync_delay(&self, node: u64, delay: Duration) {
        let delay = u64::try_from(delay.as_micros()).expect("the delay fits a clock");
        self.with_world(move |world| {
            let index = world.index_of(NodeId(node));
            world.nodes[index].disk.sync_delay = delay;
        })
        .await;
    }

    /// Drops all packets from one node to another. Clients still reach both.
    pub async fn cut(&self, from: u64, to: u64) {
        self.with_world(move |world| {
            world
                .net
                .set_link(world.host_of(from), world.host_of(to), Link::Cut)
        })
        .await;
    }

    /// Reopens the links that were cut. Their delays remain.
    pub async fn heal(&self) {
        self.with_world(|world| world.net.open_all()).await;
    }

    /// Runs an action before the next step. Tokio would not let the script's runtime drop that of a node.
    async fn with_world<T: 'static>(&self, action: impl FnOnce(&mut World) -> T + 'static) -> T {
        let (sender, result) = oneshot::channel();
        self.actions.borrow_mut().push(Box::new(move |world| {
            let _script_may_have_moved_on = sender.send(action(world));
        }));
        result.await.expect("the world outlives the script")
    }
}

impl World {
    fn scripted(configs: Vec<Config>, server: Server) -> Self {
        // Certificates and tokens have real dates, so the simulated clocks start at the real time.
        let today = env::now();
        let options = Options {
            wide: false,
            ..Options::default()
        };
        let mut world = Self::new(SEED, options);
        world
            .clocks
            .advance_all(today.0.cast_signed() - world.clocks.common_time().0.cast_signed());
        for (index, config) in configs.into_iter().enumerate() {
            let disk = world.disk_of(config.node_id);
            let mut node = Node::new(config, disk);
            node.server = Some(server);
            world.nodes.push(node);
            world.start(index);
        }
        let all_serve = world.run_until(BOOTSTRAP_MAX, |world| world.nodes.iter().all(Node::serves));
        assert!(
            all_serve,
            "the nodes did not start: {}",
            world.describe_stalled_nodes()
        );
        world
    }

    fn host_of(&self, node: u64) -> Host {
        self.nodes[self.index_of(NodeId(node))].host()
    }
}
