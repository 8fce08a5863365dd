//! The row of a message, and the index of its id.

use eunoe_types::{
    AttachmentId, ConversationId, DecodeError, Decoder, Encoder, MessageId, Seq, TimeMs, limits,
};

use crate::data::parent::row::Parent;
use crate::data::revision_state::RevisionState;
use crate::encoding::{Field, row};
use crate::{FORMAT, known_format, table};

/// A message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageRow {
    /// Its id.
    pub id: MessageId,
    /// Its time, which is never before its predecessor's.
    pub time: TimeMs,
    /// Number of its author.
    pub participant: u32,
    /// Number of its purpose.
    pub purpose: u8,
    /// Its encrypted sections; empty after redaction.
    pub sections: Vec<StoredSection>,
    /// Attachments that its parts refer to.
    pub attachments: Vec<AttachmentId>,
    /// Whether it is original, edited or redacted.
    pub revision_state: RevisionState,
    /// The message that it replies to or annotates.
    pub parent: Option<Parent>,
}

/// Parts that are encrypted together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSection {
    /// Number of the key set.
    pub key_set: u32,
    /// The envelope; empty once its key set is erased and purged.
    pub envelope: Vec<u8>,
}

/// The fields of a [`MessageRow`], borrowed, so that an append encodes its envelopes without copying them first.
pub(in crate::data) struct MessageFields<'a, Sections> {
    pub(in crate::data) id: &'a MessageId,
    pub(in crate::data) time: TimeMs,
    pub(in crate::data) participant: u32,
    pub(in crate::data) purpose: u8,
    /// The key set and the envelope of each section.
    pub(in crate::data) sections: Sections,
    pub(in crate::data) attachments: &'a [AttachmentId],
    pub(in crate::data) revision_state: &'a RevisionState,
    pub(in crate::data) parent: Option<Parent>,
}

impl MessageRow {
    /// Whether it is an annotation.
    pub fn is_annotation(&self) -> bool {
        Parent::is_annotated(self.parent)
    }

    /// The size of its envelopes in bytes.
    pub fn envelope_bytes(&self) -> usize {
        self.sections.iter().map(|section| section.envelope.len()).sum()
    }

    /// The bytes at the start of a row that hold its format, its id and its time.
    pub(in crate::data) const TIME_END: usize = 1 + size_of::<MessageId>() + 10;

    /// Decodes the time from the start of a row.
    pub(in crate::data) fn decode_time(start: &[u8]) -> Result<TimeMs, DecodeError> {
        let mut d = Decoder::new(start);
        known_format(&mut d)?;
        d.fixed(size_of::<MessageId>())?;
        d.varint().map(TimeMs)
    }

    pub(in crate::data) fn key(id: &ConversationId, seq: Seq) -> Vec<u8> {
        table::key(table::MESSAGE, &[id.as_bytes(), &seq.0.to_be_bytes()])
    }

    /// Extracts the sequence number from a row key.
    pub(in crate::data) fn seq_of(key: &[u8]) -> Result<Seq, DecodeError> {
        let tail = key.last_chunk::<8>().ok_or(DecodeError::Truncated)?;
        Ok(Seq(u64::from_be_bytes(*tail)))
    }

    pub(in crate::data) fn encode<'a>(
        fields: MessageFields<'_, impl ExactSizeIterator<Item = (u32, &'a [u8])> + Clone>,
    ) -> Vec<u8> {
        let MessageFields {
            id,
            time,
            participant,
            purpose,
            sections,
            attachments,
            revision_state,
            parent,
        } = fields;
        // Envelopes make up nearly all of the row, and growing the buffer would copy them twice.
        let sealed: usize = sections.clone().map(|(_, envelope)| envelope.len() + 8).sum();
        let mut e = Encoder::with_capacity(64 + sealed + attachments.len() * 16);
        e.u8(FORMAT)
            .fixed(id.as_bytes())
            .varint(time.0)
            .varint(u64::from(participant))
            .u8(purpose);
        e.varint(sections.len() as u64);
        sections.for_each(|(key_set, envelope)| {
            e.varint(u64::from(key_set)).bytes(envelope);
        });
        e.varint(attachments.len() as u64);
        attachments.iter().for_each(|id| {
            e.fixed(id.as_bytes());
        });
        revision_state.put(&mut e);
        if let Some(parent) = parent {
            parent.put(&mut e);
        }
        e.finish()
    }

    /// Whether an encoded row is neither edited, redacted nor purged. It copies nothing, because it runs for
    /// every append.
    pub(in crate::data) fn is_as_appended(bytes: &[u8]) -> Result<bool, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let _id = d.array::<16>()?;
        let _time = d.varint()?;
        let _participant = d.varint()?;
        let _purpose = d.u8()?;
        for _ in 0..d.varint()? {
            let _key_set = d.varint()?;
            if d.bytes()?.is_empty() {
                return Ok(false);
            }
        }
        for _ in 0..d.varint()? {
            let _attachment = d.array::<16>()?;
        }
        Ok(RevisionState::take(&mut d)? == RevisionState::Original)
    }

    /// Encodes an existing row.
    pub(in crate::data) fn to_bytes(&self) -> Vec<u8> {
        let sections = self.sections.iter();
        let sections = sections.map(|section| (section.key_set, section.envelope.as_slice()));
        Self::encode(MessageFields {
            id: &self.id,
            time: self.time,
            participant: self.participant,
            purpose: self.purpose,
            sections,
            attachments: &self.attachments,
            revision_state: &self.revision_state,
            parent: self.parent,
        })
    }

    pub(in crate::data) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            id: MessageId(d.array()?),
            time: TimeMs(d.varint()?),
            participant: d.varint_u32()?,
            purpose: d.u8()?,
            sections: d.list(limits::PARTS_MAX, |d| {
                Ok(StoredSection {
                    key_set: d.varint_u32()?,
                    envelope: d.bytes()?.to_vec(),
                })
            })?,
            attachments: d.list(limits::PARTS_MAX, |d| Ok(AttachmentId(d.array()?)))?,
            revision_state: RevisionState::take(&mut d)?,
            parent: (!d.is_empty()).then(|| Parent::take(&mut d)).transpose()?,
        };
        d.finish()?;
        Ok(row)
    }
}

/// Serves both for deduplication and as the index of message ids. It holds nothing of the request's content,
/// not even a hash, because guesses at a short text could be tested against a hash after erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::data) struct MessageIdRow {
    pub(in crate::data) seq: Seq,
}

row! { MessageIdRow { seq } }

impl MessageIdRow {
    /// It is on the stack, because an append needs it for a lookup before it writes the row.
    pub(in crate::data) fn key(conversation: &ConversationId, id: &MessageId) -> [u8; 33] {
        let mut key = [table::MESSAGE_ID; 33];
        key[1..17].copy_from_slice(&conversation.0);
        key[17..].copy_from_slice(&id.0);
        key
    }
}
