//! Log ids and votes.

use bytes::Bytes;
use eunoe_types::{DecodeError, Decoder, Encoder};
use openraft::vote::RaftLeaderId;

use super::{decode_exact, versioned};
use crate::types::{LeaderId, LogId, Vote};

pub(super) fn put_leader(encoder: &mut Encoder, leader: &LeaderId) {
    encoder.varint(leader.term).varint(leader.node_id);
}

pub(super) fn get_leader(decoder: &mut Decoder<'_>) -> Result<LeaderId, DecodeError> {
    let term = decoder.varint()?;
    Ok(LeaderId::new(term, decoder.varint()?))
}

pub(super) fn put_log_id(encoder: &mut Encoder, id: &LogId) {
    put_leader(encoder, &id.leader_id);
    encoder.varint(id.index);
}

/// Decodes a log id. Rejects index `u64::MAX`, which openraft could not increment.
pub(super) fn get_log_id(decoder: &mut Decoder<'_>) -> Result<LogId, DecodeError> {
    let leader = get_leader(decoder)?;
    match decoder.varint()? {
        u64::MAX => Err(DecodeError::Range),
        index => Ok(LogId::new(leader, index)),
    }
}

pub(super) fn put_vote(encoder: &mut Encoder, vote: &Vote) {
    put_leader(encoder, &vote.leader_id);
    encoder.u8(u8::from(vote.committed));
}

pub(super) fn get_vote(decoder: &mut Decoder<'_>) -> Result<Vote, DecodeError> {
    let leader_id = get_leader(decoder)?;
    Ok(Vote {
        leader_id,
        committed: decoder.flag()?,
    })
}

/// Encodes a log id for storage.
pub(crate) fn encode_log_id(id: &LogId) -> Bytes {
    let mut encoder = versioned(16);
    put_log_id(&mut encoder, id);
    encoder.finish().into()
}

/// Decodes the output of [`encode_log_id`].
pub(crate) fn decode_log_id(bytes: &[u8]) -> Result<LogId, DecodeError> {
    decode_exact(bytes, get_log_id)
}

/// Encodes a vote for storage.
pub(crate) fn encode_stored_vote(vote: &Vote) -> Bytes {
    let mut encoder = versioned(16);
    put_vote(&mut encoder, vote);
    encoder.finish().into()
}

/// Decodes the output of [`encode_stored_vote`].
pub(crate) fn decode_stored_vote(bytes: &[u8]) -> Result<Vote, DecodeError> {
    decode_exact(bytes, get_vote)
}
