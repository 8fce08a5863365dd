//! A node's lifecycle: opens its disk and network stack, starts the node and its listeners in order, and
//! shuts them down.

mod credentials;
pub(crate) mod disk;
mod errors;
pub mod fsck;
mod gauges;
mod ledger_run;
mod network;
mod removed;
mod services;
mod stop_check;
mod watchdog;

use std::sync::{Arc, mpsc};
use std::time::Duration;

use eunoe_chat::gate::PolicyGate;
use eunoe_cluster::backup::Backups;
use eunoe_cluster::config::Config;
use eunoe_cluster::custody::seal_check;
use eunoe_cluster::data_dir::SCRUB_FILE;
use eunoe_cluster::env::TestSwitches;
use eunoe_cluster::health::HealthState;
use eunoe_cluster::identity::candidate::Authorities;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::ControlMachine;
use eunoe_core::data::DataMachine;
use eunoe_node::membership::{admission, drain};
use eunoe_node::node::{DISK_HUNG, DISK_STALL_MAX, FirstRunMarker, Node, NodeComponents};
use eunoe_raft::{Blocking, RaftConfig};
use eunoe_store::{LogEngine, RocksStates, SegmentLog};
use eunoe_types::Fault;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::data_files;
use crate::grpc::ClusterContext;
use crate::peer::{GrpcTransport, PeerClient};
use crate::serve::GRACE;
use crate::telemetry::Telemetry;
use crate::transparency::log::TransparencyLog;
use disk::Disk;
use network::NetworkStack;
use watchdog::Watchdog;

/// How long a faulted node has to close its files.
const CLOSE_MAX: Duration = Duration::from_secs(5);
/// How often the watchdog checks the Raft log.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long the final log line may take before the process kills itself.
const FINAL_LOG_TIMEOUT: Duration = Duration::from_millis(100);

/// Why the node stopped.
enum ExitReason {
    /// A signal requested shutdown.
    Requested,
    /// The node faulted.
    Faulted(NodeError),
}

/// Runs a node until shutdown is requested (`Ok`) or it faults.
pub async fn run(config: Config) -> Result<(), NodeError> {
    tracing::info!(limits = ?config.limits, "the limits of this node");
    outlive_hangups()?;
    credentials::wait(&config).await;
    OpenNode::open(config).await?.run().await
}

/// A node whose files are open.
pub struct OpenNode {
    core: Node,
    network: NetworkStack,
    /// Its Raft log.
    pub log: SegmentLog,
    states: Arc<RocksStates>,
}

impl OpenNode {
    /// Opens a node's files, and loads its certificates.
    pub async fn open(config: Config) -> Result<Self, NodeError> {
        let disk = {
            let config = config.clone();
            Blocking::Pool
                .run(move || Disk::open(&config))
                .await
                .map_err(|_| NodeError::Panicked)??
        };
        let log = disk.log.clone();
        let states = Arc::clone(&disk.states);
        let network = NetworkStack::open(&config)?;
        let core = Node::new(parts(config, disk, &network))?;
        Ok(Self {
            core,
            network,
            log,
            states,
        })
    }

    /// Runs it with the process's telemetry and watchdog.
    pub async fn run(self) -> Result<(), NodeError> {
        let Self {
            core,
            network,
            log,
            states,
        } = self;
        let telemetry = Telemetry::start(&core.shared.config, &network.material, &network.directory)?;
        gauges::observe_all(&core, &log, states);
        gauges::observe_rounds(core.raft());
        let _watchdog = watch_disk(log.clone())?;
        let ended = serve(&core, &network, &log).await;
        telemetry.shutdown().await;
        ended
    }

    /// Runs it in the process of another node.
    pub async fn run_beside_another(self) -> Result<(), NodeError> {
        serve(&self.core, &self.network, &self.log).await
    }
}

/// Starts a node that has other disks and links than those of `eunoed`, such as a simulated one, and serves its
/// clients until it fails. It has no listener for peers or probes, and handles no signals.
// The future is boxed so that it is compiled here, and not again in each caller.
pub fn serve_clients(core: Node, log: Arc<dyn LogEngine>) -> BoxFuture<'static, Result<(), NodeError>> {
    Box::pin(async move {
        let network = NetworkStack::open(&core.shared.config)?;
        let transparency_log = Arc::new(TransparencyLog::new(Arc::clone(&core.shared))?);
        core.start().await?;
        services::clients(
            &core,
            &network,
            &log,
            &transparency_log,
            &CancellationToken::new(),
        )
        .await
    })
}

/// Renewal hooks send SIGHUP to make a server reload its certificates, which a node does by itself.
fn outlive_hangups() -> Result<(), NodeError> {
    let mut hangup = signal(SignalKind::hangup()).map_err(signal_fault)?;
    tokio::spawn(async move {
        while hangup.recv().await.is_some() {
            tracing::info!(
                "SIGHUP has no effect: changed certificates and keys are reloaded within 5 seconds"
            );
        }
    });
    Ok(())
}

/// Kills this process if its disk hangs and the node does not stop by itself. The node's own check is a task,
/// which never runs if all workers wait for the disk.
fn watch_disk(log: SegmentLog) -> Result<Watchdog, Fault> {
    let is_hung = move || Duration::from_micros(log.stats().stalled_us) > DISK_STALL_MAX;
    Watchdog::start(DISK_CHECK_INTERVAL, is_hung, || kill_itself(DISK_HUNG.to_owned()))
}

/// The Raft settings of a node with this configuration.
pub fn raft_config(config: &Config) -> RaftConfig {
    let limits = &config.limits;
    RaftConfig {
        proposals_in_flight_max: limits.proposals_in_flight,
        snapshot_log_bytes: limits.snapshot_log_bytes,
        log_tail_bytes: (limits.snapshot_log_bytes / 4).max(1 << 20),
        // A head and an erasure marker for each conversation.
        cached_rows: 2 * limits.cached_conversations,
        initial_groups: config.data_groups,
        ..RaftConfig::default()
    }
}

fn parts(config: Config, disk: Disk, network: &NetworkStack) -> NodeComponents<SegmentLog, RocksStates> {
    let switches = TestSwitches::read(config.development);
    let raft = raft_config(&config);
    let identity = config.clone();
    let material = network.material.clone();
    let described = material.clone();
    let trusted = Arc::clone(&network.trusted);
    let scrub_file = Some(config.data_dir.join(SCRUB_FILE));
    NodeComponents {
        config,
        raft,
        log: disk.log.clone(),
        states: Arc::clone(&disk.states),
        machines: (Arc::new(ControlMachine), Arc::new(DataMachine)),
        vault: Arc::clone(&disk.vault),
        transport: Arc::new(GrpcTransport::new(network.links.clone())),
        peers: Arc::new(PeerClient::new(network.links.clone())),
        directory: network.directory.clone(),
        authorities: Authorities {
            verify: Box::new(move |certificate| material.verify_candidate(certificate)),
            trust: Box::new(move || described.trust()),
            grants_sha256: Box::new(move || Some(trusted.comparable_sha256())),
        },
        blocking: Blocking::Pool,
        reads_remotely: switches.remote_groups,
        signing: disk.signing,
        rollbacks: disk.rollbacks,
        scrub_file,
        first_run_marker: disk
            .is_new
            .then(|| Box::new(move || data_files::mark_first_run(&identity)) as FirstRunMarker),
    }
}

async fn serve(core: &Node, network: &NetworkStack, log: &SegmentLog) -> Result<(), NodeError> {
    let shared = &core.shared;
    let stop_clients = CancellationToken::new();
    let stop_peers = CancellationToken::new();
    let transparency_log = Arc::new(TransparencyLog::new(Arc::clone(shared))?);
    let admin = services::admin(core, &transparency_log, &stop_peers).await?;
    let peer_service = services::peers(core, network, &stop_peers).await?;
    shared.spawn(removed::watch(Arc::clone(shared)));

    let lifecycle = lifecycle(
        core,
        network,
        Arc::new(log.clone()),
        &transparency_log,
        &stop_clients,
    );
    let end = tokio::select! {
        biased;
        end = lifecycle => end.unwrap_or_else(ExitReason::Faulted),
        error = core.faulted() => ExitReason::Faulted(error),
        ended = peer_service => ExitReason::Faulted(ended.err().unwrap_or(NodeError::Panicked)),
        ended = admin => ExitReason::Faulted(ended.err().unwrap_or(NodeError::Panicked)),
    };
    match end {
        ExitReason::Requested => {
            core.shutdown().await;
            stop_peers.cancel();
            // The gauges keep clones. Without the committed positions, the last batch could have acknowledged messages.
            let log = log.clone();
            shared.blocking(move || log.close()).await?;
            tracing::info!("the node is shutting down");
            Ok(())
        }
        ExitReason::Faulted(error) => {
            // A faulted node must not serve anything more, so skip the graceful shutdown.
            shared.health.set(HealthState::Faulted("the node has faulted"));
            if matches!(error, NodeError::KeysInUse) {
                // Other nodes wait only this long for its memory to be wiped.
                kill_itself(error.to_string());
            }
            arm_exit_watchdog(&error)?;
            Err(error)
        }
    }
}

/// Kills this process if it does not exit in time. Threads blocked on a hung disk would delay its exit
/// indefinitely, holding its locks and blocking a restart.
fn arm_exit_watchdog(error: &NodeError) -> Result<(), NodeError> {
    let why = error.to_string();
    let last_resort = std::thread::Builder::new().name("last-resort".to_owned());
    let armed = last_resort.spawn(move || {
        std::thread::sleep(CLOSE_MAX);
        kill_itself(format!("shutdown is hung: {why}"));
    });
    armed.map_err(|error| Fault::io("start a thread", error))?;
    Ok(())
}

/// Kills this process immediately. The reason is logged from a separate thread, because the consumer of the
/// output may be stalled.
fn kill_itself(why: String) {
    let (done_tx, done_rx) = mpsc::channel::<()>();
    let final_log = std::thread::Builder::new().name("last-words".to_owned());
    let _best_effort = final_log.spawn(move || {
        tracing::error!("the node is killing itself: {why}");
        drop(done_tx);
    });
    // Nothing is sent: this returns when the thread drops the sender, or on timeout.
    let _ended = done_rx.recv_timeout(FINAL_LOG_TIMEOUT);
    // SIGKILL instead of an abort, so that no core dump of its memory is written.
    let killed = rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL);
    if let Err(error) = killed {
        tracing::error!(%error, "the node failed to kill itself");
    }
}

/// Starts the groups, bootstraps or joins the realm, and serves. Returns once shutdown is requested and the
/// node has drained.
async fn lifecycle(
    core: &Node,
    network: &NetworkStack,
    log: Arc<dyn LogEngine>,
    transparency_log: &Arc<TransparencyLog>,
    stop_clients: &CancellationToken,
) -> Result<ExitReason, NodeError> {
    let shared = &core.shared;
    let mut terminate = signal(SignalKind::terminate()).map_err(signal_fault)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(signal_fault)?;
    let shutdown_signal = async {
        tokio::select! {
            biased;
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };
    tokio::pin!(shutdown_signal);
    let serving = async {
        core.start().await?;
        match shared.config.recovery {
            true => services::recovery_holder(core).await,
            false => services::clients(core, network, &log, transparency_log, stop_clients).await,
        }
    };
    tokio::pin!(serving);
    tokio::select! {
        biased;
        served = &mut serving => return Ok(ExitReason::Faulted(served.err().unwrap_or(NodeError::Panicked))),
        () = &mut shutdown_signal => {}
    }
    tracing::info!("shutdown requested; draining");
    shared.health.set(HealthState::Draining);
    let left = tokio::time::timeout(GRACE * 2, drain::drain(shared)).await;
    if let Ok(left) = left
        && !left.is_empty()
    {
        let left: Vec<u32> = left.iter().map(|group| group.0).collect();
        tracing::warn!(?left, "some leaderships could not be transferred");
    }
    stop_clients.cancel();
    // A call that uses up the grace period must leave time for the access ledger.
    let limit = GRACE + ledger_run::LAST_FLUSH + ledger_run::LAST_PROPOSAL;
    let _served_or_late = tokio::time::timeout(limit, &mut serving).await;
    Ok(ExitReason::Requested)
}

fn signal_fault(error: std::io::Error) -> NodeError {
    Fault::io("listen to signals", error).into()
}

/// Builds the dependencies of the cluster service.
fn cluster_context(
    core: &Node,
    people: &Arc<PolicyGate>,
    log: &Arc<dyn LogEngine>,
    backups: Option<Arc<Backups>>,
) -> Result<ClusterContext, NodeError> {
    let shared = &core.shared;
    let for_vaults = Arc::clone(shared);
    let for_approval = Arc::clone(shared);
    Ok(ClusterContext {
        people: Arc::clone(people),
        shared: Arc::clone(shared),
        groups: shared.groups()?,
        peers: shared.peers.clone(),
        realm: shared.config.realm,
        revocations: shared.directory.revocations().clone(),
        keyring: Arc::clone(&shared.keyring),
        check_vaults: Box::new(move || {
            let shared = Arc::clone(&for_vaults);
            async move { seal_check::check_vaults(&shared).await }.boxed()
        }),
        approve: Box::new(move |certificate| {
            let shared = Arc::clone(&for_approval);
            async move { admission::approve_certificate(&shared, &certificate).await }.boxed()
        }),
        log: Arc::clone(log),
        faults: shared.faults.clone(),
        rollbacks: Arc::clone(&core.rollbacks),
        backups,
    })
}
