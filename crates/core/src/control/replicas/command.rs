//! Commands that change the replica table.

use eunoe_types::limits::{DATA_GROUPS_MAX, EPOCH_ERASURES_MAX};
use eunoe_types::{ErasureId, GroupId, NodeId};

use super::recovery::RecoverySource;
use super::table::{NodeSet, ReplicaSettings, ReplicaTarget, RestoreSource};
use crate::control::row::NODES_MAX;
use crate::encoding::{List, fields, variants};

/// A node's report about one version of a group's nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaReport {
    /// The node that reports.
    pub node: NodeId,
    /// The group.
    pub group: GroupId,
    /// The version on which the node acted.
    pub version: u64,
}

fields! { ReplicaReport { node, group, version } }

/// A change of the replica table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaCommand {
    /// Creates the table, in which every group moves from all nodes to its target.
    Create {
        /// The operator's choices.
        settings: ReplicaSettings,
        /// The sets of nodes.
        sets: Vec<NodeSet>,
        /// The targets, in the order of the groups.
        targets: Vec<ReplicaTarget>,
    },
    /// Replaces the operator's choices.
    Configure(ReplicaSettings),
    /// Keeps a node free of replicas, or ends that.
    Drain(NodeId, bool),
    /// Replaces the sets of nodes.
    Arrange(Vec<NodeSet>),
    /// Gives a group another target.
    Place {
        /// The group.
        group: GroupId,
        /// The version that this replaces.
        version: u64,
        /// The target.
        target: ReplicaTarget,
    },
    /// A group's leader reports that its committed members are exactly the target, as voters.
    Moved(ReplicaReport),
    /// A node reports that it has deleted its copy.
    Deleted(ReplicaReport),
    /// Gives the upper half of a group's shards to a new group on the same nodes.
    Split {
        /// The group.
        group: GroupId,
        /// The version that this replaces.
        version: u64,
    },
    /// A replica reports that its group's phase has ended. The parent reports for both groups of a split.
    PhaseEnded(ReplicaReport),
    /// Creates the table of a restored realm.
    Restore {
        /// The first node. It has every group, unless there is a `source`.
        node: NodeId,
        /// The groups that had been split when the data was backed up, in that order.
        parents: Vec<GroupId>,
        /// The backup set from which the groups are loaded later.
        source: Option<RestoreSource>,
    },
    /// Starts a group again without its quorum.
    Recover {
        /// The group.
        group: GroupId,
        /// The version that this replaces.
        version: u64,
        /// What it starts from.
        source: RecoverySource,
    },
    /// A node reports that the backup from which it recovers a group may have ciphertext of these erasures.
    Unpurged(ReplicaReport, Vec<ErasureId>),
}

variants! {
    ReplicaCommand {
        1 => Create { settings, sets: List(NODES_MAX), targets: List(DATA_GROUPS_MAX as usize) },
        2 => Configure(settings),
        3 => Drain(node, is_drained),
        4 => Arrange(sets: List(NODES_MAX)),
        5 => Place { group, version, target },
        6 => Moved(report),
        7 => Deleted(report),
        8 => Split { group, version },
        9 => PhaseEnded(report),
        10 => Restore { node, parents: List(DATA_GROUPS_MAX as usize), source },
        11 => Recover { group, version, source },
        12 => Unpurged(report, erasures: List(EPOCH_ERASURES_MAX)),
    }
}
