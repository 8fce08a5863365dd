//! Status types of a group.

use std::collections::BTreeMap;

use eunoe_types::{GroupId, LogPosition, NodeId};

use crate::Node;

/// A group's leader and members, as known to this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The term of the vote.
    pub term: u64,
    /// The leader, if one is known.
    pub leader: Option<NodeId>,
    /// Whether this node is the leader.
    pub is_leader: bool,
    /// The effective membership.
    pub members: Members,
}

impl Leadership {
    /// The leader with its address, if both are known.
    pub fn leader_node(&self) -> Option<(NodeId, Node)> {
        let id = self.leader?;
        Some((id, self.members.nodes.get(&id)?.clone()))
    }
}

/// The members of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// Index of the membership entry, if there is one.
    pub index: Option<u64>,
    /// The voters. During a change, the union of the old and new voters.
    pub voters: Vec<NodeId>,
    /// During a voter change, the old voters and then the new voters; every decision needs a majority of
    /// both. Empty otherwise.
    pub joint: Vec<Vec<NodeId>>,
    /// All members with their addresses and keys.
    pub nodes: BTreeMap<NodeId, Node>,
}

impl Members {
    /// Whether a vote is passing from one member to another. Every other change alters the number of voters.
    pub(crate) fn is_swapping(&self) -> bool {
        matches!(&self.joint[..], [old, new] if old.len() == new.len())
    }

    /// Whether `id` is a voter.
    pub fn is_voter(&self, id: NodeId) -> bool {
        self.voters.contains(&id)
    }

    /// Whether a voter change is in progress.
    pub fn is_changing(&self) -> bool {
        !self.joint.is_empty()
    }

    /// Returns the voters, starting with the preferred leader. Groups with the same voters prefer the same one,
    /// because only the groups of one node can share a round.
    pub fn by_preference(&self) -> Vec<NodeId> {
        let mut voters = self.voters.clone();
        voters.sort_unstable();
        voters
    }

    /// The members that do not vote.
    pub fn learners(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.nodes.keys().copied().filter(|id| !self.is_voter(*id))
    }
}

/// The status and progress of a group on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupStatus {
    /// The group.
    pub group: GroupId,
    /// Leader and members.
    pub leadership: Leadership,
    /// The cause of the failure, if the group has failed.
    pub failure: Option<String>,
    /// Index of the last entry of the log.
    pub last_log: Option<u64>,
    /// The last entry known to be committed.
    pub committed: Option<LogPosition>,
    /// The last entry applied.
    pub applied: Option<LogPosition>,
    /// The last entry in the newest snapshot.
    pub snapshot: Option<LogPosition>,
    /// The last entry purged from the log.
    pub purged: Option<LogPosition>,
    /// Bytes of log that are not purged.
    pub live_log_bytes: u64,
    /// On the leader, the replication progress of each other member.
    pub replication: Vec<Replication>,
}

/// A member's replication progress, as known to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replication {
    /// The member.
    pub node: NodeId,
    /// Index of the last entry known to match the leader's log.
    pub matched: Option<u64>,
    /// Number of entries that the member lacks.
    pub lag: u64,
}
