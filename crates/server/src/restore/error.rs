//! Why a realm is not restored.

use std::path::PathBuf;

use eunoe_backup::BackupError;
use eunoe_core::control::Rejection;
use eunoe_node::config::ConfigError;
use eunoe_node::error::NodeError;
use eunoe_types::{Fault, NodeId};

/// Why a realm is not restored, or not entirely. It can always be repeated.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The configuration names other nodes.
    #[error(
        "the configuration must be that of a cluster of one: `join = false`, and this node the only member; \
         others join when it runs"
    )]
    NotAlone,
    /// There is nowhere to restore from.
    #[error("the configuration has no backup destination ([backup])")]
    NoDestination,
    /// The node's directory is in use.
    #[error(
        "{0} is not empty, and no restore was begun there: a realm is restored into an empty data directory"
    )]
    NotEmpty(PathBuf),
    /// Another process does it.
    #[error("another process restores a realm into {0}")]
    UnderWay(PathBuf),
    /// What was begun is finished before anything else.
    #[error("this directory is restored from data set {0} and key trees {1}: name those, or none")]
    OtherSets(String, String),
    /// There is no complete set.
    #[error("the backup destination has no complete set of {0} of this realm")]
    NoSet(&'static str),
    /// There is no such complete set.
    #[error("the backup destination has no complete {0} set {1}")]
    NoSuchSet(&'static str, String),
    /// Another realm's.
    #[error("the backup destination holds another realm than the configuration names")]
    OtherRealm,
    /// The groups are fixed when a realm begins.
    #[error("the realm has {0} data groups: set `data_groups` to that")]
    OtherGroups(u32),
    /// What it is sealed under would be missing.
    #[error(
        "data set {0} is newer than the key trees that former nodes open, which lack keys that it needs; name an older one \
         with --data"
    )]
    DataNewerThanKeys(String),
    /// A realm has one life at a time.
    #[error(
        "node {0} of the former cluster runs: a realm has one life at a time. Stop it, or go on with the cluster that it is of"
    )]
    StillRuns(NodeId),
    /// The root of these key trees is destroyed, and with it what was erased since.
    #[error(
        "the newest key trees in the destination are of epoch {exported}, and the newest shares of the former nodes of epoch \
         {current}: the root of older key trees is destroyed, and they open nothing"
    )]
    OldKeys {
        /// The epoch of the key trees.
        exported: u64,
        /// The newest epoch of a share.
        current: u64,
    },
    /// Fewer have nothing.
    #[error(
        "it takes the shares of {needed} former nodes to have the root; {} offer theirs{}. \
         Run `eunoed hand-over` on more of them; without enough vaults nobody can ever read the data again",
        list(present),
        named(silent)
    )]
    TooFewShares {
        /// How many it takes.
        needed: usize,
        /// Former nodes that offer theirs.
        present: Vec<NodeId>,
        /// Holders that did not answer.
        silent: Vec<NodeId>,
    },
    /// Most of the voters may run.
    #[error(
        "{} of the former cluster do not give their shares, and are most of its voters: if they run where this machine does not reach them, \
         the realm has two lives, and whoever is erased in one lives on in the other. If they never will run again, say so with \
         --lost for each of them",
        list(.0)
    )]
    MayGoOn(Vec<NodeId>),
    /// The control group's machine refused a step.
    #[error("the restored state refuses a step: {0:?}")]
    Refused(Rejection),
    /// Files that are whole say nothing that makes sense.
    #[error("the backup set is refused: {0}")]
    Damaged(&'static str),
    /// The destination, or what is there.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// A file that the configuration names.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// This machine.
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

fn named(silent: &[NodeId]) -> String {
    if silent.is_empty() {
        String::new()
    } else {
        format!(", and {} do not answer", list(silent))
    }
}
