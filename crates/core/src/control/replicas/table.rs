//! The table's one row. It records intent and routing. Each group's Raft membership decides its quorums.

use std::collections::BTreeSet;

use eunoe_types::limits::DATA_GROUPS_MAX;
use eunoe_types::{DecodeError, Decoder, Encoder, Fault, GroupId, NodeId};

use crate::control::row::NODES_MAX;
use crate::state_view::decoded;
use crate::{FORMAT, StateView, known_format, table};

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

/// Where a group should be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaTarget {
    /// Its voters.
    pub nodes: NodeSet,
    /// The one of them that should lead.
    pub leader: NodeId,
}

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
}

/// Where all data groups are. Without it, every node but the recovery holders stores every group.
#[derive(Clone, Debug, PartialEq, Eq)]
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

    /// Whether a move, or the deletion of the copies that it left, has yet to end.
    pub fn is_changing(&self) -> bool {
        self.is_moving() || !self.deleting.is_empty()
    }

    /// Starts a move, or redirects the one in progress.
    pub fn place(&mut self, target: &ReplicaTarget) {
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

    fn encode(&self, e: &mut Encoder) {
        e.varint(self.version).varint(self.leader.0);
        for nodes in [&self.replicas, &self.joining, &self.leaving, &self.deleting] {
            encode_nodes(e, nodes);
        }
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            version: d.varint()?,
            leader: NodeId(d.varint()?),
            replicas: decode_nodes(d)?,
            joining: decode_nodes(d)?,
            leaving: decode_nodes(d)?,
            deleting: decode_nodes(d)?,
        })
    }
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

    /// Whether a node has a copy that it must delete.
    pub fn is_deleting(&self, node: NodeId) -> bool {
        self.groups.iter().any(|group| group.deleting.contains(&node))
    }

    pub(crate) fn key() -> Vec<u8> {
        vec![table::REPLICAS]
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        self.settings.encode(e.u8(FORMAT).varint(self.version));
        encode_nodes(&mut e, &self.drained);
        encode_sets(&mut e, &self.sets);
        e.varint(self.groups.len() as u64);
        self.groups.iter().for_each(|group| group.encode(&mut e));
        e.finish()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let table = Self {
            version: d.varint()?,
            settings: ReplicaSettings::decode(&mut d)?,
            drained: decode_nodes(&mut d)?,
            sets: decode_sets(&mut d)?,
            groups: d.list(DATA_GROUPS_MAX as usize, GroupReplicas::decode)?,
        };
        d.finish()?;
        Ok(table)
    }
}

impl ReplicaSettings {
    /// The permitted numbers of replicas.
    pub const REPLICAS: [u8; 2] = [3, 5];

    pub(super) fn encode(self, e: &mut Encoder) {
        e.u8(self.replicas)
            .u8(self.is_manual.into())
            .u8(self.spreads_over_places.into());
        e.varint(self.replace_after_s.into());
    }

    pub(super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            replicas: d.u8()?,
            is_manual: d.flag()?,
            spreads_over_places: d.flag()?,
            replace_after_s: d.varint_u32()?,
        })
    }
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

impl ReplicaTarget {
    pub(super) fn encode(&self, e: &mut Encoder) {
        encode_nodes(e.varint(self.leader.0), &self.nodes);
    }

    pub(super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            leader: NodeId(d.varint()?),
            nodes: decode_nodes(d)?,
        })
    }
}

fn encode_nodes(e: &mut Encoder, nodes: &NodeSet) {
    e.varint(nodes.len() as u64);
    for node in nodes {
        e.varint(node.0);
    }
}

fn decode_nodes(d: &mut Decoder<'_>) -> Result<NodeSet, DecodeError> {
    let nodes = d.list(NODES_MAX, |d| d.varint().map(NodeId))?;
    match nodes.is_sorted_by(|one, next| one < next) {
        true => Ok(nodes.into_iter().collect()),
        false => Err(DecodeError::Range),
    }
}

pub(super) fn encode_sets(e: &mut Encoder, sets: &[NodeSet]) {
    e.varint(sets.len() as u64);
    sets.iter().for_each(|set| encode_nodes(e, set));
}

pub(super) fn decode_sets(d: &mut Decoder<'_>) -> Result<Vec<NodeSet>, DecodeError> {
    d.list(NODES_MAX, decode_nodes)
}
