//! Starts, stops and adds the nodes of a cluster.

use std::fs::OpenOptions;
use std::process::Stdio;

use rustix::process::Signal;
use tokio::process::{Child, Command};

use super::machines::Machines;
use super::{Cluster, Process, programs};
use crate::wait::until_true;

impl Cluster {
    /// Kills a node and waits until its process is gone.
    pub async fn kill(&self, node: u64) {
        self.end(node, Signal::KILL).await;
    }

    /// Kills all nodes one by one and waits until their processes are gone.
    pub async fn kill_all(&self) {
        for node in self.nodes() {
            self.kill(node).await;
        }
    }

    /// Sends SIGTERM to a node and waits until it has exited.
    pub async fn terminate(&self, node: u64) {
        self.end(node, Signal::TERM).await;
    }

    async fn end(&self, node: u64, signal: Signal) {
        let process = self.process(node);
        process.signal(signal);
        until_true("the node exits after a signal", async || process.is_gone()).await;
    }

    /// Restarts nodes on their existing data and waits until they serve.
    pub async fn restart(&mut self, nodes: &[u64]) {
        self.start_nodes(nodes, &[]).await;
    }

    /// Restarts nodes on their existing data without waiting until they serve, because they may be blocked on
    /// something.
    pub async fn restart_without_waiting(&mut self, nodes: &[u64]) {
        self.start_nodes(nodes, &["--no-wait"]).await;
    }

    async fn start_nodes(&mut self, nodes: &[u64], flags: &[&str]) {
        // A node that crashed by itself holds its files until its last thread has exited.
        for process in nodes.iter().filter_map(|node| self.processes.get(node)) {
            until_true("the node has exited", async || process.is_gone()).await;
        }
        let ids: Vec<String> = nodes.iter().map(u64::to_string).collect();
        let mut arguments = [&["start-node"], flags].concat();
        arguments.extend(ids.iter().map(String::as_str));
        self.dev(&arguments).await;
        self.find_processes();
    }

    /// Starts a stopped node as a child of this process, so that its exit code can be observed. Its output is
    /// appended to its log. It is killed when the returned child is dropped.
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub async fn start_as_child(&self, node: u64) -> (Child, Process) {
        self.spawn(node, Command::new(programs::eunoed()))
    }

    /// Like [`Self::start_as_child`], with a command that runs `eunoed`. The node's arguments are appended.
    ///
    /// # Panics
    ///
    /// If it does not start.
    pub fn spawn(&self, node: u64, mut eunoed: Command) -> (Child, Process) {
        let log = OpenOptions::new()
            .append(true)
            .open(self.node_dir(node).join("eunoed.log"))
            .expect("open the node's log");
        let child = eunoed
            .arg("--config")
            .arg(self.config(node))
            .stdin(Stdio::null())
            .stderr(log.try_clone().expect("clone the log file handle"))
            .stdout(log)
            .kill_on_drop(true)
            .spawn()
            .expect("start eunoed");
        let pid = child.id().and_then(|pid| pid.try_into().ok());
        let pid = pid.expect("an unreaped child has a process id");
        // The process may already have exited if it rejected its files.
        let process = Process::of_child(pid).expect("an unreaped child is listed in /proc");
        (child, process)
    }

    /// Starts a node under a new id and makes it a voter.
    pub async fn add_node(&mut self) -> u64 {
        self.add(&["add-node"]).await
    }

    /// Starts a node under a new id, and leaves it a learner.
    pub async fn add_learner(&mut self) -> u64 {
        self.add(&["add-node", "--learner"]).await
    }

    async fn add(&mut self, command: &[&str]) -> u64 {
        let host = self.machines.as_ref().map(Machines::add);
        let host = host.iter().flat_map(|host| ["--host", host.as_str()]);
        let arguments: Vec<&str> = command.iter().copied().chain(host).collect();
        let added = self.dev(&arguments).await;
        self.find_processes();
        added["id"].as_u64().expect("a new node has an id")
    }

    /// Stops tracking a node that was removed from the cluster.
    pub fn forget(&mut self, node: u64) {
        self.processes.remove(&node);
    }

    /// Stops all nodes and keeps their data.
    pub async fn stop(&self) {
        self.dev(&["stop"]).await;
    }

    /// Starts all nodes after a stop and waits until they serve.
    pub async fn start_again(&mut self) {
        self.dev(&["--detach"]).await;
        self.find_processes();
    }
}
