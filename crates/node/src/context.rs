//! What the parts of a node have in common.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use eunoe_core::control::{self, Process};
use eunoe_crypto::{Entropy, KeyArena, Locking};
use eunoe_custody::{Keyring, KeyringLimits};
use eunoe_raft::{Blocking, GroupHandle};
use eunoe_types::{BootId, GroupId};
use eunoe_vault::ErasableVault;
use tokio::sync::{Mutex, mpsc};

use crate::chat::Hub;
use crate::config::Config;
use crate::custody::attester::{Signer, SigningParts};
use crate::custody::granted_leases::Granted;
use crate::env::{BootClock, SystemEntropy};
use crate::error::NodeError;
use crate::groups::Groups;
use crate::health::{Faults, Health};
use crate::identity::candidate::Authorities;
use crate::identity::directory::PeerDirectory;
use crate::observer::Custodian;
use crate::peer::calls::Peers;
use crate::readiness::Quorums;
use crate::residency::transfers::Readers;

/// Keys that may be in memory: caches, pages of the key trees, and what is in use.
const KEYS_MAX: usize = 1 << 20;
/// Depth of the key trees: 32^2 leaf pages of each for development, 32^3 otherwise (erasure.md §4.2).
const LEVELS_DEVELOPMENT: u8 = 2;
const LEVELS: u8 = 3;

/// What the parts of a node have in common.
pub struct Shared {
    /// The node's configuration.
    pub config: Config,
    pub(crate) boot: BootId,
    /// The members that this node accepts as peers.
    pub directory: PeerDirectory,
    pub(crate) authorities: Authorities,
    /// The transfer policy and read counts by country.
    pub readers: Readers,
    /// Calls to other nodes.
    pub peers: Peers,
    pub(crate) vault: Arc<dyn ErasableVault>,
    blocking: Blocking,
    /// The keys that this process holds.
    pub keyring: Arc<Keyring>,
    pub(crate) hub: Arc<Hub>,
    pub(crate) custodian: Arc<Custodian>,
    /// Whether the node serves.
    pub health: Health,
    /// Where calls report a fault that stops the node.
    pub faults: Faults,
    /// Which groups have a quorum.
    pub quorums: Quorums,
    groups: RwLock<Option<Arc<Groups>>>,
    draining: AtomicBool,
    keeps_share: RwLock<Option<bool>>,
    vault_is_silent: AtomicBool,
    pub(crate) granted: Granted,
    pub(crate) signer: Signer,
    /// For how long something should have been expired, in milliseconds.
    overdue: AtomicU64,
    /// Changes whenever a snapshot of another node comes in the place of a group's state.
    installed: AtomicU64,
    /// Nodes that answer sooner than they can.
    too_near: AtomicU64,
    log_is_damaged: AtomicBool,
    failures: (mpsc::Sender<NodeError>, Mutex<mpsc::Receiver<NodeError>>),
}

impl Shared {
    pub(crate) fn new(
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
        let arena = KeyArena::new(locking, KEYS_MAX)?;
        let cached = KeyringLimits::for_conversations(config.limits.cached_conversations);
        let mut boot = BootId::default();
        SystemEntropy.fill(&mut boot.0).map_err(|_| NodeError::Entropy)?;
        let signer = Signer::new(&config, &*vault, signing)?;
        let (failed, failures) = mpsc::channel(1);
        let shared = Arc::new(Self {
            boot,
            directory,
            authorities,
            readers: Readers::default(),
            peers,
            vault,
            blocking,
            keyring: Arc::new(Keyring::new(arena, cached, Arc::new(BootClock))),
            hub: Arc::new(Hub::default()),
            custodian: Arc::new(Custodian::default()),
            health: Health::default(),
            faults: Faults::default(),
            quorums: Quorums::default(),
            groups: RwLock::new(None),
            draining: AtomicBool::new(false),
            keeps_share: RwLock::new(None),
            vault_is_silent: AtomicBool::new(false),
            granted: Granted::default(),
            signer,
            overdue: AtomicU64::new(0),
            installed: AtomicU64::new(0),
            too_near: AtomicU64::new(0),
            log_is_damaged: AtomicBool::new(false),
            failures: (failed, Mutex::new(failures)),
            config,
        });
        shared.custodian.serve(&shared);
        Ok(shared)
    }

    /// This run of the node's process, as the log names it for roots.
    pub(crate) fn process(&self) -> Process {
        Process {
            node: self.config.node_id,
            boot: self.boot,
            lease_ms: self.config.erasure.lease_ms(),
        }
    }

    /// Depth of the key trees of a realm that begins here.
    pub(crate) fn key_levels(&self) -> u8 {
        if self.config.development {
            LEVELS_DEVELOPMENT
        } else {
            LEVELS
        }
    }

    /// The groups, once they run.
    pub fn groups(&self) -> Result<Arc<Groups>, NodeError> {
        let groups = self.groups.read().unwrap_or_else(PoisonError::into_inner);
        groups.clone().ok_or(NodeError::NotRunning)
    }

    /// One group, if it runs.
    pub fn group(&self, id: GroupId) -> Option<GroupHandle> {
        self.groups().ok()?.get(id).cloned()
    }

    pub(crate) fn set_groups(&self, groups: Arc<Groups>) {
        *self.groups.write().unwrap_or_else(PoisonError::into_inner) = Some(groups);
    }

    /// Lets go of the groups: they are about to stop.
    pub(crate) fn groups_gone(&self) {
        *self.groups.write().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Whether this node knows that the realm has begun.
    pub(crate) fn has_genesis(&self) -> bool {
        let genesis = self
            .group(GroupId::CONTROL)
            .map(|control| control.with_view(control::genesis));
        matches!(genesis, Some(Ok(Ok(Some(_)))))
    }

    /// Whether the control group suspended this node, as far as it is known here.
    pub(crate) fn is_suspended(&self) -> bool {
        let control = self.group(GroupId::CONTROL);
        let found =
            control.map(|control| control.with_view(|view| control::suspension(view, self.config.node_id)));
        matches!(found, Some(Ok(Ok(Some(_)))))
    }

    pub(crate) fn set_draining(&self) {
        self.draining.store(true, Ordering::Relaxed);
    }

    /// Whether the node is giving up its leaderships.
    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    pub(crate) fn set_keeps_share(&self, keeps: bool) {
        *self.keeps_share.write().unwrap_or_else(PoisonError::into_inner) = Some(keeps);
    }

    /// Whether the vault has a share of the current root, as it was when it was looked at last; unknown until it was.
    pub fn keeps_share(&self) -> Option<bool> {
        *self.keeps_share.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_vault_is_silent(&self, is_silent: bool) {
        self.vault_is_silent.store(is_silent, Ordering::Relaxed);
    }

    /// Whether the vault did not answer when it was looked at last, or is gone.
    pub fn vault_is_silent(&self) -> bool {
        self.vault_is_silent.load(Ordering::Relaxed)
    }

    pub(crate) fn set_overdue(&self, overdue_ms: u64) {
        self.overdue.store(overdue_ms, Ordering::Relaxed);
    }

    /// For how long something should have been expired that is not, in milliseconds, as it was when this node looked last.
    pub fn overdue_ms(&self) -> u64 {
        self.overdue.load(Ordering::Relaxed)
    }

    pub(crate) fn note_installed(&self) {
        self.installed.fetch_add(1, Ordering::Relaxed);
    }

    /// How often other nodes' files came in the place of this one's.
    pub(crate) fn installed(&self) -> u64 {
        self.installed.load(Ordering::Relaxed)
    }

    pub(crate) fn set_too_near(&self, nodes: u64) {
        self.too_near.store(nodes, Ordering::Relaxed);
    }

    /// How many nodes answered sooner than light goes between the two sites, when this node measured last.
    pub fn too_near(&self) -> u64 {
        self.too_near.load(Ordering::Relaxed)
    }

    pub(crate) fn set_log_is_damaged(&self, is_damaged: bool) {
        self.log_is_damaged.store(is_damaged, Ordering::Relaxed);
    }

    /// Whether what this node keeps of the transparency log is damaged, as far as it has looked at that since it started.
    pub(crate) fn log_is_damaged(&self) -> bool {
        self.log_is_damaged.load(Ordering::Relaxed)
    }

    /// Runs what blocks.
    pub async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NodeError> {
        self.blocking.run(work).await.map_err(|_| NodeError::Panicked)
    }

    /// Runs what takes a core for long and has time.
    pub(crate) async fn behind<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NodeError> {
        let done = self.blocking.run_behind(work).await;
        done.map_err(|_| NodeError::Panicked)
    }

    /// Runs a task whose failure ends the node.
    pub fn spawn(&self, task: impl Future<Output = Result<(), NodeError>> + Send + 'static) {
        let failed = self.failures.0.clone();
        tokio::spawn(async move {
            if let Err(error) = task.await {
                // A second failure changes nothing.
                let _first_or_not = failed.try_send(error);
            }
        });
    }

    /// Ends the node with this.
    pub(crate) fn fail(&self, error: NodeError) {
        // A second failure changes nothing.
        let _first_or_not = self.failures.0.try_send(error);
    }

    /// Ends with the first failure of a task.
    pub(crate) async fn failed(&self) -> NodeError {
        let mut failures = self.failures.1.lock().await;
        match failures.recv().await {
            Some(error) => error,
            None => std::future::pending().await,
        }
    }
}
