//! The messages of an append stream, and the heartbeat, which is an append without entries.

use bytes::Bytes;
use eunoe_types::{DecodeError, Decoder};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};

use super::ids::{get_log_id, get_vote, put_log_id, put_vote};
use super::{decode_entry, decode_exact, encode_entry, get_option, put_option, version, versioned};
use crate::types::{LogId, TypeConfig};

/// Maximum entries in one request. The sender's limits are far lower (`RaftConfig`, bytes per read).
pub(crate) const ENTRIES_MAX: usize = 4_096;

const MATCHED: u8 = 0;
const CONFLICT: u8 = 1;
const HIGHER_VOTE: u8 = 2;

/// Encodes an append request.
pub(crate) fn encode_append(request: &AppendEntriesRequest<TypeConfig>) -> Bytes {
    let entries: Vec<Bytes> = request.entries.iter().map(encode_entry).collect();
    let size: usize = entries.iter().map(|entry| entry.len() + 4).sum();
    let mut encoder = versioned(64 + size);
    put_vote(&mut encoder, &request.vote);
    put_option(&mut encoder, request.prev_log_id.as_ref(), put_log_id);
    put_option(&mut encoder, request.leader_commit.as_ref(), put_log_id);
    encoder.varint(entries.len() as u64);
    for entry in entries {
        encoder.bytes(&entry);
    }
    encoder.finish().into()
}

/// Decodes an append request. Its commands share the memory of `bytes`.
pub(crate) fn decode_append(bytes: &Bytes) -> Result<AppendEntriesRequest<TypeConfig>, DecodeError> {
    let mut decoder = Decoder::new(bytes);
    version(&mut decoder)?;
    let vote = get_vote(&mut decoder)?;
    let prev_log_id = get_option(&mut decoder, get_log_id)?;
    let leader_commit = get_option(&mut decoder, get_log_id)?;
    let mut next_index = prev_log_id.as_ref().map_or(0, |prev| prev.index + 1);
    let mut entries = Vec::new();
    for _ in 0..decoder.count(ENTRIES_MAX)? {
        let entry = decode_entry(&Decoder::share(bytes, decoder.bytes()?))?;
        // openraft assumes that entries are consecutive, so reject a gap before it reaches the log.
        if entry.log_id.index != next_index {
            return Err(DecodeError::Range);
        }
        next_index = next_index.checked_add(1).ok_or(DecodeError::Range)?;
        entries.push(entry);
    }
    decoder.finish()?;
    Ok(AppendEntriesRequest {
        vote,
        prev_log_id,
        entries,
        leader_commit,
    })
}

/// The refusal of a follower that lacks `log_id`. The encoding has no hint about the rest of its log, so the leader
/// searches for the last common entry.
pub(crate) fn conflict(log_id: LogId) -> AppendError<TypeConfig> {
    AppendError::Conflict { log_id, hint: None }
}

/// Encodes the response to an append request.
pub(crate) fn encode_append_result(result: &AppendResult<TypeConfig>) -> Bytes {
    let mut encoder = versioned(24);
    match result {
        Ok(matched) => put_option(encoder.u8(MATCHED), matched.as_ref(), put_log_id),
        Err(AppendError::Conflict { log_id, hint: _ }) => put_log_id(encoder.u8(CONFLICT), log_id),
        Err(AppendError::HigherVote(vote)) => put_vote(encoder.u8(HIGHER_VOTE), vote),
    }
    encoder.finish().into()
}

/// Decodes the output of [`encode_append_result`].
pub(crate) fn decode_append_result(bytes: &[u8]) -> Result<AppendResult<TypeConfig>, DecodeError> {
    decode_exact(bytes, |decoder| match decoder.u8()? {
        MATCHED => Ok(Ok(get_option(decoder, get_log_id)?)),
        CONFLICT => Ok(Err(conflict(get_log_id(decoder)?))),
        HIGHER_VOTE => Ok(Err(AppendError::HigherVote(get_vote(decoder)?))),
        other => Err(DecodeError::UnknownTag(other)),
    })
}
