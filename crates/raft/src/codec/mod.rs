//! On-disk and wire encodings for Raft: entries, log ids, votes, memberships and messages. They do not use
//! serde. Each starts with a version byte, has size limits, and is pinned by golden tests.
//!
//! Decoding is total (any input gives a value or a [`DecodeError`]) and canonical (each value has one
//! encoding).

mod append;
mod applied;
mod entry;
mod frame;
mod ids;
mod membership;
mod messages;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod recode;
mod snapshot;
#[cfg(test)]
mod tests;

use eunoe_types::{DecodeError, Decoder, Encoder};

pub(crate) use append::{
    ENTRIES_MAX, conflict, decode_append, decode_append_result, encode_append, encode_append_result,
};
pub(crate) use applied::{RECOVERY_STEP, decode_applied, encode_applied, first_applied, voters_of};
pub use applied::{applied_end, applied_position, applied_voters, recovered_applied, single_member_applied};
pub(crate) use entry::{decode_entry, encode_entry};
pub(crate) use frame::{
    PARTS_MAX, RequestPart, ResponsePart, decode_requests, decode_responses, encode_requests,
    encode_responses,
};
pub(crate) use ids::{decode_log_id, decode_stored_vote, encode_log_id, encode_stored_vote};
pub(crate) use messages::{
    decode_transfer, decode_transfer_result, decode_vote_request, decode_vote_response, encode_transfer,
    encode_transfer_result, encode_vote_request, encode_vote_response, name_transferring_leader,
};
pub(crate) use snapshot::{
    SnapshotChunk, SnapshotHeader, decode_chunk, decode_header, decode_snapshot_result, encode_header,
    encode_snapshot_result,
};

/// The version of all encodings. An encoding that changes gets its own next number.
const VERSION: u8 = 1;

/// Reads the version byte.
fn version(decoder: &mut Decoder<'_>) -> Result<(), DecodeError> {
    match decoder.u8()? {
        VERSION => Ok(()),
        other => Err(DecodeError::UnknownTag(other)),
    }
}

/// Creates an encoder and writes the version byte.
fn versioned(capacity: usize) -> Encoder {
    let mut encoder = Encoder::with_capacity(capacity);
    encoder.u8(VERSION);
    encoder
}

/// Writes an optional value: a flag, then the value.
fn put_option<T>(encoder: &mut Encoder, value: Option<&T>, put: impl FnOnce(&mut Encoder, &T)) {
    encoder.u8(u8::from(value.is_some()));
    if let Some(value) = value {
        put(encoder, value);
    }
}

/// Reads an optional value.
fn get_option<T>(
    decoder: &mut Decoder<'_>,
    get: impl FnOnce(&mut Decoder<'_>) -> Result<T, DecodeError>,
) -> Result<Option<T>, DecodeError> {
    if decoder.flag()? {
        Ok(Some(get(decoder)?))
    } else {
        Ok(None)
    }
}

/// Decodes a complete input: the version and the content, with no trailing bytes.
fn decode_exact<T>(
    bytes: &[u8],
    get: impl FnOnce(&mut Decoder<'_>) -> Result<T, DecodeError>,
) -> Result<T, DecodeError> {
    let mut decoder = Decoder::new(bytes);
    version(&mut decoder)?;
    let value = get(&mut decoder)?;
    decoder.finish()?;
    Ok(value)
}
