//! The applied position of a state, stored with every commit and in every snapshot's manifest.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_types::{DecodeError, LogPosition, NodeId};

use openraft::vote::RaftLeaderId as _;

use super::ids::{get_log_id, put_log_id};
use super::membership::{get_stored_membership, put_stored_membership};
use super::{decode_exact, get_option, put_option, versioned};
use crate::types::{LeaderId, LogId, Membership, StoredMembership, position};
use crate::{LogEnd, Node};

/// Encodes the last applied log id and membership.
pub(crate) fn encode_applied(last: Option<&LogId>, members: &StoredMembership) -> Vec<u8> {
    let mut encoder = versioned(64);
    put_option(&mut encoder, last, put_log_id);
    put_stored_membership(&mut encoder, members);
    encoder.finish()
}

/// Decodes the output of [`encode_applied`].
pub(crate) fn decode_applied(bytes: &[u8]) -> Result<(Option<LogId>, StoredMembership), DecodeError> {
    decode_exact(bytes, |decoder| {
        Ok((get_option(decoder, get_log_id)?, get_stored_membership(decoder)?))
    })
}

/// Encodes the applied position with which a group restarts from an existing state with a single member.
///
/// New entries follow `index`. The position has term 0, so that any term in which the member is elected is
/// later.
pub fn single_member_applied(index: u64, member: NodeId, node: Node) -> Result<Vec<u8>, DecodeError> {
    Ok(first_applied(index, single_member(member, node)?))
}

fn single_member(member: NodeId, node: Node) -> Result<Membership, DecodeError> {
    let voters = BTreeSet::from([member.0]);
    let nodes = BTreeMap::from([(member.0, node)]);
    Membership::new(vec![voters], nodes).map_err(|_| DecodeError::Range)
}

/// The terms and indexes after a recovery start at its number times this, above all that the group has had.
pub(crate) const RECOVERY_STEP: u64 = 1 << 40;

/// Encodes the applied position with which a group restarts after a recovery, with a single member.
pub fn recovered_applied(recovery: u32, member: NodeId, node: Node) -> Result<Vec<u8>, DecodeError> {
    let first = u64::from(recovery) * RECOVERY_STEP;
    let last = LogId::new(LeaderId::new(first, 0), first);
    let members = StoredMembership::new(Some(last), single_member(member, node)?);
    Ok(encode_applied(Some(&last), &members))
}

/// Extracts the last entry from a state engine's encoded applied position.
pub fn applied_end(bytes: &[u8]) -> Result<Option<LogEnd>, DecodeError> {
    Ok(decode_applied(bytes)?.0.as_ref().map(LogEnd::of))
}

/// Encodes the applied position of a state from which a new log starts.
pub(crate) fn first_applied(index: u64, members: Membership) -> Vec<u8> {
    let last = LogId::new(LeaderId::new(0, 0), index);
    encode_applied(Some(&last), &StoredMembership::new(Some(last), members))
}

/// Extracts the log position from a state engine's encoded applied position.
pub fn applied_position(bytes: &[u8]) -> Result<Option<LogPosition>, DecodeError> {
    Ok(decode_applied(bytes)?.0.as_ref().map(position))
}

/// Extracts the voters from a state engine's encoded applied position: one set, or the old and new sets
/// during a membership change.
pub fn applied_voters(bytes: &[u8]) -> Result<Vec<Vec<NodeId>>, DecodeError> {
    let (_, members) = decode_applied(bytes)?;
    Ok(voters_of(members.membership()))
}

pub(crate) fn voters_of(membership: &Membership) -> Vec<Vec<NodeId>> {
    let configs = membership.get_joint_config().iter();
    configs
        .map(|config| config.iter().copied().map(NodeId).collect())
        .collect()
}
