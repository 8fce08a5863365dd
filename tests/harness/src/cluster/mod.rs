//! A cluster of real `eunoed` processes. It is started through `eunoe dev` and removed when the test ends,
//! whatever the outcome.

mod admin;
mod clients;
mod commands;
mod distance;
mod files;
pub mod instrumented;
mod launcher;
mod lifecycle;
mod links;
pub mod machines;
mod process;
pub mod programs;
mod setup;
mod usage;

use std::collections::BTreeMap;
use std::fs;
use std::ops::Deref;
use std::path::PathBuf;
use std::process::{Output, Stdio};

pub use clients::{Clients, connect};
use commands::{run, run_refused};
use distance::Distance;
use links::Links;
use machines::Machines;
pub use process::Process;
use rustix::process::Signal;
use serde_json::Value;
pub use setup::Setup;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::sync::{Mutex, MutexGuard};
pub use usage::{Meter, Usage};

/// Serialises the clusters of one process. nextest runs each test in its own process, and `.config/nextest.toml`
/// decides which clusters may run side by side.
static TURN: Mutex<()> = Mutex::const_new(());

/// Timeout in seconds for nodes to start serving.
const SERVE_SECONDS: &str = "120";

/// A running cluster.
pub struct Cluster {
    temp_dir: TempDir,
    dir: PathBuf,
    clients: Clients,
    eunoe: PathBuf,
    kill_on_drop: bool,
    data: BTreeMap<u64, PathBuf>,
    environment: Vec<(&'static str, PathBuf)>,
    processes: BTreeMap<u64, Process>,
    links: Option<Links>,
    machines: Option<Machines>,
    _turn: Option<MutexGuard<'static, ()>>,
}

impl Cluster {
    /// Starts three nodes.
    pub async fn start() -> Self {
        Self::start_with(Setup::default()).await
    }

    /// Starts the nodes and waits until all of them serve.
    ///
    /// # Panics
    ///
    /// If they do not.
    pub async fn start_with(setup: Setup) -> Self {
        let turn = if setup.exclusive {
            Some(TURN.lock().await)
        } else {
            None
        };
        let temp_dir = tempfile::Builder::new()
            .prefix("eunoe-test-")
            .tempdir()
            .expect("create a temporary directory");
        let launcher = launcher::write(temp_dir.path(), &setup).expect("write the launcher script");
        // The nodes are recognised by the directory in their command lines, where its path is canonical.
        let dir = match &setup.kept_dir {
            Some(dir) => fs::create_dir_all(dir).and_then(|()| dir.canonicalize()),
            None => temp_dir.path().canonicalize().map(|dir| dir.join("cluster")),
        };
        let dir = dir.expect("resolve the cluster's directory");
        let machines = setup.machines.map(|delay| {
            let dir = dir.clone();
            Machines::new(setup.nodes, Distance { delay, dir })
        });
        let mut environment = setup.environment;
        environment.push(("EUNOE_EUNOED", launcher));
        let mut cluster = Self {
            temp_dir,
            clients: Clients::new(dir.clone()),
            dir,
            eunoe: setup.eunoe,
            kill_on_drop: setup.kill_on_drop,
            data: setup.data,
            environment,
            processes: BTreeMap::new(),
            links: None,
            machines,
            _turn: turn,
        };
        if setup.cuttable {
            cluster.links = Some(Links::new(cluster.dir(), setup.nodes));
        }
        let nodes = setup.nodes.to_string();
        let mut arguments = vec!["--nodes", &nodes, "--detach"];
        if !cluster.is_created() {
            arguments.extend(["--policy", setup.policy]);
        }
        let data_groups = setup.data_groups.map(|count| count.to_string());
        if let Some(count) = &data_groups {
            arguments.extend(["--data-groups", count.as_str()]);
        }
        arguments.extend(setup.sites.iter().flat_map(|site| ["--site", *site]));
        let hosts: Vec<String> = (1..=setup.nodes).map(machines::address).collect();
        if setup.machines.is_some() {
            arguments.extend(hosts.iter().flat_map(|host| ["--host", host.as_str()]));
        }
        arguments.extend(setup.arguments);
        cluster.dev(&arguments).await;
        cluster.find_processes();
        cluster
    }

    /// The directory of `eunoe dev`.
    pub fn dir(&self) -> PathBuf {
        self.dir.clone()
    }

    fn is_created(&self) -> bool {
        self.dir.join("cluster.toml").exists()
    }

    /// A node's data directory.
    pub fn data_dir(&self, node: u64) -> PathBuf {
        let custom = self.data.get(&node).cloned();
        custom.unwrap_or_else(|| self.node_dir(node))
    }

    /// The configuration that a node was last started with.
    pub fn config(&self, node: u64) -> PathBuf {
        self.dir().join(format!("conf/node-{node}.toml.limited"))
    }

    /// Replaces a node's [`Setup::tables_of`], with effect from its next start.
    ///
    /// # Panics
    ///
    /// If they cannot be written.
    pub fn set_tables_of(&self, node: u64, tables: &str) {
        launcher::write_tables_of(self.temp_dir.path(), node, tables).expect("write the node's tables");
    }

    /// Runs `eunoed fsck` on a stopped node. Returns whether its files are intact, and the findings.
    ///
    /// # Panics
    ///
    /// If `eunoed` cannot be run.
    pub async fn fsck(&self, node: u64) -> (bool, String) {
        commands::fsck(&self.config(node)).await
    }

    /// A node's directory. It contains the process log, and the data unless a custom data directory is set.
    pub fn node_dir(&self, node: u64) -> PathBuf {
        self.dir().join(format!("node-{node}"))
    }

    /// A node's process log.
    ///
    /// # Panics
    ///
    /// If there is none.
    pub fn log(&self, node: u64) -> String {
        let log = fs::read(self.node_dir(node).join("eunoed.log")).expect("read the node's log");
        String::from_utf8_lossy(&log).into_owned()
    }

    /// The nodes that were started and not removed.
    pub fn nodes(&self) -> Vec<u64> {
        self.processes.keys().copied().collect()
    }

    /// The running nodes.
    pub fn alive(&self) -> Vec<u64> {
        let alive = self.processes.iter().filter(|(_, process)| process.is_alive());
        alive.map(|(node, _)| *node).collect()
    }

    /// The process of a node.
    ///
    /// # Panics
    ///
    /// If the cluster has no such node.
    pub fn process(&self, node: u64) -> &Process {
        self.processes.get(&node).expect("the cluster has this node")
    }

    /// Runs `eunoe dev` and returns what it prints.
    ///
    /// # Panics
    ///
    /// If it fails.
    pub async fn dev(&self, arguments: &[&str]) -> Value {
        let mut command = self.eunoe(&["dev", "--timeout", SERVE_SECONDS, "--dir"]);
        command.arg(self.dir()).args(arguments);
        run(command).await.remove(0)
    }

    /// Runs `eunoe` against this cluster and returns what it prints, a value for each line.
    ///
    /// # Panics
    ///
    /// If it fails.
    pub async fn cli(&self, arguments: &[&str]) -> Vec<Value> {
        run(self.eunoe(arguments)).await
    }

    /// Runs `eunoe dev`, which must fail, and returns the error that it prints.
    ///
    /// # Panics
    ///
    /// If it does not fail.
    pub async fn dev_refused(&self, arguments: &[&str]) -> Value {
        let mut command = self.eunoe(&["dev", "--timeout", SERVE_SECONDS, "--dir"]);
        command.arg(self.dir()).args(arguments);
        run_refused(command).await
    }

    /// Runs `eunoe` against this cluster, which must fail, and returns the error that it prints.
    ///
    /// # Panics
    ///
    /// If it does not fail.
    pub async fn cli_refused(&self, arguments: &[&str]) -> Value {
        run_refused(self.eunoe(arguments)).await
    }

    /// Runs `eunoe` in this cluster's directory, and returns its exit status and output.
    ///
    /// # Panics
    ///
    /// If it cannot be started.
    pub async fn output(&self, arguments: &[&str]) -> Output {
        let mut command = self.eunoe(arguments);
        Box::pin(command.current_dir(&self.dir).output())
            .await
            .expect("run eunoe")
    }

    /// Builds an `eunoe` command that targets this cluster.
    pub fn eunoe(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.eunoe);
        command
            .args(["--output", "json"])
            .args(arguments)
            .env("EUNOE_CONTEXT", self.dir().join("context.toml"))
            .env("EUNOE_DEV_PORTS", port_range())
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command
    }

    fn find_processes(&mut self) {
        let ready = files::ready(&self.dir());
        for (id, pid) in ready.ids.into_iter().zip(ready.pids) {
            // Keep the old process entry for a node that has exited.
            if let Some(process) = Process::of(pid, &self.dir) {
                self.processes.insert(id, process);
            }
        }
    }
}

impl Deref for Cluster {
    type Target = Clients;

    fn deref(&self) -> &Clients {
        &self.clients
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.show_logs();
        }
        if self.kill_on_drop {
            // The test already has its result, so do not wait for the nodes to transfer leadership.
            for process in self.processes.values() {
                process.signal(Signal::KILL);
            }
        }
        if self.is_created() {
            let _stopped = std::process::Command::new(&self.eunoe)
                .args(["dev", "stop", "--dir"])
                .arg(&self.dir)
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .status();
        }
        if std::env::var_os("EUNOE_TEST_KEEP").is_some() {
            self.temp_dir.disable_cleanup(true);
            eprintln!("kept: {}", self.temp_dir.path().display());
        }
    }
}

impl Cluster {
    /// Prints the end of each node's log, to help diagnose a failed test.
    fn show_logs(&self) {
        const LINES_SHOWN: usize = 15;
        for node in self.processes.keys() {
            let log = fs::read(self.node_dir(*node).join("eunoed.log")).unwrap_or_default();
            let log = String::from_utf8_lossy(&log);
            // Skip openraft's lines: it logs every task that exits.
            let lines = log.lines().filter(|line| !line.contains("\"target\":\"openraft"));
            let lines: Vec<&str> = lines.collect();
            let end = lines.len().saturating_sub(LINES_SHOWN);
            eprintln!("--- node {node}\n{}", lines[end..].join("\n"));
        }
    }
}

/// The ports of this test. The port of a stopped node is free, so tests that run side by side need their own.
fn port_range() -> String {
    let slot = std::env::var("NEXTEST_TEST_GROUP_SLOT")
        .ok()
        .and_then(|slot| slot.parse::<u16>().ok());
    let (first, count) = match (std::env::var("NEXTEST_TEST_GROUP").as_deref(), slot) {
        (Ok("writer"), _) => (26_000, 4_000),
        (_, Some(slot)) => (10_000 + slot % 8 * 2_000, 2_000),
        (_, None) => (10_000, 20_000),
    };
    format!("{first}-{}", first + count - 1)
}
