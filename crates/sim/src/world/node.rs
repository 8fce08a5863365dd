//! One simulated node: a process with its own runtime and clock, on a disk that outlives it.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_core::Machine;
use eunoe_node::config::Config;
use eunoe_node::custody::attester::SigningParts;
use eunoe_node::identity::directory::PeerDirectory;
use eunoe_node::node::{Core, CoreParts};
use eunoe_node::peer::calls::Peers;
use eunoe_types::NodeId;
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
    /// Its disk, which outlives its processes.
    pub(super) disk: Disk,
    /// The time until which it is paused.
    pub(super) paused: Option<Micros>,
    life: Option<Life>,
    /// How far its runtime lags behind the simulated time.
    behind: Micros,
}

struct Life {
    runtime: Runtime,
    core: Core,
    process: Process,
    unfit: Arc<Mutex<Option<String>>>,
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
            disk,
            paused: None,
            life: None,
            behind: 0,
        }
    }

    /// Its host.
    pub(super) fn host(&self) -> Host {
        Host(self.id.0)
    }

    /// Whether its process is running.
    pub(super) fn is_up(&self) -> bool {
        self.life.is_some()
    }

    /// The server node in the running process.
    pub(super) fn core(&self) -> Option<&Core> {
        self.life.as_ref().map(|life| &life.core)
    }

    /// Whether it serves clients.
    pub(super) fn serves(&self) -> bool {
        self.life
            .as_ref()
            .is_some_and(|life| lock(&life.process.edge).is_some())
    }

    /// The process's health, formatted for messages.
    pub(super) fn health(&self) -> Option<String> {
        Some(format!("{:?}", self.core()?.health()))
    }

    /// The fault that requires the process to shut down, if it has reported one.
    pub(super) fn unfit(&self) -> Option<String> {
        lock(&self.life.as_ref()?.unfit).clone()
    }

    /// Starts a process. If start-up fails, [`Node::fault`] returns the reason.
    pub(super) fn start(&mut self, net: &Net, machines: &Machines) {
        let runtime = settings::runtime();
        let links = Arc::new(Links::new(net.clone(), self.id));
        let claimed = Arc::clone(&self.disk.claimed);
        let claim = (!self.disk.is_claimed()).then(|| {
            Box::new(move || {
                claimed.store(true, Ordering::Relaxed);
                Ok(())
            }) as eunoe_node::node::Claim
        });
        let config = self.config.clone();
        let parts = CoreParts {
            directory: PeerDirectory::new(config.placement, config.peer_entries()),
            authorities: Box::new(settings::candidate),
            config,
            raft: settings::raft(),
            log: self.disk.log.clone(),
            states: Arc::clone(&self.disk.states),
            machines: (Arc::clone(&machines.control), Arc::clone(&machines.data)),
            vault: Arc::clone(&self.disk.vault) as Arc<dyn eunoe_vault::ErasableVault>,
            transport: links.clone(),
            peers: links as Peers,
            blocking: eunoe_raft::Blocking::Inline,
            signing: SigningParts::new(&self.id.0.to_be_bytes(), Box::new(self.disk.cosigned.clone())),
            claim,
        };
        let core = {
            let _within = runtime.enter();
            Core::new(parts).expect("a simulated node can be constructed")
        };
        let (edge, unfit) = (Arc::default(), Arc::default());
        let process = Process {
            runtime: runtime.handle().clone(),
            core: Some(core.clone()),
            edge: Arc::clone(&edge),
        };
        let life = Life {
            runtime,
            core,
            process: process.clone(),
            unfit,
        };
        life.run(edge);
        self.life = Some(life);
        self.behind = 0;
        net.set_process(self.host(), Some(process));
    }

    /// Crashes the process immediately. Returns the number of log calls that were lost.
    pub(super) fn crash(&mut self, net: &Net, how: Crash, random: &mut rand::rngs::SmallRng) -> usize {
        net.set_process(self.host(), None);
        self.paused = None;
        let lost = self.disk.crash(how, random);
        // Tasks are dropped at their await points.
        drop(self.life.take());
        lost
    }

    /// Runs for one step of simulated time, unless it is paused.
    pub(super) fn step(&mut self, now: Micros, step: Micros) {
        let Some(life) = &self.life else { return };
        if self.paused.is_some_and(|until| now < until) {
            self.behind += step;
            return;
        }
        self.paused = None;
        let jump = std::mem::take(&mut self.behind);
        life.runtime.block_on(async {
            if jump > 0 {
                tokio::time::advance(Duration::from_micros(jump)).await;
            }
            tokio::time::sleep(Duration::from_micros(step)).await;
        });
    }

    /// Completes and starts the disk syncs that are due.
    pub(super) fn sync(&mut self, now: Micros, random: &mut rand::rngs::SmallRng) {
        let _within = self.life.as_ref().map(|life| life.runtime.enter());
        self.disk.step(now, random);
    }

    /// Enters its runtime, so that tasks can be spawned on it.
    pub(super) fn enter(&self) -> Option<tokio::runtime::EnterGuard<'_>> {
        self.life.as_ref().map(|life| life.runtime.enter())
    }
}

impl Life {
    fn run(&self, edge: Arc<Mutex<Option<eunoe_node::chat::Edge>>>) {
        let (core, unfit) = (self.core.clone(), Arc::clone(&self.unfit));
        self.runtime.spawn(async move {
            let started = async {
                core.start().await?;
                core.unseal().await?;
                core.edge(CancellationToken::new())
            };
            match started.await {
                Ok(serving) => *lock(&edge) = Some(serving),
                Err(error) => *lock(&unfit) = Some(error.to_string()),
            }
        });
        let (core, unfit) = (self.core.clone(), Arc::clone(&self.unfit));
        self.runtime.spawn(async move {
            let error = core.unfit().await;
            *lock(&unfit) = Some(error.to_string());
        });
    }
}

fn lock<T>(shared: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
