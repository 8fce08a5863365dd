//! Why a node does not start, or stops.

use std::path::PathBuf;

use eunoe_custody::KeyringError;
use eunoe_raft::{MembershipError, StartError};
use eunoe_types::{Fault, NodeId};
use eunoe_vault::VaultError;

use crate::residency::policy::Misplaced;

/// Why a node does not start, or stops.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// A witness of the configuration cannot be asked.
    #[error("a witness of the transparency log cannot be asked")]
    Witness(#[source] eunoe_witness::ClientError),
    /// The data directory belongs to something else.
    #[error("the data directory {0} belongs to another node, realm or number of groups")]
    ForeignData(PathBuf),
    /// Two configurations that must be of one realm are not.
    #[error("the first node of the new life is configured for another realm")]
    OtherRealm,
    /// The disk of a known member is blank.
    #[error(
        "node {0} is a member of a realm that has begun, but its data directory is empty. Is its volume mounted? Only if its disk is \
         lost for good: that cannot be replaced under the same id, so remove the node and add a new one"
    )]
    BlankMember(NodeId),
    /// A node that ran here has no log any more.
    #[error(
        "{0} is empty or gone, and this node ran before: it would have forgotten what it acknowledged. Is its volume mounted? If the log is \
         lost, touch nothing else in the data directory, for its vault still counts, and replace the node; if most nodes lost theirs, start none \
         of them, and restore a backup with `eunoed restore`"
    )]
    LostLog(PathBuf),
    /// The cluster removed this node.
    #[error(
        "node {0} was removed from its cluster for good: nobody answers it, and it may never come back under this id; \
         clear its data directory, or keep it as evidence, and add the machine as a new node"
    )]
    Removed(NodeId),
    /// The first members were refused.
    #[error("a group could not begin: {0}")]
    Founding(#[source] MembershipError),
    /// A member stands where the placement policy does not allow it.
    #[error("the realm cannot begin: the placement policy does not allow the site of a member")]
    FoundingOutside,
    /// The cluster's placement policy does not allow this node's site, or one that it sends something to.
    #[error("the cluster does not allow this node: {0}")]
    Misplaced(Misplaced),
    /// The cluster took this node in as something else than its configuration says.
    #[error(
        "the cluster added this node with `recovery = {0}`, and its configuration says otherwise: correct that, or remove the \
         node and add a new one, because what a node is never changes"
    )]
    OtherRole(bool),
    /// The other nodes run later releases.
    #[error(
        "the cluster is at version {0}, which this release does not know: run the release of the other nodes; a version is never \
         taken back"
    )]
    OldRelease(u32),
    /// The depth of the key trees is wrong.
    #[error("the depth of the key trees is out of its range")]
    Levels,
    /// No randomness.
    #[error("the source of randomness failed")]
    Entropy,
    /// Keys were still in use when the lease was over.
    #[error("work under way holds on to keys although the key lease is over")]
    KeysInUse,
    /// A task that must not end did.
    #[error("a task panicked")]
    Panicked,
    /// The groups are not running yet.
    #[error("the groups are not running yet")]
    NotRunning,
    /// A listener could not be opened.
    #[error("cannot listen on {address}")]
    Listen {
        /// Where.
        address: std::net::SocketAddr,
        /// The system's answer.
        #[source]
        source: std::io::Error,
    },
    /// The server could not set up TLS, the token issuer or telemetry.
    #[error(transparent)]
    Setup(Box<dyn std::error::Error + Send + Sync>),
    /// A group does not start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The data directory has a vault that the configuration does not say.
    #[error(
        "{0} is of another kind of vault than vault.kind: what it holds would never be destroyed; \
         remove the node and add a new one to change the kind"
    )]
    OtherVault(PathBuf),
    /// The vault is unusable.
    #[error(transparent)]
    Vault(#[from] VaultError),
    /// Keys are unusable.
    #[error(transparent)]
    Keyring(#[from] KeyringError),
    /// Memory for keys.
    #[error(transparent)]
    Arena(#[from] eunoe_crypto::ArenaError),
    /// The backup destination of the configuration cannot be opened.
    #[error(transparent)]
    Backup(#[from] eunoe_backup::BackupError),
    /// A file that the configuration names cannot be used.
    #[error(transparent)]
    Config(#[from] crate::config::ConfigError),
    /// The node gave its share of the root to whoever restored its realm.
    #[error(
        "this node gave its share of the root to a new life of its realm, and never runs again ({0}): \
         remove its data directory, and add a new node to the cluster that was restored"
    )]
    HandedOver(PathBuf),
    /// A realm is being restored into the data directory.
    #[error(
        "a realm is being restored into {0}, and that is not complete: run `eunoed restore` again, as before, until it says \
         that it is; do not empty the directory, it may have the only copy of the root key"
    )]
    RestoreUnfinished(PathBuf),
    /// A service ended.
    #[error("a service ended: {0}")]
    Serve(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The node is unfit.
    #[error(transparent)]
    Fault(#[from] Fault),
    /// The node found itself unfit while it ran.
    #[error("the node is unfit: {0}")]
    Unfit(String),
}
