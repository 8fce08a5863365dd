//! Restore errors.

use std::path::PathBuf;

use eunoe_backup::BackupError;
use eunoe_cluster::config::ConfigError;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::Rejection;
use eunoe_types::{Fault, NodeId};

/// Why a restore failed or is incomplete. It is always safe to repeat.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The configuration lists other nodes.
    #[error(
        "the configuration must describe a single-node cluster: `join = false`, with this node as the only \
         member; others join once it is running"
    )]
    NotSingleNode,
    /// There is no backup destination to restore from.
    #[error("the configuration has no backup destination ([backup])")]
    NoDestination,
    /// The node's directory is in use.
    #[error("{0} is not empty, and no restore was started there: a restore requires an empty data directory")]
    NotEmpty(PathBuf),
    /// The directory was restored earlier, and its node has run since.
    #[error(
        "nothing was restored: {0} belongs to node {1}, which an earlier restore created and which has run since. Keep \
         it, and give the files of a new node with --staged or --config"
    )]
    HasRun(PathBuf, NodeId),
    /// Another process is restoring into the directory.
    #[error("another process is restoring a realm into {0}")]
    InProgress(PathBuf),
    /// A restore from other backup sets has started and must be finished first.
    #[error("this directory is restored from data backup set {0} and key trees {1}: specify those, or none")]
    OtherSets(String, String),
    /// There is no complete backup set.
    #[error("the backup destination has no complete backup set of {0} for this realm")]
    NoSet(&'static str),
    /// The specified backup set does not exist or is incomplete.
    #[error("the backup destination has no complete {0} backup set {1}")]
    NoSuchSet(&'static str, String),
    /// All data is later than the requested time.
    #[error("no data was saved by that time; the earliest time that can be restored is {0}")]
    NoDataAt(prost_types::Timestamp),
    /// Some of the data for the requested time is much older.
    #[error(
        "the data for that time is complete only up to {1}; nothing was changed. To accept that, use `--data {0}`"
    )]
    OlderData(String, prost_types::Timestamp),
    /// The backup set that would be restored has a manifest that cannot be read.
    #[error(
        "the manifest of the {kind} backup set {name} is damaged. Copy it again{}",
        older.as_ref().map_or_else(String::new, |older| format!(
            ", or accept the loss of what is newer than the previous set with --{kind} {older}"
        ))
    )]
    DamagedManifest {
        /// The kind of the backup set, which is also the name of its option.
        kind: &'static str,
        /// Its name.
        name: String,
        /// The next older complete backup set.
        older: Option<String>,
    },
    /// The backup belongs to another realm.
    #[error("the backup destination holds a different realm than the configuration specifies")]
    OtherRealm,
    /// The number of groups is fixed at bootstrap.
    #[error("the realm has {0} data groups: set `data_groups` to that")]
    OtherGroups(u32),
    /// The key trees would lack keys that encrypt the data.
    #[error(
        "data backup set {0} is newer than the key trees that the old-cluster nodes can decrypt, which \
         lack keys that it needs; specify an older one with --data"
    )]
    DataNewerThanKeys(String),
    /// A vault lacks a share that it had stored, and has an earlier one.
    #[error(
        "the vault of node {0} was rolled back, so a restore from it can undo DESTROYED erasures. Use the nodes' newest \
         disks and key server, or accept that with --keys {1} and repeat all erasures since those key trees"
    )]
    RolledBack(NodeId, String),
    /// A realm has one incarnation at a time.
    #[error(
        "node {0} of the old cluster is running, and a realm has one incarnation at a time. Stop it, or \
         keep using its cluster"
    )]
    StillRunning(NodeId),
    /// The root of these key trees is destroyed, and with it the keys erased since.
    #[error(
        "the newest key trees in the destination are from epoch {exported}, but the old-cluster nodes' \
         newest shares are from epoch {current}: the root of older key trees is destroyed, so they cannot \
         be decrypted"
    )]
    OldKeys {
        /// The epoch of the key trees.
        exported: u64,
        /// The newest epoch of a share.
        current: u64,
    },
    /// Too few shares are available to reconstruct the root.
    #[error(
        "reconstructing the root requires the shares of {needed} old-cluster nodes; {} offer theirs{}. Run \
         `eunoed release-share` on more of them; without enough vaults the data is permanently unreadable, unless \
         the cluster had `backup.vault_copies`, which `--use-vault-copies` restores from",
        list(present),
        named(unreachable)
    )]
    TooFewShares {
        /// The number of shares required.
        needed: usize,
        /// Old-cluster nodes that offer their shares.
        present: Vec<NodeId>,
        /// Holders that did not respond.
        unreachable: Vec<NodeId>,
    },
    /// Too few shares are available, including those in the backup.
    #[error(
        "reconstructing the root requires the shares of {needed} old-cluster nodes; available: {}. The copy of a \
         vault counts only if its node had `backup.vault_copies` and is named with --lost, and if `[vault]` or \
         --old-vault may use its keys. An earlier restore has deleted those, if it completed",
        list(present)
    )]
    TooFewCopies {
        /// The number of shares required.
        needed: usize,
        /// Old-cluster nodes whose shares were found.
        present: Vec<NodeId>,
    },
    /// The key server or token of an old node has failed.
    #[error("cannot use the keys of old-cluster node {0}: {1}")]
    OldVault(NodeId, eunoe_vault::VaultError),
    /// The placement policy does not allow the key server of an old node.
    #[error("the key server of old-cluster node {0}: {1}")]
    OldVaultSite(NodeId, String),
    /// Two restores would create two incarnations.
    #[error(
        "another restore, by node {0}, has claimed the old vaults. Continue that one or, if its node will never run, \
         restore under another id with `--lost {0}`"
    )]
    OtherRestore(u64),
    /// A majority of the old voters may still be running.
    #[error(
        "{} of the old cluster do not hand over their shares and are a majority of its voters: if they are \
         running out of this machine's reach, the realm has two incarnations, and a person erased in one \
         remains readable in the other. If they will never run again, pass --lost for each of them",
        list(.0)
    )]
    OldMajorityMayRun(Vec<NodeId>),
    /// The control group's state machine rejected a step.
    #[error("the restored state rejected a step: {0:?}")]
    Refused(Rejection),
    /// The files are intact, but their contents are inconsistent.
    #[error("the backup set is invalid: {0}")]
    Damaged(&'static str),
    /// The destination or its contents are unusable.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// A file named in the configuration is unusable.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A failure on this machine.
    #[error(transparent)]
    Node(#[from] NodeError),
}

impl From<Fault> for RestoreError {
    fn from(fault: Fault) -> Self {
        Self::Node(fault.into())
    }
}

fn list(nodes: &[NodeId]) -> String {
    if nodes.is_empty() {
        return "none".to_owned();
    }
    let ids: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    format!("nodes {}", ids.join(", "))
}

fn named(unreachable: &[NodeId]) -> String {
    if unreachable.is_empty() {
        String::new()
    } else {
        format!(", and {} do not respond", list(unreachable))
    }
}
