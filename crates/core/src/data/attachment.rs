//! Attachment rows: metadata, chunks, and markers for uploads that no message has linked yet.

use eunoe_types::{AttachmentId, ConversationId, DecodeError, Decoder, Encoder, Seq, TimeMs};

use crate::encoding::{ZeroIsNone, row};
use crate::{FORMAT, known_format, table};

/// An attachment, complete or not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttachmentRow {
    /// Number of the key set that encrypts all its chunks.
    pub key_set: u32,
    /// Number of stored chunks. They are numbered from 0.
    pub chunks: u32,
    /// Whether the last chunk is stored.
    pub complete: bool,
    /// The message that links it. An unlinked attachment is dropped after a while.
    pub message: Option<Seq>,
}

row! { AttachmentRow { key_set, chunks, complete, message: ZeroIsNone } }

/// A chunk of an attachment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChunkRow {
    /// Number of its key set.
    pub key_set: u32,
    /// The encrypted content.
    pub envelope: Vec<u8>,
}

/// Marks an attachment that no message has linked yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct UploadRow {
    /// When its latest chunk arrived.
    pub(super) time: TimeMs,
}

row! { UploadRow { time } }

impl AttachmentRow {
    /// Whether the attachment is known to end with this chunk.
    pub fn is_last(&self, number: u32) -> bool {
        self.complete && number + 1 == self.chunks
    }

    pub(super) fn key(conversation: &ConversationId, id: &AttachmentId) -> Vec<u8> {
        table::key(table::ATTACHMENT, &[conversation.as_bytes(), id.as_bytes()])
    }
}

impl ChunkRow {
    /// Row key of a chunk. Chunks sort after their attachment's row.
    pub(super) fn key(conversation: &ConversationId, id: &AttachmentId, number: u32) -> Vec<u8> {
        let number = number.to_be_bytes();
        table::key(
            table::ATTACHMENT,
            &[conversation.as_bytes(), id.as_bytes(), &number],
        )
    }

    pub(super) fn encode(key_set: u32, envelope: &[u8]) -> Vec<u8> {
        let mut e = Encoder::with_capacity(12 + envelope.len());
        e.u8(FORMAT).varint(u64::from(key_set)).bytes(envelope);
        e.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            key_set: d.varint_u32()?,
            envelope: d.bytes()?.to_vec(),
        };
        d.finish()?;
        Ok(row)
    }
}

impl UploadRow {
    pub(super) fn key(conversation: &ConversationId, id: &AttachmentId) -> Vec<u8> {
        table::key(table::UPLOAD, &[conversation.as_bytes(), id.as_bytes()])
    }
}
