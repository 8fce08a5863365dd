//! The table's one row. It records intent and routing. Each group's Raft membership decides its quorums.

use std::collections::BTreeSet;

use eunoe_types::limits::DATA_GROUPS_MAX;
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, GroupId, NodeId};

use super::recovery::{Recovery, RecoverySource};
use crate::control::row::NODES_MAX;
use crate::encoding::{Field, Form, List, fields};
use crate::state_view::decoded;
use crate::{FORMAT, ShardMap, StateView, known_format, table};

/// A set of nodes.
pub type NodeSet = BTreeSet<NodeId>;

/// The operator's choices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaSettings {
    /// The number of replicas of each data group.
    pub replicas: u8,
    /// Whether only repairs and operators move replicas.
    pub is_manual: bool,
    /// Whether a failure domain is a place instead of a facility.
    pub spreads_over_places: bool,
    /// How long a node may be unreachable or suspended before its replicas are rebuilt on others.
    pub replace_after_s: u32,
}

fields! { ReplicaSettings { replicas, is_manual, spreads_over_places, replace_after_s } }

/// Where a group should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaTarget {
    /// Its voters.
    pub nodes: NodeSet,
    /// The one of them that should lead.
    pub leader: NodeId,
}

fields! { ReplicaTarget { leader, nodes } }

/// What a group waits for, apart from a move.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GroupPhase {
    /// Nothing.
    #[default]
    Running,
    /// It is the parent or the child of a split, and the child's replicas are being copied from the parent's.
    Splitting,
    /// Its files still have the rows of the other half of a split.
    Trimming,
    /// It is being restored or recovered, and does not run. Its one replica, if it has one, loads it.
    Unloaded,
}

/// The backup set from which groups are still to be loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreSource {
    /// Its name.
    pub name: String,
    /// The SHA-256 of its manifest.
    pub manifest: [u8; 32],
    /// Whether an operator has set the replicas, which starts the loading.
    pub is_started: bool,
}

fields! { RestoreSource { name, manifest, is_started } }

/// The nodes of one data group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupReplicas {
    /// Counts its changes. A command names the version that it replaces.
    pub version: u64,
    /// The nodes that had the group when its last move ended.
    pub replicas: NodeSet,
    /// The nodes that have started a replica since then.
    pub joining: NodeSet,
    /// Those of both that the group must remove.
    pub leaving: NodeSet,
    /// The nodes that it has removed, and that still have a copy.
    pub deleting: NodeSet,
    /// The preferred leader.
    pub leader: NodeId,
    /// The group that it was split from.
    pub parent: Option<GroupId>,
    /// What it waits for.
    pub phase: GroupPhase,
    /// Its last recovery.
    pub recovery: Recovery,
}

impl Field<'_> for GroupReplicas {
    fn put(&self, e: &mut Encoder) {
        e.varint(self.version).varint(self.leader.0);
        for nodes in [&self.replicas, &self.joining, &self.leaving, &self.deleting] {
            nodes.put(e);
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            version: d.varint()?,
            leader: NodeId(d.varint()?),
            replicas: Field::take(d)?,
            joining: Field::take(d)?,
            leaving: Field::take(d)?,
            deleting: Field::take(d)?,
            ..Self::default()
        })
    }
}

/// Where all data groups are. Without it, every node but the recovery holders stores every group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaTable {
    /// Counts its changes.
    pub version: u64,
    /// The operator's choices.
    pub settings: ReplicaSettings,
    /// The nodes that an operator keeps free of replicas.
    pub drained: NodeSet,
    /// Disjoint sets of nodes. The balancer keeps each group within one.
    pub sets: Vec<NodeSet>,
    /// The groups in the order of their ids, from 1.
    pub groups: Vec<GroupReplicas>,
    /// Present while a restored group is [`GroupPhase::Unloaded`].
    pub source: Option<RestoreSource>,
}

/// Returns the replica table, if the cluster has one.
pub fn replica_table(view: &dyn StateView) -> Result<Option<ReplicaTable>, Fault> {
    decoded(view, &ReplicaTable::key(), ReplicaTable::decode)
}

impl GroupReplicas {
    /// The nodes that run a replica.
    pub fn holders(&self) -> NodeSet {
        &self.replicas | &self.joining
    }

    /// Whether a node runs a replica.
    pub fn is_holder(&self, node: NodeId) -> bool {
        self.replicas.contains(&node) || self.joining.contains(&node)
    }

    /// Whether a node has the group and keeps it.
    pub fn is_settled_on(&self, node: NodeId) -> bool {
        self.replicas.contains(&node) && !self.leaving.contains(&node)
    }

    /// Whether a node has, or may have, files of the group.
    pub fn has_files_on(&self, node: NodeId) -> bool {
        self.is_holder(node) || self.deleting.contains(&node)
    }

    /// The nodes that should be its voters.
    pub fn target(&self) -> NodeSet {
        &self.holders() - &self.leaving
    }

    /// Whether its leader has yet to report that its voters are the target.
    pub fn is_moving(&self) -> bool {
        !self.joining.is_empty() || !self.leaving.is_empty()
    }

    /// Whether a move, the deletion of the copies that it left, a split or its loading has yet to end.
    pub fn is_changing(&self) -> bool {
        self.is_moving() || !self.deleting.is_empty() || self.phase != GroupPhase::Running
    }

    /// Whether a recovery has yet to load it.
    pub fn is_recovering(&self) -> bool {
        self.phase == GroupPhase::Unloaded && self.recovery.number > 0
    }

    /// Whether a recovery may start. It replaces one that has not loaded the group.
    pub fn is_recoverable(&self) -> bool {
        matches!(self.phase, GroupPhase::Running | GroupPhase::Trimming) || self.is_recovering()
    }

    /// Starts a move, or redirects the one in progress. The leader of an unloaded group is the node that loads it.
    pub fn place(&mut self, target: &ReplicaTarget) {
        if self.phase == GroupPhase::Unloaded {
            self.deleting.extend(&self.holders() - &target.nodes);
            self.replicas = [target.leader].into();
            self.joining = NodeSet::new();
        }
        self.joining.extend(&target.nodes - &self.replicas);
        self.leaving = &self.holders() - &target.nodes;
        self.leader = target.leader;
    }

    /// Ends the move.
    pub fn finish_move(&mut self) {
        self.replicas = self.target();
        self.joining.clear();
        self.deleting.append(&mut self.leaving);
    }
}

impl GroupPhase {
    /// In the order of their stored tags.
    const ALL: [Self; 4] = [Self::Running, Self::Splitting, Self::Trimming, Self::Unloaded];
}

impl ReplicaTable {
    /// The nodes of a data group.
    pub fn group(&self, id: GroupId) -> Option<&GroupReplicas> {
        self.groups.get((id.0 as usize).checked_sub(1)?)
    }

    /// The nodes of a data group, for a change.
    pub fn group_mut(&mut self, id: GroupId) -> Option<&mut GroupReplicas> {
        self.groups.get_mut((id.0 as usize).checked_sub(1)?)
    }

    /// All groups with their ids.
    pub fn by_id(&self) -> impl Iterator<Item = (GroupId, &GroupReplicas)> {
        (1..).map(GroupId).zip(&self.groups)
    }

    /// The shards of the groups.
    pub fn shards(&self) -> ShardMap {
        self.checked_shards()
            .expect("the splits are checked when the table is changed or decoded")
    }

    fn checked_shards(&self) -> Option<ShardMap> {
        let initial = self.groups.iter().take_while(|group| group.parent.is_none());
        let (initial, children) = self.groups.split_at(initial.count());
        let parents = children
            .iter()
            .map(|group| group.parent.unwrap_or(GroupId::CONTROL));
        ShardMap::after(u32::try_from(initial.len()).ok()?, parents)
    }

    /// The group that is being copied from `parent`.
    pub fn child_of(&self, parent: GroupId) -> Option<GroupId> {
        let (child, last) = self.by_id().last()?;
        (last.phase == GroupPhase::Splitting && last.parent == Some(parent)).then_some(child)
    }

    /// Whether a group is in a phase.
    pub fn has_phase(&self, phase: GroupPhase) -> bool {
        self.groups.iter().any(|group| group.phase == phase)
    }

    /// Whether a group can split now. One splits at a time.
    pub fn may_split(&self, id: GroupId) -> bool {
        let is_ready = |group: &GroupReplicas| group.phase == GroupPhase::Running && !group.is_moving();
        self.group(id).is_some_and(is_ready)
            && !self.has_phase(GroupPhase::Splitting)
            && self.source.is_none()
            && self.shards().split(id).is_some()
    }

    /// Adds the child of a split, on the parent's nodes. `None` if the group cannot split.
    pub fn split(&mut self, id: GroupId) -> Option<()> {
        self.may_split(id).then_some(())?;
        let parent = self.group_mut(id)?;
        parent.phase = GroupPhase::Splitting;
        let child = GroupReplicas {
            version: 0,
            deleting: NodeSet::new(),
            parent: Some(id),
            ..parent.clone()
        };
        self.groups.push(child);
        Some(())
    }

    /// Whether a node has a copy that it must delete.
    pub fn is_deleting(&self, node: NodeId) -> bool {
        self.groups.iter().any(|group| group.deleting.contains(&node))
    }

    pub(crate) fn key() -> Vec<u8> {
        vec![table::REPLICAS]
    }

    /// The number of the last recovery of any group, or 0.
    pub fn last_recovery(&self) -> u32 {
        self.groups
            .iter()
            .map(|it| it.recovery.number)
            .max()
            .unwrap_or_default()
    }

    /// Without splits, restores and recoveries, the row ends after the groups.
    fn has_phases(&self) -> bool {
        self.source.is_some()
            || self.last_recovery() > 0
            || self.groups.iter().any(|group| group.parent.is_some())
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        self.settings.put(e.u8(FORMAT).varint(self.version));
        self.drained.put(&mut e);
        List(NODES_MAX).put_as(&self.sets, &mut e);
        e.varint(self.groups.len() as u64);
        self.groups.iter().for_each(|group| group.put(&mut e));
        if self.has_phases() {
            for group in &self.groups {
                e.varint(group.parent.map_or(0, |id| id.0.into()))
                    .u8(group.phase as u8);
            }
            self.source.put(&mut e);
        }
        if self.last_recovery() > 0 {
            for Recovery { number, source } in self.groups.iter().map(|group| group.recovery) {
                source.put(e.varint(number.into()));
            }
        }
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let mut table = Self {
            version: d.varint()?,
            settings: ReplicaSettings::take(&mut d)?,
            drained: Field::take(&mut d)?,
            sets: List(NODES_MAX).take_as(&mut d)?,
            groups: d.list(DATA_GROUPS_MAX as usize, GroupReplicas::take)?,
            source: None,
        };
        if !d.is_empty() {
            for group in &mut table.groups {
                group.parent = Some(GroupId(d.varint_u32()?)).filter(|id| !id.is_control());
                group.phase = *GroupPhase::ALL
                    .get(usize::from(d.u8()?))
                    .ok_or(DecodeError::Range)?;
            }
            table.source = Field::take(&mut d)?;
            if !d.is_empty() {
                for group in &mut table.groups {
                    group.recovery = Recovery {
                        number: d.varint_u32()?,
                        source: RecoverySource::take(&mut d)?,
                    };
                }
                (table.last_recovery() > 0)
                    .then_some(())
                    .ok_or(DecodeError::Range)?;
            }
            table.has_phases().then_some(()).ok_or(DecodeError::Range)?;
        }
        d.finish()?;
        table.checked_shards().map(|_| table).ok_or(DecodeError::Range)
    }
}

impl ReplicaSettings {
    /// The permitted numbers of replicas.
    pub const REPLICAS: [u8; 2] = [3, 5];
}

impl Default for ReplicaSettings {
    fn default() -> Self {
        Self {
            replicas: 3,
            is_manual: false,
            spreads_over_places: false,
            replace_after_s: 15 * 60,
        }
    }
}

/// The nodes are stored in ascending order, so that a set has one encoding.
impl Field<'_> for NodeSet {
    fn put(&self, e: &mut Encoder) {
        e.varint(self.len() as u64);
        for node in self {
            node.put(e);
        }
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let nodes = d.list(NODES_MAX, NodeId::take)?;
        match nodes.is_sorted_by(|one, next| one < next) {
            true => Ok(nodes.into_iter().collect()),
            false => Err(DecodeError::Range),
        }
    }
}
