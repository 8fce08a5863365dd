//! Commands that change the replica table.

use eunoe_types::limits::{DATA_GROUPS_MAX, EPOCH_ERASURES_MAX};
use eunoe_types::{DecodeError, Decoder, Encoder, ErasureId, GroupId, NodeId};

use super::recovery::RecoverySource;
use super::table::{NodeSet, ReplicaSettings, ReplicaTarget, RestoreSource, decode_sets, encode_sets};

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

impl ReplicaReport {
    fn encode(self, e: &mut Encoder) {
        e.varint(self.node.0)
            .varint(self.group.0.into())
            .varint(self.version);
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            node: NodeId(d.varint()?),
            group: GroupId(d.varint_u32()?),
            version: d.varint()?,
        })
    }
}

impl ReplicaCommand {
    pub(crate) fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Create {
                settings,
                sets,
                targets,
            } => {
                settings.encode(e.u8(1));
                encode_sets(e, sets);
                e.varint(targets.len() as u64);
                targets.iter().for_each(|target| target.encode(e));
            }
            Self::Configure(settings) => settings.encode(e.u8(2)),
            Self::Drain(node, is_drained) => drop(e.u8(3).varint(node.0).u8((*is_drained).into())),
            Self::Arrange(sets) => encode_sets(e.u8(4), sets),
            Self::Place {
                group,
                version,
                target,
            } => target.encode(e.u8(5).varint(group.0.into()).varint(*version)),
            Self::Moved(report) => report.encode(e.u8(6)),
            Self::Deleted(report) => report.encode(e.u8(7)),
            Self::Split { group, version } => drop(e.u8(8).varint(group.0.into()).varint(*version)),
            Self::PhaseEnded(report) => report.encode(e.u8(9)),
            Self::Restore {
                node,
                parents,
                source,
            } => {
                e.u8(10).varint(node.0).varint(parents.len() as u64);
                for parent in parents {
                    e.varint(parent.0.into());
                }
                RestoreSource::encode(source.as_ref(), e);
            }
            Self::Recover {
                group,
                version,
                source,
            } => source.encode(e.u8(11).varint(group.0.into()).varint(*version)),
            Self::Unpurged(report, erasures) => {
                report.encode(e.u8(12));
                e.varint(erasures.len() as u64);
                for id in erasures {
                    e.fixed(id.as_bytes());
                }
            }
        }
    }

    pub(crate) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(match d.u8()? {
            1 => Self::Create {
                settings: ReplicaSettings::decode(d)?,
                sets: decode_sets(d)?,
                targets: d.list(DATA_GROUPS_MAX as usize, ReplicaTarget::decode)?,
            },
            2 => Self::Configure(ReplicaSettings::decode(d)?),
            3 => Self::Drain(NodeId(d.varint()?), d.flag()?),
            4 => Self::Arrange(decode_sets(d)?),
            5 => Self::Place {
                group: GroupId(d.varint_u32()?),
                version: d.varint()?,
                target: ReplicaTarget::decode(d)?,
            },
            6 => Self::Moved(ReplicaReport::decode(d)?),
            7 => Self::Deleted(ReplicaReport::decode(d)?),
            8 => Self::Split {
                group: GroupId(d.varint_u32()?),
                version: d.varint()?,
            },
            9 => Self::PhaseEnded(ReplicaReport::decode(d)?),
            10 => Self::Restore {
                node: NodeId(d.varint()?),
                parents: d.list(DATA_GROUPS_MAX as usize, |d| d.varint_u32().map(GroupId))?,
                source: RestoreSource::decode(d)?,
            },
            11 => Self::Recover {
                group: GroupId(d.varint_u32()?),
                version: d.varint()?,
                source: RecoverySource::decode(d)?,
            },
            12 => Self::Unpurged(
                ReplicaReport::decode(d)?,
                d.list(EPOCH_ERASURES_MAX, |d| d.array().map(ErasureId))?,
            ),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}
