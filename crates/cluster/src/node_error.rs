//! Errors that prevent a node from starting or make it shut down.

use std::path::PathBuf;

use eunoe_keyring::KeyringError;
use eunoe_raft::{MembershipError, StartError};
use eunoe_types::{Fault, NodeId};
use eunoe_vault::VaultError;

use crate::config::placement::PlacementViolation;
use crate::groups::{QueryError, RemoteError};

/// Why a node fails to start or shuts down.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The client for a configured witness cannot be created.
    #[error("a witness of the transparency log cannot be contacted")]
    Witness(#[source] eunoe_witness::ClientError),
    /// The data directory belongs to another node, realm or number of groups.
    #[error("the data directory {0} belongs to another node, realm or number of groups")]
    ForeignData(PathBuf),
    /// Two configurations that must be for the same realm are not.
    #[error("the first node of the new incarnation is configured for another realm")]
    OtherRealm,
    /// The disk of a known member is blank.
    #[error(
        "node {0} is a member of a bootstrapped realm, but its data directory is empty. Is its volume \
         mounted? Only if its disk is permanently lost: a disk cannot be replaced under the same id, so \
         remove the node and add a new one"
    )]
    BlankMember(NodeId),
    /// A node that has run here has lost its Raft log.
    #[error(
        "{0} is empty or missing, but this node has run before and would forget what it acknowledged. Is \
         its volume mounted? If the log is lost, leave the rest of the data directory untouched, because \
         its vault still counts, and replace the node; if most nodes lost their logs, start none of them, \
         and restore a backup with `eunoed restore`"
    )]
    LostLog(PathBuf),
    /// The cluster removed this node.
    #[error(
        "node {0} was permanently removed from its cluster: peers reject it, and it can never rejoin under \
         this id; clear its data directory, or keep it as evidence, and add the machine as a new node"
    )]
    Removed(NodeId),
    /// This node's disk lost acknowledged entries.
    #[error(
        "node {0} is quarantined and can never rejoin under this id: its disk has lost entries that it had \
         acknowledged, as after a return to a snapshot; keep its data directory until the cluster is healthy, \
         add a new node, and run `eunoe cluster remove {0} --lost`"
    )]
    Quarantined(NodeId),
    /// A group's initial membership was rejected.
    #[error("failed to bootstrap a group: {0}")]
    Bootstrap(#[source] MembershipError),
    /// A member is located at a site that the placement policy does not allow.
    #[error("cannot bootstrap the realm: the placement policy does not allow the site of a member")]
    BootstrapPlacement,
    /// The cluster's placement policy does not allow this node's site, or a site that it sends data to.
    #[error("the cluster does not allow this node: {0}")]
    PlacementViolation(PlacementViolation),
    /// The cluster admitted this node in a different role than its configuration specifies.
    #[error(
        "the cluster added this node with `recovery = {0}`, but its configuration differs: correct it, or \
         remove the node and add a new one, because a node's role never changes"
    )]
    OtherRole(bool),
    /// The other nodes run later releases.
    #[error(
        "the cluster is at version {0}, which this release does not support: run the same release as the \
         other nodes; the cluster version is never lowered"
    )]
    OldRelease(u32),
    /// Raising the version of old data would stop a node that still serves it.
    #[error(
        "node {0} runs a release before 0.4.0: upgrade every node to 0.4.0 first, or stop all nodes and \
         start them with this release"
    )]
    OldPeer(NodeId),
    /// The depth of the key trees is invalid.
    #[error("the depth of the key trees is out of range")]
    Levels,
    /// The entropy source failed.
    #[error("the source of randomness failed")]
    Entropy,
    /// Keys were still in use when the lease expired.
    #[error("work in progress still holds keys although the key lease has expired")]
    KeysInUse,
    /// A task that must keep running has ended.
    #[error("a task panicked")]
    Panicked,
    /// The groups are not running yet.
    #[error("the groups are not running yet")]
    NotRunning,
    /// A listener could not be opened.
    #[error("cannot listen on {address}")]
    Listen {
        /// The address.
        address: std::net::SocketAddr,
        /// The operating system's error.
        #[source]
        source: std::io::Error,
    },
    /// The server could not set up TLS, the token issuer or telemetry.
    #[error(transparent)]
    Setup(Box<dyn std::error::Error + Send + Sync>),
    /// A group failed to start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The data directory has a different kind of vault than the configuration specifies.
    #[error(
        "{0} belongs to another kind of vault than vault.kind, so its contents would never be destroyed; \
         to change the kind, remove the node and add a new one"
    )]
    OtherVault(PathBuf),
    /// The vault is unusable.
    #[error(transparent)]
    Vault(#[from] VaultError),
    /// Keys are unusable.
    #[error(transparent)]
    Keyring(#[from] KeyringError),
    /// Memory for keys could not be allocated.
    #[error(transparent)]
    Arena(#[from] eunoe_crypto::ArenaError),
    /// The configured backup destination cannot be opened.
    #[error(transparent)]
    Backup(#[from] eunoe_backup::BackupError),
    /// A file named in the configuration is unusable.
    #[error(transparent)]
    Config(#[from] crate::config::ConfigError),
    /// The node handed its root share over to a restored cluster.
    #[error(
        "this node handed its root share over to a new incarnation of its realm and can never run again \
         ({0}): remove its data directory, and add a new node to the restored cluster"
    )]
    HandedOver(PathBuf),
    /// A realm is being restored into the data directory.
    #[error(
        "a restore into {0} is incomplete: run `eunoed restore` again with the same arguments until it \
         reports completion; do not empty the directory, as it may hold the only copy of the root key"
    )]
    RestoreUnfinished(PathBuf),
    /// The node must start from a restore, and there was none.
    #[error(
        "the configuration has `restored = true`, but nothing is restored into {0}: run `eunoed restore` first"
    )]
    NotRestored(PathBuf),
    /// A service ended.
    #[error("a service ended: {0}")]
    Serve(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// A call to a data group's replicas failed. A task that gets it tries again.
    #[error(transparent)]
    Remote(RemoteError),
    /// An operation faulted.
    #[error(transparent)]
    Fault(#[from] Fault),
    /// The running node detected a fault.
    #[error("the node has faulted: {0}")]
    Faulted(String),
}

impl From<QueryError> for NodeError {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Fault(fault) => Self::Fault(fault),
            QueryError::Remote(error) => Self::Remote(error),
        }
    }
}
