//! What became of messages after their append: edited, redacted, or nothing; and the rows that tails and repeated
//! requests find that by.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, MessageId, Seq, TimeMs};

use crate::{FORMAT, known_format, table};

/// Why the content of a message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum RedactionReason {
    /// Its author took it back.
    Withdrawn = 1,
    /// It held what must not be here: a password, the number of a card.
    Sensitive = 2,
    /// It broke the rules of the place.
    Abuse = 3,
    /// Another reason, which the tenant knows.
    Other = 4,
}

impl RedactionReason {
    /// The reason with this stored tag.
    pub fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        match tag {
            1 => Ok(Self::Withdrawn),
            2 => Ok(Self::Sensitive),
            3 => Ok(Self::Abuse),
            4 => Ok(Self::Other),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

/// How a message stands to what was appended. Revisions of a conversation are counted together, so that a tail that
/// knows the last one it told finds the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// As it was appended.
    Original,
    /// With another content.
    Edited {
        /// How often it was edited.
        number: u32,
        /// When it was edited last.
        time: TimeMs,
        /// Number of its last change among the conversation's.
        revision: u64,
    },
    /// Without its content, for good.
    Redacted {
        /// Why.
        reason: RedactionReason,
        /// When.
        time: TimeMs,
        /// Number of its last change among the conversation's.
        revision: u64,
    },
}

impl Standing {
    /// How often the message was edited, as far as its content still says.
    pub fn edits(&self) -> u32 {
        match self {
            Self::Edited { number, .. } => *number,
            Self::Original | Self::Redacted { .. } => 0,
        }
    }

    /// Number of the message's last change among the conversation's.
    pub fn revision(&self) -> Option<u64> {
        match self {
            Self::Original => None,
            Self::Edited { revision, .. } | Self::Redacted { revision, .. } => Some(*revision),
        }
    }

    pub(super) fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Original => e.u8(0),
            Self::Edited {
                number,
                time,
                revision,
            } => e
                .u8(1)
                .varint(u64::from(*number))
                .varint(time.0)
                .varint(*revision),
            Self::Redacted {
                reason,
                time,
                revision,
            } => e.u8(2).u8(*reason as u8).varint(time.0).varint(*revision),
        };
    }

    pub(super) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(match d.u8()? {
            0 => Self::Original,
            1 => Self::Edited {
                number: d.varint_u32()?,
                time: TimeMs(d.varint()?),
                revision: d.varint()?,
            },
            2 => Self::Redacted {
                reason: RedactionReason::from_tag(d.u8()?)?,
                time: TimeMs(d.varint()?),
                revision: d.varint()?,
            },
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}

/// The message whose last change has a number. A message has one such row at most.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RevisionRow {
    pub(super) seq: Seq,
}

impl RevisionRow {
    pub(super) fn key(id: &ConversationId, revision: u64) -> Vec<u8> {
        table::key(table::REVISION, &[id.as_bytes(), &revision.to_be_bytes()])
    }

    /// The revision in a key of this table.
    pub(super) fn revision_of(key: &[u8]) -> Result<u64, DecodeError> {
        let tail = key.last_chunk::<8>().ok_or(DecodeError::Truncated)?;
        Ok(u64::from_be_bytes(*tail))
    }

    pub(super) fn encode(self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(4);
        e.u8(FORMAT).varint(self.seq.0);
        e.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            seq: Seq(d.varint()?),
        };
        d.finish()?;
        Ok(row)
    }
}

/// An edit that took effect, by its id: what a repeated request is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EditRow {
    /// Of which message.
    pub seq: Seq,
    /// Which of the message's edits it was, from 1.
    pub number: u32,
    /// When.
    pub time: TimeMs,
}

impl EditRow {
    pub(super) fn key(conversation: &ConversationId, id: &MessageId) -> Vec<u8> {
        table::key(table::EDIT, &[conversation.as_bytes(), id.as_bytes()])
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(16);
        e.u8(FORMAT)
            .varint(self.seq.0)
            .varint(u64::from(self.number))
            .varint(self.time.0);
        e.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            seq: Seq(d.varint()?),
            number: d.varint_u32()?,
            time: TimeMs(d.varint()?),
        };
        d.finish()?;
        Ok(row)
    }
}
