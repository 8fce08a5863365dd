//! Converts group membership changes and their outcomes to and from peer protocol messages.

use bytes::Bytes;
use eunoe_cluster::peer::outcome::{ChangeOutcome, GroupChange};
use eunoe_proto::peer::change_group_request::Change;
use eunoe_proto::peer::{ChangeGroupResponse, GroupMember};
use eunoe_raft::{Node, Removal};
use eunoe_types::NodeId;

use super::status;

pub(super) fn wire_change(change: GroupChange) -> Change {
    match change {
        GroupChange::AddLearner { id, node } => Change::AddLearner(GroupMember {
            node_id: id.0,
            peer_address: node.address,
            spki_sha256: Bytes::copy_from_slice(&node.spki_sha256),
        }),
        GroupChange::Promote(id) => Change::Promote(id.0),
        GroupChange::Remove(removal) => Change::Remove(removal.id.0),
        GroupChange::MayRemove(removal) => Change::MayRemove(removal.id.0),
        GroupChange::TransferLeader(id) => Change::TransferLeader(id.0),
    }
}

pub(super) fn allows_no_spare(change: &GroupChange) -> bool {
    matches!(change, GroupChange::Remove(removal) | GroupChange::MayRemove(removal) if removal.allow_no_spare)
}

pub(super) fn read_outcome(response: &ChangeGroupResponse) -> ChangeOutcome {
    match (response.refused, response.not_leader) {
        (0, 0) => ChangeOutcome::Done,
        (0, leader) => ChangeOutcome::NotLeader(Some(NodeId(leader))),
        (refused, _) => match status::read_refusal(refused) {
            Some(refusal) => ChangeOutcome::Refused(refusal),
            None => ChangeOutcome::Unknown,
        },
    }
}

pub(super) fn read_change(change: Change, allow_no_spare: bool) -> Option<GroupChange> {
    let removal = |id| {
        Some(Removal {
            id: node_id(id)?,
            allow_no_spare,
        })
    };
    Some(match change {
        Change::AddLearner(member) => GroupChange::AddLearner {
            id: node_id(member.node_id)?,
            node: Node {
                address: member.peer_address,
                spki_sha256: member.spki_sha256[..].try_into().ok()?,
            },
        },
        Change::Promote(id) => GroupChange::Promote(node_id(id)?),
        Change::Remove(id) => GroupChange::Remove(removal(id)?),
        Change::MayRemove(id) => GroupChange::MayRemove(removal(id)?),
        Change::TransferLeader(id) => GroupChange::TransferLeader(node_id(id)?),
    })
}

/// Decodes a node id, where 0 means none.
pub(super) fn node_id(id: u64) -> Option<NodeId> {
    (id != 0).then_some(NodeId(id))
}
