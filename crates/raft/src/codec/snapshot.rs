//! Snapshot transfer messages: a header, then the manifest and files in chunks, then a response.

use bytes::Bytes;
use eunoe_store::snapshot::Chunk;
use eunoe_types::{DecodeError, Decoder, Encoder};

use super::ids::{get_log_id, get_vote, put_log_id, put_vote};
use super::membership::{get_stored_membership, put_stored_membership};
use super::{decode_exact, get_option, put_option, versioned};
use crate::types::{SnapshotMeta, Vote};

const MANIFEST: u8 = 1;
const DATA: u8 = 2;

/// The message that precedes the chunks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotHeader {
    /// The sender's vote. The sender must still be the leader when the snapshot is installed.
    pub(crate) vote: Vote,
    /// The snapshot's log position and membership.
    pub(crate) meta: SnapshotMeta,
}

/// One chunk. It has no version byte, because the header's version covers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SnapshotChunk {
    /// The next part of the manifest. All parts precede the data chunks.
    Manifest(Bytes),
    /// A piece of one of the manifest's files.
    Data(Chunk),
}

impl SnapshotChunk {
    /// Encodes the chunk.
    pub(crate) fn encode(&self) -> Bytes {
        match self {
            SnapshotChunk::Manifest(part) => {
                let mut encoder = Encoder::with_capacity(part.len() + 1);
                encoder.u8(MANIFEST).fixed(part);
                encoder.finish().into()
            }
            SnapshotChunk::Data(chunk) => {
                let mut encoder = Encoder::with_capacity(chunk.data.len() + 16);
                encoder
                    .u8(DATA)
                    .varint(u64::from(chunk.file))
                    .varint(chunk.offset)
                    .fixed(&chunk.data);
                encoder.finish().into()
            }
        }
    }
}

/// Decodes a chunk. Its data shares the memory of `bytes`.
pub(crate) fn decode_chunk(bytes: &Bytes) -> Result<SnapshotChunk, DecodeError> {
    let mut decoder = Decoder::new(bytes);
    match decoder.u8()? {
        MANIFEST => Ok(SnapshotChunk::Manifest(Decoder::share(bytes, decoder.rest()))),
        DATA => {
            let file = u32::try_from(decoder.varint()?).map_err(|_| DecodeError::Range)?;
            let offset = decoder.varint()?;
            let data = Decoder::share(bytes, decoder.rest());
            Ok(SnapshotChunk::Data(Chunk { file, offset, data }))
        }
        other => Err(DecodeError::UnknownTag(other)),
    }
}

/// Encodes a header.
pub(crate) fn encode_header(header: &SnapshotHeader) -> Bytes {
    let mut encoder = versioned(128);
    put_vote(&mut encoder, &header.vote);
    put_option(&mut encoder, header.meta.last_log_id.as_ref(), put_log_id);
    put_stored_membership(&mut encoder, &header.meta.last_membership);
    encoder.finish().into()
}

/// Decodes the output of [`encode_header`].
pub(crate) fn decode_header(bytes: &[u8]) -> Result<SnapshotHeader, DecodeError> {
    decode_exact(bytes, |decoder| {
        let vote = get_vote(decoder)?;
        let last_log_id = get_option(decoder, get_log_id)?;
        let last_membership = get_stored_membership(decoder)?;
        Ok(SnapshotHeader {
            vote,
            meta: SnapshotMeta {
                last_log_id,
                last_membership,
            },
        })
    })
}

/// Encodes a snapshot response: the vote of the node that accepted or rejected the snapshot.
pub(crate) fn encode_snapshot_result(vote: &Vote) -> Bytes {
    let mut encoder = versioned(24);
    put_vote(&mut encoder, vote);
    encoder.finish().into()
}

/// Decodes the output of [`encode_snapshot_result`].
pub(crate) fn decode_snapshot_result(bytes: &[u8]) -> Result<Vote, DecodeError> {
    decode_exact(bytes, get_vote)
}
