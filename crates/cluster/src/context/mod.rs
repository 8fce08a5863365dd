//! The state that a node's background tasks share. No service has access to it.

pub mod backup_inventory;
pub mod change_counter;
pub mod changed_keys;
pub mod destination_health;
pub(crate) mod granted_leases;
pub mod headroom;
pub mod quorums;
pub mod rollback_evidence;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use eunoe_core::control::{self, Process};
use eunoe_crypto::{Entropy, KeyArena, Locking};
use eunoe_keyring::{Keyring, KeyringLimits};
use eunoe_raft::{Blocking, GroupHandle, read_rows};
use eunoe_types::{BootId, GroupId, NodeId};
use eunoe_vault::ErasableVault;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, mpsc};

use crate::config::Config;
use crate::context::backup_inventory::Inventory;
use crate::context::change_counter::ChangeCounter;
use crate::context::changed_keys::ChangedKeys;
use crate::context::destination_health::DestinationHealth;
use crate::context::granted_leases::GrantedLeases;
use crate::context::headroom::Headroom;
use crate::context::quorums::Quorums;
use crate::context::rollback_evidence::RollbackEvidence;
use crate::env::{BootClock, SystemEntropy};
use crate::groups::{Groups, Traffic};
use crate::health::{Faults, Health};
use crate::identity::candidate::Authorities;
use crate::identity::directory::PeerDirectory;
use crate::links::LinkTable;
use crate::node_error::NodeError;
use crate::peer::calls::Peers;
use crate::peer::outcome::Load;
use crate::signing::attester::{Signer, SigningParts};

/// Maximum keys in memory apart from the caches: key tree pages and keys in use.
const UNCACHED_KEYS_MAX: usize = 1 << 20;
/// Depth of the key trees: each has 32^2 leaf pages in development and 32^3 otherwise
/// (docs/design/erasure.md#key-trees).
const LEVELS_DEVELOPMENT: u8 = 2;
const LEVELS: u8 = 3;

/// State shared by the parts of a node.
pub struct NodeContext {
    /// The node's configuration.
    pub config: Config,
    /// Identifies this run of the process.
    pub boot: BootId,
    /// The members that this node accepts as peers.
    pub directory: PeerDirectory,
    /// Whether this process has caught up with the control group, so that it no longer needs the keys in its
    /// configuration. It is locked while the directory is updated.
    pub knows_member_keys: std::sync::Mutex<bool>,
    /// The trusted certificate authorities.
    pub authorities: Authorities,
    /// Calls to other nodes.
    pub peers: Peers,
    /// Durable storage for this node's shares of the root.
    pub vault: Arc<dyn ErasableVault>,
    blocking: Blocking,
    /// The keys that this process holds.
    pub keyring: Arc<Keyring>,
    /// Counts changes to the set of usable keys and to rules.
    pub key_changes: ChangeCounter,
    /// Counts changes to the control group's state, and to whether keys may be used.
    pub control_changes: ChangeCounter,
    /// The recent writes to conversations.
    pub traffic: Traffic,
    /// Whether the node serves.
    pub health: Health,
    /// Where calls report a fault that stops the node.
    pub faults: Faults,
    /// How much the nodes' disks can still take.
    pub headroom: Arc<Headroom>,
    /// The keys that were created lately, or have lost a child.
    pub changed_keys: Arc<ChangedKeys>,
    /// Which groups have a quorum.
    pub quorums: Quorums,
    /// What shows from outside that the cluster was rolled back.
    pub rollback_evidence: RollbackEvidence,
    groups: RwLock<Option<Arc<Groups>>>,
    draining: AtomicBool,
    /// What this node's probes of the other voters found.
    pub links: LinkTable,
    keeps_share: RwLock<Option<bool>>,
    vault_is_unresponsive: AtomicBool,
    /// Whether this node can use its backup destination.
    pub destination_health: Arc<DestinationHealth>,
    has_last_export: RwLock<Option<bool>>,
    backup_inventory: RwLock<Option<Inventory>>,
    load: RwLock<Option<Load>>,
    pub(crate) granted_leases: GrantedLeases,
    /// The node's signing keys.
    pub signer: Signer,
    /// How long retention expiry is overdue, in milliseconds.
    overdue: AtomicU64,
    /// Incremented whenever another node's snapshot replaces a group's state, and when a replica is created or deleted.
    installed: AtomicU64,
    /// Number of nodes that respond faster than their recorded location allows.
    too_near: AtomicU64,
    log_is_damaged: AtomicBool,
    disk_is_full: AtomicBool,
    failures: (mpsc::Sender<NodeError>, Mutex<mpsc::Receiver<NodeError>>),
}

impl NodeContext {
    /// Creates the state of a sealed node whose groups do not run yet.
    pub fn new(
        config: Config,
        vault: Arc<dyn ErasableVault>,
        peers: Peers,
        directory: PeerDirectory,
        blocking: Blocking,
        signing: SigningParts,
        authorities: Authorities,
    ) -> Result<Arc<Self>, NodeError> {
        let locking = if config.development {
            Locking::BestEffort
        } else {
            Locking::Required
        };
        let cached = KeyringLimits::for_conversations(config.limits.cached_conversations);
        // The caches of two epochs overlap during a re-key.
        let arena = KeyArena::new(locking, UNCACHED_KEYS_MAX + 2 * cached.keys())?;
        let mut boot = BootId::default();
        SystemEntropy.fill(&mut boot.0).map_err(|_| NodeError::Entropy)?;
        let signer = Signer::new(&config, &*vault, signing)?;
        let (failed, failures) = mpsc::channel(1);
        Ok(Arc::new(Self {
            boot,
            directory,
            knows_member_keys: std::sync::Mutex::new(false),
            authorities,
            peers,
            vault,
            blocking,
            keyring: Arc::new(Keyring::new(arena, cached, Arc::new(BootClock))),
            key_changes: ChangeCounter::default(),
            control_changes: ChangeCounter::default(),
            traffic: Traffic::default(),
            health: Health::default(),
            faults: Faults::default(),
            headroom: Arc::default(),
            changed_keys: Arc::default(),
            quorums: Quorums::default(),
            rollback_evidence: RollbackEvidence::default(),
            groups: RwLock::new(None),
            draining: AtomicBool::new(false),
            links: LinkTable::default(),
            keeps_share: RwLock::new(None),
            vault_is_unresponsive: AtomicBool::new(false),
            destination_health: Arc::default(),
            has_last_export: RwLock::new(None),
            backup_inventory: RwLock::new(None),
            load: RwLock::new(None),
            granted_leases: GrantedLeases::default(),
            signer,
            overdue: AtomicU64::new(0),
            installed: AtomicU64::new(0),
            too_near: AtomicU64::new(0),
            log_is_damaged: AtomicBool::new(false),
            disk_is_full: AtomicBool::new(false),
            failures: (failed, Mutex::new(failures)),
            config,
        }))
    }

    /// Returns this run of the node's process, as root grants record it.
    pub fn process(&self) -> Process {
        Process {
            node: self.config.node_id,
            boot: self.boot,
            lease_ms: self.config.erasure.lease_ms(),
        }
    }

    /// Returns the depth of the key trees for a realm that this node bootstraps.
    pub fn key_levels(&self) -> u8 {
        if self.config.development {
            LEVELS_DEVELOPMENT
        } else {
            LEVELS
        }
    }

    /// Returns the groups, once they are running.
    pub fn groups(&self) -> Result<Arc<Groups>, NodeError> {
        let groups = self.groups.read().unwrap_or_else(PoisonError::into_inner);
        groups.clone().ok_or(NodeError::NotRunning)
    }

    /// Returns one group, if it is running.
    pub fn group(&self, id: GroupId) -> Option<GroupHandle> {
        self.groups().ok()?.get(id)
    }

    /// Returns the leader of a group as operators see it: none once it has lost its quorum.
    pub fn leader_of(&self, group: &GroupHandle) -> Option<NodeId> {
        let leader = group.confirmed_leader();
        leader.filter(|leader| !self.links.lacks_quorum(*leader, group.id()))
    }

    /// Publishes the groups, which have started.
    pub fn set_groups(&self, groups: Arc<Groups>) {
        *self.groups.write().unwrap_or_else(PoisonError::into_inner) = Some(groups);
    }

    /// Releases the groups, which are about to stop.
    pub fn release_groups(&self) {
        *self.groups.write().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Returns whether this node knows that the realm is bootstrapped.
    pub fn has_genesis(&self) -> bool {
        let genesis = self
            .group(GroupId::CONTROL)
            .map(|control| control.with_view(control::genesis));
        matches!(genesis, Some(Ok(Ok(Some(_)))))
    }

    /// Returns whether the control group has suspended this node, according to local state.
    pub fn is_suspended(&self) -> bool {
        let control = self.group(GroupId::CONTROL);
        let found =
            control.map(|control| control.with_view(|view| control::suspension(view, self.config.node_id)));
        matches!(found, Some(Ok(Ok(Some(_)))))
    }

    /// Records that the node is giving up its leaderships.
    pub fn set_draining(&self) {
        self.draining.store(true, Ordering::Relaxed);
    }

    /// Whether the node is giving up its leaderships.
    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    pub(crate) fn set_keeps_share(&self, keeps: bool) {
        *self.keeps_share.write().unwrap_or_else(PoisonError::into_inner) = Some(keeps);
    }

    /// Returns whether the vault had a share of the current root at the last scan. `None` before the first
    /// scan.
    pub fn keeps_share(&self) -> Option<bool> {
        *self.keeps_share.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_vault_is_unresponsive(&self, is_unresponsive: bool) {
        self.vault_is_unresponsive
            .store(is_unresponsive, Ordering::Relaxed);
    }

    /// Returns whether the vault was unresponsive or missing at the last scan.
    pub fn vault_is_unresponsive(&self) -> bool {
        self.vault_is_unresponsive.load(Ordering::Relaxed)
    }

    pub(crate) fn set_has_last_export(&self, has: Option<bool>) {
        *self
            .has_last_export
            .write()
            .unwrap_or_else(PoisonError::into_inner) = has;
    }

    /// Returns whether this node's backup destination had the last export of the key trees when the node last
    /// looked. `None` without a destination or an export, and if the destination did not respond.
    pub fn has_last_export(&self) -> Option<bool> {
        *self
            .has_last_export
            .read()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Records what the backup destination has, or that it did not respond.
    pub fn set_backup_inventory(&self, inventory: Option<Inventory>) {
        *self
            .backup_inventory
            .write()
            .unwrap_or_else(PoisonError::into_inner) = inventory;
    }

    /// Returns what the backup destination had when this node last looked.
    pub fn backup_inventory(&self) -> Option<Inventory> {
        self.backup_inventory
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Records the node's recent load.
    pub fn set_load(&self, load: Load) {
        *self.load.write().unwrap_or_else(PoisonError::into_inner) = Some(load);
    }

    /// Returns the node's recent load, once it has been sampled.
    pub fn load(&self) -> Option<Load> {
        *self.load.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets [`overdue_ms`](Self::overdue_ms).
    pub fn set_overdue(&self, overdue_ms: u64) {
        self.overdue.store(overdue_ms, Ordering::Relaxed);
    }

    /// Returns how long retention expiry was overdue at this node's last scan, in milliseconds.
    pub fn overdue_ms(&self) -> u64 {
        self.overdue.load(Ordering::Relaxed)
    }

    /// Increments [`installed`](Self::installed).
    pub fn record_snapshot_install(&self) {
        self.installed.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns a counter of the snapshots installed from other nodes.
    pub fn installed(&self) -> u64 {
        self.installed.load(Ordering::Relaxed)
    }

    /// Sets [`too_near`](Self::too_near).
    pub fn set_too_near(&self, nodes: u64) {
        self.too_near.store(nodes, Ordering::Relaxed);
    }

    /// Returns how many nodes responded faster than light can travel between the two sites, in this node's
    /// last round.
    pub fn too_near(&self) -> u64 {
        self.too_near.load(Ordering::Relaxed)
    }

    /// Sets [`log_is_damaged`](Self::log_is_damaged).
    pub fn set_log_is_damaged(&self, is_damaged: bool) {
        self.log_is_damaged.store(is_damaged, Ordering::Relaxed);
    }

    /// Returns whether this node's copy of the transparency log is damaged, as far as it has been scrubbed
    /// since start-up.
    pub(crate) fn log_is_damaged(&self) -> bool {
        self.log_is_damaged.load(Ordering::Relaxed)
    }

    /// Sets [`disk_is_full`](Self::disk_is_full).
    pub fn set_disk_is_full(&self, is_full: bool) {
        self.disk_is_full.store(is_full, Ordering::Relaxed);
    }

    /// Returns whether the disk is too full for another replica.
    pub fn disk_is_full(&self) -> bool {
        self.disk_is_full.load(Ordering::Relaxed)
    }

    /// Returns the free bytes of this node's disk beyond the reserve, if it keeps one.
    pub fn own_headroom(&self) -> Option<u64> {
        self.headroom.of(self.config.node_id)
    }

    /// Runs blocking work.
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NodeError> {
        self.blocking.run(work).await.map_err(|_| NodeError::Panicked)
    }

    /// Starts blocking work without waiting for it.
    pub fn detached(&self, work: impl FnOnce() + Send + 'static) {
        self.blocking.spawn_detached(work);
    }

    /// Runs long CPU-bound work that is not urgent at low priority.
    pub(crate) async fn low_priority<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NodeError> {
        let done = self.blocking.run_low_priority(work).await;
        done.map_err(|_| NodeError::Panicked)
    }

    /// Spawns a task whose failure shuts the node down.
    pub fn spawn(&self, task: impl Future<Output = Result<(), NodeError>> + Send + 'static) {
        // With a box, Tokio's code for a task is compiled once, and not for each kind of task.
        self.spawn_boxed(Box::pin(read_rows::as_job(task)));
    }

    fn spawn_boxed(&self, task: BoxFuture<'static, Result<(), NodeError>>) {
        let failed = self.failures.0.clone();
        tokio::spawn(async move {
            if let Err(error) = task.await {
                // Only the first failure is retained.
                let _first_or_not = failed.try_send(error);
            }
        });
    }

    /// Shuts the node down with this error.
    pub fn fail(&self, error: NodeError) {
        // Only the first failure is retained.
        let _first_or_not = self.failures.0.try_send(error);
    }

    /// Waits for the first failure of a task.
    pub async fn failed(&self) -> NodeError {
        let mut failures = self.failures.1.lock().await;
        match failures.recv().await {
            Some(error) => error,
            None => std::future::pending().await,
        }
    }
}
