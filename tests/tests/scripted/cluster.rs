//! The scripted cluster: the files of `eunoe dev`, with simulated nodes and an embedded command line.
//!
//! Its methods have the names of those of a cluster of processes, so a test can move between the two.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::{Mutex, PoisonError};
use std::{env, fs};

use eunoe_cli::embedded::Program;
use eunoe_cluster::config::Config;
use eunoe_server::runtime;
use eunoe_sim::world::script::{self, Controls, Server};
use eunoe_tests::cluster::Clients;
use eunoe_tests::wait::until_true;
use serde_json::Value;

use crate::common::erasure::URGENT_REKEYS_ONLY;
use crate::common::tenant::until_upgraded;

const SERVER: Server = Server {
    raft_config: runtime::raft_config,
    serve: runtime::serve_clients,
};

/// Commands name files relative to the working directory, which the tests of one process share under `cargo test`.
static WORKING_DIRECTORY: Mutex<()> = Mutex::new(());

/// Options for starting a cluster.
pub(crate) struct Setup {
    pub(crate) nodes: u64,
    /// Extra arguments for `eunoe dev`.
    pub(crate) arguments: &'static [&'static str],
    /// Whether the nodes lack the exemptions of `eunoe dev`.
    pub(crate) protected: bool,
    /// Lines of the `[limits]` table of every node's configuration.
    pub(crate) limits: &'static str,
}

impl Default for Setup {
    /// Three nodes, on which an erasure stays FENCED unless it is urgent.
    fn default() -> Self {
        Self {
            nodes: 3,
            arguments: URGENT_REKEYS_ONLY,
            protected: false,
            limits: "",
        }
    }
}

impl Setup {
    pub(crate) fn one_node() -> Self {
        Self {
            nodes: 1,
            ..Self::default()
        }
    }

    /// Writes the files of `eunoe dev` into the working directory, and returns the nodes' configurations.
    fn prepare(&self, eunoe: &Program) -> Vec<Config> {
        let nodes = self.nodes.to_string();
        let host = own_loopback_address().to_string();
        let mut words = vec!["dev", "--dir", ".", "--nodes", &nodes];
        words.extend((0..self.nodes).flat_map(|_| ["--host", &host]));
        words.extend(self.arguments);
        eunoe.prepare_cluster(&words).unwrap();
        let config = |node| {
            let written = fs::read_to_string(config_file(Path::new("."), node)).unwrap();
            // `[limits]` is the file's last table.
            let kept = written
                .lines()
                .filter(|line| !self.protected || !EXEMPTIONS.contains(line));
            let kept = Vec::from_iter(kept).join("\n");
            Config::parse(&format!("{kept}\n{}", self.limits)).unwrap()
        };
        (1..=self.nodes).map(config).collect()
    }
}

const EXEMPTIONS: [&str; 2] = ["require_policy = false", "default_brake = false"];

fn config_file(dir: &Path, node: u64) -> PathBuf {
    dir.join(format!("conf/node-{node}.toml"))
}

/// An address that no other test uses, so that none can take the port of a stopped node.
fn own_loopback_address() -> Ipv4Addr {
    // A process id has at most 22 bits.
    Ipv4Addr::from_bits(Ipv4Addr::new(127, 64, 0, 0).to_bits() + std::process::id())
}

/// Runs a test on the [default](Setup::default) cluster.
pub(crate) fn run(test: impl AsyncFnOnce(&Cluster)) {
    run_with(Setup::default(), test);
}

/// Runs a test once all nodes serve at the newest cluster version.
pub(crate) fn run_with(setup: Setup, test: impl AsyncFnOnce(&Cluster)) {
    let _turn = WORKING_DIRECTORY.lock().unwrap_or_else(PoisonError::into_inner);
    let dir = tempfile::tempdir().unwrap();
    env::set_current_dir(dir.path()).unwrap();
    let eunoe = Program::default();
    script::run(setup.prepare(&eunoe), SERVER, async |world| {
        let cluster = Cluster {
            world,
            clients: Clients::new(dir.path().to_owned()),
            eunoe,
            dir: dir.path().to_owned(),
            nodes: setup.nodes,
            alive: RefCell::new((1..=setup.nodes).collect()),
        };
        until_upgraded(&cluster).await;
        Box::pin(test(&cluster)).await;
    });
}

/// A running cluster. It has the methods of [`Clients`], which call it in any role.
pub(crate) struct Cluster {
    /// Its clocks and links.
    pub(crate) world: Controls,
    clients: Clients,
    eunoe: Program,
    dir: PathBuf,
    nodes: u64,
    alive: RefCell<BTreeSet<u64>>,
}

impl Cluster {
    /// The directory of `eunoe dev`, in which commands run.
    pub(crate) fn dir(&self) -> PathBuf {
        self.dir.clone()
    }

    /// The configuration that `eunoe dev` wrote for a node.
    pub(crate) fn config(&self, node: u64) -> PathBuf {
        config_file(&self.dir, node)
    }

    pub(crate) fn nodes(&self) -> Vec<u64> {
        (1..=self.nodes).collect()
    }

    /// The nodes that [`Self::kill`] has not stopped.
    pub(crate) fn alive(&self) -> Vec<u64> {
        self.alive.borrow().iter().copied().collect()
    }

    pub(crate) async fn kill(&self, node: u64) {
        self.alive.borrow_mut().remove(&node);
        self.world.kill(node).await;
    }

    /// Restarts nodes on their disks, and waits until they serve.
    pub(crate) async fn restart(&self, nodes: &[u64]) {
        for &node in nodes {
            self.world.start(node).await;
        }
        for &node in nodes {
            until_true("the node serves", async || self.world.serves(node).await).await;
            self.alive.borrow_mut().insert(node);
        }
    }

    /// Runs `eunoe`, and returns its exit status and output.
    pub(crate) async fn output(&self, arguments: &[&str]) -> Output {
        let words = [&["--output", "json", "--context", "./context.toml"], arguments].concat();
        self.eunoe.run(&words).await
    }

    /// Runs a subcommand of `eunoe dev` that starts no process, such as `token`, and returns what it prints.
    pub(crate) async fn dev(&self, arguments: &[&str]) -> Value {
        let output = self.output(&[&["dev"], arguments].concat()).await;
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }
}

impl Deref for Cluster {
    type Target = Clients;

    fn deref(&self) -> &Clients {
        &self.clients
    }
}
