//! A node without its listeners: groups, keys and their background tasks, over any storage engines,
//! transports and clocks. `eunoed` adds the listeners; the simulator runs it directly.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_chat::call::CallContext;
use eunoe_chat::services::ServiceState;
use eunoe_cluster::backup::setup::{self, BackupHandle};
use eunoe_cluster::backup::{Backups, report, rollback, vault_copies};
use eunoe_cluster::config::{Config, VaultConfig};
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::keys::Keys;
use eunoe_cluster::custody::{custodian, key_registration, lease, lost_vaults, unseal};
use eunoe_cluster::groups::{Groups, RemoteParts};
use eunoe_cluster::health::HealthState;
use eunoe_cluster::identity::candidate::Authorities;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::calls::Peers;
use eunoe_cluster::peer::handler::PeerHandler;
use eunoe_cluster::rekey::{driver, first_share_keys, verify};
use eunoe_cluster::signing::attester::SigningParts;
use eunoe_cluster::time_sync::keeper;
use eunoe_core::{CLUSTER_VERSION, Machine, VERSION_FLOOR, control};
use eunoe_desk::search_index::Indexer;
use eunoe_raft::{Blocking, NodeParts, PeerTransport, RaftConfig, RaftNode};
use eunoe_rights::subjects::RightsService;
use eunoe_store::{LogEngine, StateFactory};
use eunoe_types::{Fault, GroupId};
use eunoe_vault::ErasableVault;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::leadership::{probe, steering};
use crate::membership::{addresses, bootstrap, drain, peer_entries, resume, version};
use crate::observer::Observer;
use crate::peer_handler::Handler;
use crate::quarantine::{self, Rollbacks};
use crate::replicas::local::{self, LocalReplicas};
use crate::replicas::{balancer, disk, split};
use crate::residency::transfers::TransferPolicy;
use crate::residency::{latency, placement};
use crate::retention::{compaction, expiry, obsolete_tables, purge, upload_gc};
use crate::scrub;
use crate::services::Services;

/// A Raft log write that takes longer means that the disk is hung. The node then shuts down so that other
/// nodes can lead.
pub const DISK_STALL_MAX: Duration = Duration::from_secs(20);
/// The reason that the node then logs.
pub const DISK_HUNG: &str = "a write to the Raft log does not complete: the disk is hung";

/// The components of a node.
pub struct NodeComponents<L, F> {
    /// Its configuration. Paths and addresses in it are ignored.
    pub config: Config,
    /// The settings of its groups.
    pub raft: RaftConfig,
    /// The Raft log shared by all groups.
    pub log: L,
    /// The groups' state stores.
    pub states: Arc<F>,
    /// The state machines of the control group and of the data groups.
    pub machines: (Arc<dyn Machine>, Arc<dyn Machine>),
    /// Durable storage for this node's share of the root.
    pub vault: Arc<dyn ErasableVault>,
    /// Transport for Raft messages to other nodes.
    pub transport: Arc<dyn PeerTransport>,
    /// Client for other calls to peers.
    pub peers: Peers,
    /// The admitted nodes.
    pub directory: PeerDirectory,
    /// The trusted certificate authorities.
    pub authorities: Authorities,
    /// Where blocking calls run.
    pub blocking: Blocking,
    /// For tests: the services use no replica of this node directly, as if only other nodes stored the data groups.
    pub reads_remotely: bool,
    /// The node's signing keys.
    pub signing: SigningParts,
    /// What the node knows of rolled-back nodes.
    pub rollbacks: Arc<Rollbacks>,
    /// Where the scrub saves its positions, if the node has files.
    pub scrub_file: Option<PathBuf>,
    /// Binds the node's id to its disk. Set only on the first run.
    pub first_run_marker: Option<FirstRunMarker>,
}

/// Durably records that the node has run on its disk.
pub type FirstRunMarker = Box<dyn Fn() -> Result<(), Fault> + Send + Sync>;

/// A node without its listeners. Clones refer to the same node.
#[derive(Clone)]
pub struct Node {
    /// The state that all parts of the node share.
    pub shared: Arc<NodeContext>,
    /// The Raft groups of the node.
    pub raft: RaftNode,
    /// The transfer policy and read counts by country.
    pub readers: TransferPolicy,
    /// What the node knows of rolled-back nodes.
    pub rollbacks: Arc<Rollbacks>,
    /// The state of its services.
    pub service_state: ServiceState,
    /// The service that expiry asks, once the node has it.
    rights: Arc<OnceLock<Weak<RightsService>>>,
    /// Their search index, which answers peers.
    indexer: Arc<OnceLock<Weak<Indexer>>>,
    backups: BackupHandle,
    control_machine: Arc<dyn Machine>,
    replicas: LocalReplicas,
    scrub_file: Option<PathBuf>,
    first_run_marker: Arc<Option<FirstRunMarker>>,
    tasks: TaskTracker,
}

impl Node {
    /// Assembles a node. No task runs yet, but it can respond to its peers.
    pub fn new<L: LogEngine, F: StateFactory>(parts: NodeComponents<L, F>) -> Result<Self, NodeError> {
        let shared = NodeContext::new(
            parts.config,
            parts.vault,
            parts.peers,
            parts.directory,
            parts.blocking,
            parts.signing,
            parts.authorities,
        )?;
        let trusted = &shared.config.trusted_voters;
        let configured = shared.config.peer_entries();
        shared
            .directory
            .trust(configured.filter(|(id, _)| trusted.contains(id)));
        let service_state = ServiceState::new(&shared);
        let readers = TransferPolicy::default();
        let backups = BackupHandle::default();
        let raft = RaftNode::new(NodeParts {
            id: shared.config.node_id,
            config: RaftConfig {
                configured_members: shared.config.members.iter().map(|it| it.node_id).collect(),
                trusted_voters: trusted.clone(),
                ..parts.raft
            },
            log: parts.log,
            states: parts.states,
            transport: parts.transport,
            observer: Arc::new(Observer {
                last_recovery: 0.into(),
                shared: Arc::downgrade(&shared),
                hub: Arc::clone(&service_state.hub),
                rules: Arc::clone(&service_state.rules),
                readers: readers.clone(),
                rollbacks: Arc::clone(&parts.rollbacks),
            }),
            blocking: parts.blocking,
        })?;
        Ok(Self {
            replicas: LocalReplicas {
                shared: Arc::clone(&shared),
                backups: backups.clone(),
                hub: Arc::clone(&service_state.hub),
                raft: raft.clone(),
                machine: parts.machines.1,
                reads_remotely: parts.reads_remotely,
            },
            shared,
            raft,
            readers,
            service_state,
            rights: Arc::default(),
            indexer: Arc::default(),
            backups,
            rollbacks: parts.rollbacks,
            control_machine: parts.machines.0,
            scrub_file: parts.scrub_file,
            first_run_marker: Arc::new(parts.first_run_marker),
            tasks: TaskTracker::new(),
        })
    }

    /// Returns the handler for peer calls other than Raft messages.
    pub fn handler(&self) -> Arc<impl PeerHandler + use<>> {
        Arc::new(Handler {
            shared: Arc::clone(&self.shared),
            backups: self.backups.clone(),
            indexer: Arc::clone(&self.indexer),
            hub: Arc::clone(&self.service_state.hub),
            ledger: Arc::clone(&self.service_state.ledger),
            rollbacks: Arc::clone(&self.rollbacks),
        })
    }

    /// Returns the handler for the peers' Raft messages.
    pub fn raft(&self) -> &RaftNode {
        &self.raft
    }

    /// Returns the groups, once they are running.
    pub fn groups(&self) -> Result<Arc<Groups>, NodeError> {
        self.shared.groups()
    }

    /// Returns the node's start-up progress and health.
    pub fn health(&self) -> HealthState {
        self.shared.health.get()
    }

    /// Starts the groups.
    #[boxed]
    pub async fn start(&self) -> Result<(), NodeError> {
        let shared = &self.shared;
        let starting = |what| shared.health.set(HealthState::Starting(what));
        if self.rollbacks.is_quarantined(shared.config.node_id) {
            // `faulted` ends the process.
            return std::future::pending().await;
        }
        if let Some(first_run_marker) = &*self.first_run_marker {
            starting("waiting for the other members");
            bootstrap::may_start_blank(&shared.config, &shared.peers).await?;
            first_run_marker()?;
        }
        self.start_groups().await?;
        shared.spawn(quarantine::report_findings(
            Arc::clone(shared),
            Arc::clone(&self.rollbacks),
        ));
        shared.spawn(quarantine::announce_quarantines(
            Arc::clone(shared),
            Arc::clone(&self.rollbacks),
        ));
        Ok(())
    }

    /// Bootstraps or joins the cluster, and waits for the [version floor](eunoe_core::VERSION_FLOOR). Only what a quorum of
    /// the control group needs runs before that. The node can then report the cluster's status and forward operator requests.
    #[boxed]
    pub async fn join(&self) -> Result<(), NodeError> {
        let shared = &self.shared;
        let starting = |what| shared.health.set(HealthState::Starting(what));
        let groups = shared.groups()?;
        shared.spawn(placement::follow_members(
            Arc::clone(shared),
            self.readers.clone(),
        ));
        if shared.config.vault != VaultConfig::File {
            shared.spawn(lost_vaults::refuse_if_claimed(Arc::clone(shared)));
        }
        shared.spawn(addresses::follow_configuration(Arc::clone(shared)));
        shared.spawn(bootstrap::bootstrap_realm(Arc::clone(shared)));
        if !shared.config.recovery {
            shared.spawn(disk::watch(Arc::clone(shared)));
            // A node that cannot be called may win an election and never get beyond the steps below.
            shared.spawn(probe::probe_voters(Arc::clone(shared)));
            shared.spawn(steering::steer_leaders(Arc::clone(shared)));
        }
        starting("bootstrapping or joining the cluster");
        let mut unmoved = groups.common();
        unmoved.retain(|group| !self.raft.stored(group.id()).was_deleted);
        bootstrap::bootstrap_groups(shared, &unmoved).await?;
        drop(unmoved);
        if groups.control().with_view(control::cluster_version)?? < Some(VERSION_FLOOR) {
            local::recover(groups.control()).await;
            starting(
                "waiting for the cluster to be bootstrapped, to add this node, or to raise the version of old data",
            );
            version::reach(Arc::clone(shared), VERSION_FLOOR).await?;
        }
        Ok(())
    }

    /// Completes start-up, until the node can serve content or, as a recovery holder, store its share. This
    /// may take a long time: a sealed cluster waits for an operator to unseal it.
    #[boxed]
    pub async fn unseal(&self) -> Result<(), NodeError> {
        let shared = &self.shared;
        let starting = |what| shared.health.set(HealthState::Starting(what));
        starting("applying committed entries");
        local::recover(shared.groups()?.control()).await;
        self.replicas.follow_table().await?;
        shared.spawn(scrub::scrub(Arc::clone(shared), self.scrub_file.clone()));
        shared.spawn(key_registration::register(Arc::clone(shared)));
        shared.spawn(latency::measure(Arc::clone(shared)));
        shared.spawn(version::reach(Arc::clone(shared), CLUSTER_VERSION));
        shared.spawn(lease::keep_renewed(Arc::clone(shared)));
        shared.spawn(lease::enforce_expiry(Arc::clone(shared)));
        shared.spawn(custodian::destroy_old_roots(Arc::clone(shared)));
        shared.spawn(custodian::sweep_keyring(Arc::clone(shared)));
        shared.spawn(compaction::compact(Arc::clone(shared), self.raft.clone()));
        shared.spawn(obsolete_tables::free(Arc::clone(shared)));
        shared.spawn(vault_copies::report(Arc::clone(shared)));
        if shared.config.recovery {
            return Ok(());
        }
        starting("waiting for the root key");
        shared.spawn(report::report_destination(Arc::clone(shared)));
        shared.spawn(drain::step_down_while_suspended(Arc::clone(shared)));
        shared.spawn(balancer::balance(Arc::clone(shared)));
        shared.spawn(crate::recommended::apply(Arc::clone(shared)));
        shared.spawn(split::follow_table(Arc::clone(shared)));
        shared.spawn(resume::resume_changes(Arc::clone(shared)));
        shared.spawn(verify::verify_attempts(Arc::clone(shared)));
        shared.spawn(unseal_unless_rolled_back(Arc::clone(shared), self.backups.get()));
        // Holds are measured when they are first seen, so the re-key driver needs the time from its start.
        keeper::learn_time(shared).await?;
        shared.spawn(keeper::keep_time(Arc::clone(shared)));
        shared.spawn(driver::drive(Arc::clone(shared)));
        shared.spawn(lost_vaults::decommission(Arc::clone(shared)));
        shared.spawn(first_share_keys::record(Arc::clone(shared)));
        shared.spawn(expiry::expire_periodically(
            Arc::clone(shared),
            Arc::clone(&self.rights),
        ));
        shared.spawn(purge::purge(Arc::clone(shared)));
        shared.spawn(upload_gc::drop_stale_uploads(Arc::clone(shared)));
        unseal::wait_first_unseal(shared).await;
        // A new cluster had no time before its bootstrap.
        keeper::learn_time(shared).await?;
        Ok(())
    }

    async fn start_groups(&self) -> Result<(), NodeError> {
        let shared = &self.shared;
        let control = self
            .raft
            .start_group(GroupId::CONTROL, Arc::clone(&self.control_machine))
            .await?;
        // The configuration may name a retired key, which must not reach a group.
        peer_entries::update_directory(shared, &control)?;
        let count = shared.config.data_groups;
        let replicas = self.replicas.start_stored(&control).await?;
        let traffic = shared.traffic.clone();
        let peers = shared.peers.clone();
        let remote = RemoteParts {
            directory: shared.directory.clone(),
            keyring: Arc::clone(&shared.keyring),
            is_only_route: self.replicas.reads_remotely,
        };
        let groups = Groups::new(control, count, replicas, remote, traffic, peers, &self.tasks);
        groups.reload_table()?;
        shared.set_groups(Arc::clone(&groups));
        // No notification reached the groups until now.
        Ok(groups.reload_table()?)
    }

    /// Creates this node's services, once its groups are running. Long-running calls end when `stopping` is
    /// cancelled.
    pub fn services(&self, stopping: CancellationToken) -> Result<Services, NodeError> {
        let shared = &self.shared;
        let groups = self.shared.groups()?;
        let keys = Keys::new(Arc::clone(&shared.keyring), Arc::clone(&groups), &self.tasks);
        let rules = Arc::clone(&self.service_state.rules);
        let context = Arc::new(CallContext::new(shared, groups, keys, rules, stopping));
        let services = Services::start(shared, context, self.service_state.clone());
        self.rights.get_or_init(|| Arc::downgrade(&services.rights));
        self.indexer.get_or_init(|| Arc::downgrade(&services.indexer));
        Ok(services)
    }

    /// Opens the backup destination, if one is configured, once the groups are running.
    pub fn open_backups(&self) -> Result<Option<Arc<Backups>>, NodeError> {
        setup::open(&self.shared, &self.raft, &self.backups)
    }

    /// Waits for a fault that requires the node to shut down.
    pub async fn faulted(&self) -> NodeError {
        let stalled = async {
            loop {
                tokio::time::sleep(Duration::from_secs(1)).await;
                if self.raft.log_stalled_for() > DISK_STALL_MAX {
                    return NodeError::Faulted(DISK_HUNG.into());
                }
            }
        };
        tokio::select! {
            biased;
            error = quarantine::leave(&self.shared, &self.rollbacks) => error,
            failure = self.raft.failed() => NodeError::Faulted(failure.what),
            fault = self.shared.faults.raised() => NodeError::Faulted(fault),
            error = self.shared.failed() => error,
            error = stalled => error,
        }
    }

    /// Stops the groups. The node must keep responding to peers in the meantime.
    #[boxed]
    pub async fn shutdown(&self) {
        self.shared.release_groups();
        self.raft.shutdown().await;
    }
}

async fn unseal_unless_rolled_back(
    shared: Arc<NodeContext>,
    backups: Option<Arc<Backups>>,
) -> Result<(), NodeError> {
    let unsealing = unseal::keep_unsealed(Arc::clone(&shared));
    match backups {
        Some(backups) => rollback::watch(&shared, &backups, || shared.spawn(unsealing)).await,
        None => unsealing.await,
    }
}
