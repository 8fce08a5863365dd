//! Three nodes and their clients on one thread. Each has its own runtime, whose clock stands still while it works.
//! They take turns, so a packet takes a turn, and Valgrind's slowness changes neither a batch nor a timer.

use std::cell::Cell;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use eunoe_benches::Failure;
use eunoe_cluster::config::Config;
use eunoe_cluster::env::{self, Environment};
use eunoe_cluster::node_error::NodeError;
use eunoe_crypto::{Entropy as _, OsEntropy};
use eunoe_server::runtime::OpenNode;
use eunoe_server::telemetry;
use eunoe_store::{LogEngine as _, SegmentLog};
use eunoe_types::TimeMs;
use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use valgrind_requests::callgrind;

/// The simulated time of a node's turn.
const TURN: Duration = Duration::from_millis(2);
/// The nodes' turns for each of the clients'. The calls then arrive in bursts, as they do on busy cores, and chance hardly
/// changes what shares a round.
const TURNS_IN_A_ROW: u32 = 8;

struct Clock {
    start: TimeMs,
    elapsed: Cell<Duration>,
}

impl Environment for Clock {
    fn time_of_day(&self) -> TimeMs {
        TimeMs(self.start.0 + self.boot_ms())
    }

    fn boot_ms(&self) -> u64 {
        self.elapsed.get().as_millis() as u64
    }

    fn fill(&self, out: &mut [u8]) {
        OsEntropy.fill(out).expect("the system has entropy");
    }
}

struct Node {
    runtime: Runtime,
    serving: LocalBoxFuture<'static, Result<(), NodeError>>,
}

/// The log has its own thread. What it writes must be finished within the turn.
fn await_writes(log: &SegmentLog) {
    callgrind::toggle_collect();
    let mut was_writing = false;
    // Once more after the last write, because its callers are told afterwards.
    while std::mem::replace(&mut was_writing, log.stats().stalled_us > 0) || was_writing {
        std::thread::sleep(Duration::from_micros(200));
    }
    callgrind::toggle_collect();
}

pub(crate) struct Turns {
    clock: Rc<Clock>,
    nodes: Vec<Node>,
    clients: Runtime,
}

impl Turns {
    /// Starts the nodes of a stopped cluster.
    pub(crate) fn start(configs: &[PathBuf]) -> Result<Self, Failure> {
        let clock = Rc::new(Clock {
            start: env::now(),
            elapsed: Cell::default(),
        });
        env::simulate(Some(Rc::clone(&clock) as Rc<dyn Environment>));
        eunoe_raft::seed_elections(1);
        let mut nodes = Vec::new();
        for path in configs {
            let log = Arc::new(OnceLock::new());
            let awaited = Arc::clone(&log);
            let runtime = paused_runtime()
                .on_thread_park(move || awaited.get().into_iter().for_each(await_writes))
                .build()?;
            let config = Config::load(path)?;
            if nodes.is_empty() {
                telemetry::init(&config.log)?;
            }
            let node = runtime.block_on(OpenNode::open(config))?;
            log.get_or_init(|| node.log.clone());
            let serving = match nodes.is_empty() {
                true => node.run().boxed_local(),
                false => node.run_beside_another().boxed_local(),
            };
            nodes.push(Node { runtime, serving });
        }
        let clients = paused_runtime().build()?;
        Ok(Self {
            clock,
            nodes,
            clients,
        })
    }

    /// Runs the clients' work to its end. Callgrind does not count their turns.
    pub(crate) fn run<T>(&mut self, work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        let mut work = Box::pin(work);
        loop {
            callgrind::toggle_collect();
            let result = run_for(TURNS_IN_A_ROW * TURN, &self.clients, &mut work);
            callgrind::toggle_collect();
            if let Some(result) = result {
                return result;
            }
            for _ in 0..TURNS_IN_A_ROW {
                for node in &mut self.nodes {
                    if let Some(ended) = run_for(TURN, &node.runtime, &mut node.serving) {
                        return Err(format!("a node has stopped: {ended:?}").into());
                    }
                }
                self.clock.elapsed.update(|elapsed| elapsed + TURN);
            }
        }
    }
}

fn paused_runtime() -> Builder {
    let mut builder = Builder::new_current_thread();
    builder.enable_all().start_paused(true);
    builder
}

/// A paused clock advances only once every task waits.
fn run_for<F: Future + Unpin>(time: Duration, runtime: &Runtime, future: &mut F) -> Option<F::Output> {
    runtime.block_on(async { timeout(time, future).await.ok() })
}
