//! Vote and leadership transfer messages.

use bytes::Bytes;
use eunoe_types::DecodeError;
use openraft::raft::{
    TransferLeaderError, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};

use super::ids::{get_log_id, get_vote, put_log_id, put_vote};
use super::{decode_exact, get_option, put_option, versioned};
use crate::types::{TypeConfig, Vote};

const ACCEPTED: u8 = 0;
const VOTE_CHANGED: u8 = 1;
const LOG_NOT_FLUSHED: u8 = 2;

/// Encodes a vote or pre-vote request.
pub(crate) fn encode_vote_request(request: &VoteRequest<TypeConfig>) -> Bytes {
    let mut encoder = versioned(32);
    put_vote(&mut encoder, &request.vote);
    put_option(&mut encoder, request.last_log_id.as_ref(), put_log_id);
    encoder.u8(u8::from(request.leadership_transfer_from.is_some()));
    encoder.finish().into()
}

/// Decodes the output of [`encode_vote_request`].
///
/// The encoding says whether a leader has asked the candidate to take over, but not which leader. The candidate's own
/// vote stands in for that leader's until [`name_transferring_leader`] replaces it.
pub(crate) fn decode_vote_request(bytes: &[u8]) -> Result<VoteRequest<TypeConfig>, DecodeError> {
    decode_exact(bytes, |decoder| {
        let vote = get_vote(decoder)?;
        let mut request = VoteRequest::new(vote, get_option(decoder, get_log_id)?);
        request.leadership_transfer_from = decoder.flag()?.then_some(vote);
        Ok(request)
    })
}

/// Completes a decoded request on the node whose vote is `own`. A successor campaigns in the term after its leader's,
/// so the transfer overrides the lease of the leader that this node follows in that term, and of no other.
pub(crate) fn name_transferring_leader(request: &mut VoteRequest<TypeConfig>, own: Vote) {
    let is_transfer = request.leadership_transfer_from.is_some();
    let is_next_term = own.leader_id.term.checked_add(1) == Some(request.vote.leader_id.term);
    request.leadership_transfer_from = (is_transfer && is_next_term && own.committed).then_some(own);
}

/// Encodes a vote or pre-vote response.
pub(crate) fn encode_vote_response(response: &VoteResponse<TypeConfig>) -> Bytes {
    let mut encoder = versioned(32);
    put_vote(&mut encoder, &response.vote);
    encoder.u8(u8::from(response.vote_granted));
    put_option(&mut encoder, response.last_log_id.as_ref(), put_log_id);
    encoder.finish().into()
}

/// Decodes the output of [`encode_vote_response`].
pub(crate) fn decode_vote_response(bytes: &[u8]) -> Result<VoteResponse<TypeConfig>, DecodeError> {
    decode_exact(bytes, |decoder| {
        let vote = get_vote(decoder)?;
        let granted = decoder.flag()?;
        Ok(VoteResponse::new(vote, get_option(decoder, get_log_id)?, granted))
    })
}

/// Encodes a leadership transfer request.
pub(crate) fn encode_transfer(request: &TransferLeaderRequest<TypeConfig>) -> Bytes {
    let mut encoder = versioned(32);
    put_vote(&mut encoder, request.from_leader());
    encoder.varint(*request.to_node_id());
    put_option(&mut encoder, request.last_log_id(), put_log_id);
    encoder.finish().into()
}

/// Decodes the output of [`encode_transfer`].
pub(crate) fn decode_transfer(bytes: &[u8]) -> Result<TransferLeaderRequest<TypeConfig>, DecodeError> {
    decode_exact(bytes, |decoder| {
        let from = get_vote(decoder)?;
        let to = decoder.varint()?;
        Ok(TransferLeaderRequest::new(
            from,
            to,
            get_option(decoder, get_log_id)?,
        ))
    })
}

/// Encodes a leadership transfer response.
pub(crate) fn encode_transfer_result(result: &TransferLeaderResponse<TypeConfig>) -> Bytes {
    let mut encoder = versioned(48);
    match result {
        Ok(()) => {
            encoder.u8(ACCEPTED);
        }
        Err(TransferLeaderError::VoteChanged { expected, actual }) => {
            put_vote(encoder.u8(VOTE_CHANGED), expected);
            put_vote(&mut encoder, actual);
        }
        Err(TransferLeaderError::LogNotFlushed { expected, actual }) => {
            put_option(encoder.u8(LOG_NOT_FLUSHED), expected.as_ref(), put_log_id);
            put_option(&mut encoder, actual.as_ref(), put_log_id);
        }
    }
    encoder.finish().into()
}

/// Decodes the output of [`encode_transfer_result`].
pub(crate) fn decode_transfer_result(
    bytes: &[u8],
) -> Result<TransferLeaderResponse<TypeConfig>, DecodeError> {
    decode_exact(bytes, |decoder| match decoder.u8()? {
        ACCEPTED => Ok(Ok(())),
        VOTE_CHANGED => {
            let expected = get_vote(decoder)?;
            Ok(Err(TransferLeaderError::VoteChanged {
                expected,
                actual: get_vote(decoder)?,
            }))
        }
        LOG_NOT_FLUSHED => {
            let expected = get_option(decoder, get_log_id)?;
            let actual = get_option(decoder, get_log_id)?;
            Ok(Err(TransferLeaderError::LogNotFlushed { expected, actual }))
        }
        other => Err(DecodeError::UnknownTag(other)),
    })
}
