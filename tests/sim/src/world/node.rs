//! One simulated node: a process with its own runtime and clock, on a disk that outlives it.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_cluster::config::Config;
use eunoe_cluster::health::HealthState;
use eunoe_cluster::identity::candidate::Authorities;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::calls::Peers;
use eunoe_cluster::signing::attester::SigningParts;
use eunoe_core::Machine;
use eunoe_node::node::{Node as RealNode, NodeComponents};
use eunoe_node::quarantine::Rollbacks;
use eunoe_node::services::Services;
use eunoe_raft::RaftConfig;
use eunoe_store::LogEngine;
use eunoe_types::NodeId;
use futures::future::BoxFuture;
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;

use super::disk::{Crash, Disk};
use super::links::Links;
use super::net::{Host, Micros, Net, Process};
use super::settings;

/// A node, running or not.
pub(super) struct Node {
    /// Its id.
    pub(super) id: NodeId,
    /// Its configuration.
    pub(super) config: Config,
    /// Its Raft settings, unless it has a server.
    pub(super) raft: RaftConfig,
    /// Its disk, which outlives its processes.
    pub(super) disk: Disk,
    /// The time until which it is paused.
    pub(super) paused: Option<Micros>,
    /// The server of a scripted cluster. Without one, clients call the node's services directly.
    pub(super) server: Option<Server>,
    running: Option<RunningProcess>,
    /// How far its runtime lags behind the simulated time.
    behind: Micros,
}

/// What `eunoed` adds to a node. A test passes it in, so that the simulator builds without the server.
#[derive(Clone, Copy)]
pub struct Server {
    /// Derives a node's Raft settings.
    pub raft_config: fn(&Config) -> RaftConfig,
    /// Starts a node that has this log, and serves its clients.
    pub serve: fn(RealNode, Arc<dyn LogEngine>) -> Serving,
}

/// The task that starts a node and makes it serve.
type Serving = BoxFuture<'static, Result<(), NodeError>>;

struct RunningProcess {
    runtime: Runtime,
    core: RealNode,
    process: Process,
    fault: Arc<Mutex<Option<String>>>,
}

/// The state machines that nodes run.
#[derive(Clone)]
pub(super) struct Machines {
    /// The control group's state machine.
    pub(super) control: Arc<dyn Machine>,
    /// The data groups' state machine.
    pub(super) data: Arc<dyn Machine>,
}

impl Node {
    /// Creates a node that has never run.
    pub(super) fn new(config: Config, disk: Disk) -> Self {
        Self {
            id: config.node_id,
            config,
            raft: settings::raft(),
            disk,
            paused: None,
            server: None,
            running: None,
            behind: 0,
        }
    }

    /// Its host.
    pub(super) fn host(&self) -> Host {
        Host(self.id.0)
    }

    /// Whether its process is running.
    pub(super) fn is_up(&self) -> bool {
        self.running.is_some()
    }

    /// The server node in the running process.
    pub(super) fn core(&self) -> Option<&RealNode> {
        self.running.as_ref().map(|running| &running.core)
    }

    /// Whether it serves clients.
    pub(super) fn serves(&self) -> bool {
        if self.server.is_some() {
            return matches!(self.core().map(RealNode::health), Some(HealthState::Serving));
        }
        self.running
            .as_ref()
            .is_some_and(|running| lock(&running.process.services).is_some())
    }

    /// The process's health, formatted for messages.
    pub(super) fn health(&self) -> Option<String> {
        Some(format!("{:?}", self.core()?.health()))
    }

    /// The fault that requires the process to shut down, if it has reported one.
    pub(super) fn fault(&self) -> Option<String> {
        lock(&self.running.as_ref()?.fault).clone()
    }

    /// What its disk has on rolled-back nodes.
    pub(super) fn rollbacks(&self) -> Rollbacks {
        Rollbacks::open(self.id, Box::new(self.disk.rollbacks.clone())).expect("the file is intact")
    }

    /// Starts a process. If start-up fails, [`Node::fault`] returns the reason.
    pub(super) fn start(&mut self, net: &Net, machines: &Machines, reads_remotely: bool) {
        let (runtime, raft) = match self.server {
            Some(server) => (
                settings::runtime_with_sockets(),
                (server.raft_config)(&self.config),
            ),
            None => (settings::runtime(), self.raft.clone()),
        };
        let links = Arc::new(Links::new(net.clone(), self.id));
        let initialised = Arc::clone(&self.disk.initialised);
        let claim = (!self.disk.is_initialised()).then(|| {
            Box::new(move || {
                initialised.store(true, Ordering::Relaxed);
                Ok(())
            }) as eunoe_node::node::FirstRunMarker
        });
        let config = self.config.clone();
        let parts = NodeComponents {
            directory: PeerDirectory::new(config.placement, config.peer_entries()),
            authorities: Authorities {
                verify: Box::new(settings::candidate),
                trust: Box::new(|| None),
                grants_sha256: Box::new(|| None),
            },
            config,
            raft,
            log: self.disk.log.clone(),
            states: Arc::clone(&self.disk.states),
            machines: (Arc::clone(&machines.control), Arc::clone(&machines.data)),
            vault: Arc::clone(&self.disk.vault) as Arc<dyn eunoe_vault::ErasableVault>,
            transport: links.clone(),
            peers: links as Peers,
            blocking: eunoe_raft::Blocking::Inline,
            reads_remotely,
            signing: SigningParts::new(&self.id.0.to_be_bytes(), Box::new(self.disk.cosigned.clone())),
            rollbacks: Arc::new(self.rollbacks()),
            scrub_file: None,
            first_run_marker: claim,
        };
        let core = {
            let _runtime = runtime.enter();
            RealNode::new(parts).expect("a simulated node can be constructed")
        };
        let services = Arc::default();
        let fault = Arc::default();
        let process = Process {
            replies: Arc::default(),
            runtime: runtime.handle().clone(),
            core: Some(core.clone()),
            services: Arc::clone(&services),
        };
        let running = RunningProcess {
            runtime,
            core,
            process: process.clone(),
            fault,
        };
        let core = running.core.clone();
        running.run(match self.server {
            Some(server) => (server.serve)(core, Arc::new(self.disk.log.clone())),
            None => Box::pin(publish_services(core, services)),
        });
        self.running = Some(running);
        self.behind = 0;
        net.set_process(self.host(), Some(process));
    }

    /// Crashes the process immediately. Returns the number of log calls that were lost.
    pub(super) fn crash(&mut self, net: &Net, how: Crash, random: &mut rand::rngs::SmallRng) -> usize {
        net.set_process(self.host(), None);
        self.paused = None;
        let lost = self.disk.crash(how, random);
        // Tasks are dropped at their await points.
        drop(self.running.take());
        lost
    }

    /// Runs for one step of simulated time, unless it is paused.
    pub(super) fn step(&mut self, now: Micros, step: Micros) {
        let Some(running) = &self.running else { return };
        if self.paused.is_some_and(|until| now < until) {
            self.behind += step;
            return;
        }
        self.paused = None;
        let jump = std::mem::take(&mut self.behind);
        running.runtime.block_on(async {
            if jump > 0 {
                tokio::time::advance(Duration::from_micros(jump)).await;
            }
            tokio::time::sleep(Duration::from_micros(step)).await;
        });
    }

    /// Completes and starts the disk syncs that are due.
    pub(super) fn sync(&mut self, now: Micros, random: &mut rand::rngs::SmallRng) {
        let _runtime = self.running.as_ref().map(|running| running.runtime.enter());
        self.disk.step(now, random);
    }

    /// Enters its runtime, so that tasks can be spawned on it.
    pub(super) fn enter(&self) -> Option<tokio::runtime::EnterGuard<'_>> {
        self.running.as_ref().map(|running| running.runtime.enter())
    }
}

/// Starts a node, and hands its services to the simulated clients.
async fn publish_services(core: RealNode, services: Arc<Mutex<Option<Services>>>) -> Result<(), NodeError> {
    core.start().await?;
    core.join().await?;
    core.unseal().await?;
    *lock(&services) = Some(core.services(CancellationToken::new())?);
    Ok(())
}

impl RunningProcess {
    fn run(&self, serving: Serving) {
        let fault = Arc::clone(&self.fault);
        self.runtime.spawn(async move {
            if let Err(error) = serving.await {
                *lock(&fault) = Some(error.to_string());
            }
        });
        let core = self.core.clone();
        let fault = Arc::clone(&self.fault);
        self.runtime.spawn(async move {
            let error = core.faulted().await;
            *lock(&fault) = Some(error.to_string());
        });
    }
}

fn lock<T>(shared: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
