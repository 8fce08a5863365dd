//! Replies of a data group, one per operation.

use eunoe_types::{DecodeError, Decoder, Encoder, Seq, TimeMs, limits};

use super::revision_state::RedactionReason;
use crate::FORMAT;

/// The reply to one operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The conversation exists.
    Created {
        /// False if it already existed.
        new: bool,
    },
    /// The message was appended.
    Appended(Appended),
    /// An earlier operation appended a message with this id. Comparing the content is left to callers that
    /// have the keys.
    AppendedBefore {
        /// Its sequence number.
        seq: Seq,
    },
    /// The conversation is closed.
    Closed {
        /// When it was closed.
        time: TimeMs,
    },
    /// Ciphertext of erased keys was purged.
    Purged {
        /// Sequence number of the last key that is fully purged.
        done: u64,
    },
    /// Rejected, with no effect.
    Rejected(Rejection),
    /// The message was edited.
    Edited(Edited),
    /// The message's content was removed.
    Redacted(Redacted),
    /// The chunk is stored.
    Stored(Stored),
    /// The upload was dropped, unless a message has linked it or it is still receiving chunks.
    UploadDropped,
    /// The records were written, now or earlier.
    RecordsWritten,
    /// An operation of a desk or of a split took effect.
    Done,
    /// All messages of a batch were appended.
    BatchAppended(Vec<Appended>),
}

/// The result of an append.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The message's sequence number.
    pub seq: Seq,
    /// Its time.
    pub time: TimeMs,
    /// Number of its author.
    pub participant: u32,
    /// Numbers of its key sets, one for each section.
    pub key_sets: Vec<u32>,
    /// Number of revisions in the conversation before this append.
    pub revisions: u64,
}

/// The result of an edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edited {
    /// The edit's number within the message, from 1.
    pub number: u32,
    /// Time of the edit.
    pub time: TimeMs,
    /// Whether an earlier operation had already applied it.
    pub replayed: bool,
}

/// The result of a redaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redacted {
    /// The reason given in the first redaction.
    pub reason: RedactionReason,
    /// When the content was removed.
    pub time: TimeMs,
    /// Whether an earlier operation had already applied it.
    pub replayed: bool,
}

/// The result of storing a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Number of the key set that all chunks of the attachment use.
    pub key_set: u32,
    /// Whether an earlier operation had already stored it.
    pub replayed: bool,
}

/// Why an operation had no effect. Deterministic, and the same on every replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// There is no such conversation.
    NoSuchConversation,
    /// A conversation with this id has a different principal, profile or tenant.
    ConversationDiffers,
    /// The conversation is closed.
    ConversationClosed,
    /// The request id was used for something else.
    RequestIdReused,
    /// The required predecessor is missing.
    OutOfOrder,
    /// There is no participant or key set with this number.
    UnknownNumber,
    /// The conversation has the maximum number of participants.
    TooManyParticipants,
    /// The content is encrypted under an erased key whose ciphertext was purged.
    KeyErased,
    /// The conversation has no such message.
    NoSuchMessage,
    /// The message is redacted and cannot be edited.
    MessageRedacted,
    /// The message was edited after the edge read it.
    EditConflict,
    /// There is no such attachment, or it is incomplete.
    NoSuchAttachment,
    /// Another message has linked the attachment.
    AttachmentInUse,
    /// A record does not have the expected version.
    RecordConflict,
    /// The conversation has the maximum number of private notes.
    TooManyNotes,
    /// A split has given a shard that the operation changes to another group.
    OtherGroup,
    /// The group accepts the operation again when its split has advanced.
    Splitting,
    /// The conversation's last message is not the expected one.
    HeadDiffers,
    /// The conversation has no message with the parent's id.
    NoSuchParent,
    /// The parent is a private note, and the message is not.
    ParentIsNote,
    /// The parent is an annotation, or both are replies.
    ParentHasParent,
    /// An annotation has another purpose than its parent.
    ParentPurposeDiffers,
}

impl Rejection {
    const ALL: [(u8, Rejection); 22] = [
        (1, Self::NoSuchConversation),
        (2, Self::ConversationDiffers),
        (3, Self::ConversationClosed),
        (4, Self::RequestIdReused),
        (5, Self::OutOfOrder),
        (6, Self::UnknownNumber),
        (7, Self::TooManyParticipants),
        (10, Self::KeyErased),
        (20, Self::NoSuchMessage),
        (21, Self::MessageRedacted),
        (22, Self::EditConflict),
        (23, Self::NoSuchAttachment),
        (24, Self::AttachmentInUse),
        (30, Self::RecordConflict),
        (31, Self::TooManyNotes),
        (32, Self::HeadDiffers),
        (33, Self::NoSuchParent),
        (34, Self::ParentIsNote),
        (35, Self::ParentHasParent),
        (36, Self::ParentPurposeDiffers),
        (40, Self::OtherGroup),
        (41, Self::Splitting),
    ];

    fn tag(self) -> u8 {
        Self::ALL
            .iter()
            .find(|(_, rejection)| *rejection == self)
            .map_or(0, |(tag, _)| *tag)
    }

    fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        let found = Self::ALL.iter().find(|(known, _)| *known == tag);
        found
            .map(|(_, rejection)| *rejection)
            .ok_or(DecodeError::UnknownTag(tag))
    }
}

/// Encodes the replies to one command.
pub(super) fn encode_replies(replies: &[Reply]) -> Vec<u8> {
    let mut e = Encoder::with_capacity(2 + replies.len() * 16);
    e.u8(FORMAT).varint(replies.len() as u64);
    replies.iter().for_each(|reply| reply.encode(&mut e));
    e.finish()
}

/// Decodes the replies to one command.
pub fn decode_replies(bytes: &[u8]) -> Result<Vec<Reply>, DecodeError> {
    let mut d = Decoder::new(bytes);
    crate::known_format(&mut d)?;
    let count = d.count(limits::COMMAND_OPERATIONS_MAX)?;
    let replies = (0..count)
        .map(|_| Reply::decode(&mut d))
        .collect::<Result<_, _>>()?;
    d.finish()?;
    Ok(replies)
}

impl Appended {
    fn encode(&self, e: &mut Encoder) {
        e.varint(self.seq.0)
            .varint(self.time.0)
            .varint(u64::from(self.participant));
        e.varint(self.revisions).varint(self.key_sets.len() as u64);
        self.key_sets.iter().for_each(|number| {
            e.varint(u64::from(*number));
        });
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            seq: Seq(d.varint()?),
            time: TimeMs(d.varint()?),
            participant: d.varint_u32()?,
            revisions: d.varint()?,
            key_sets: d.list(limits::PARTS_MAX, |d| d.varint_u32())?,
        })
    }
}

impl Reply {
    fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Created { new } => {
                e.u8(1).u8(u8::from(*new));
            }
            Self::Appended(appended) => appended.encode(e.u8(2)),
            Self::BatchAppended(all) => {
                e.u8(32).varint(all.len() as u64);
                all.iter().for_each(|appended| appended.encode(e));
            }
            Self::Closed { time } => {
                e.u8(3).varint(time.0);
            }
            Self::AppendedBefore { seq } => {
                e.u8(5).varint(seq.0);
            }
            Self::Rejected(rejection) => {
                e.u8(4).u8(rejection.tag());
            }
            Self::Purged { done } => {
                e.u8(10).varint(*done);
            }
            Self::Edited(edited) => {
                e.u8(20)
                    .varint(u64::from(edited.number))
                    .varint(edited.time.0)
                    .u8(u8::from(edited.replayed));
            }
            Self::Stored(stored) => {
                e.u8(22)
                    .varint(u64::from(stored.key_set))
                    .u8(u8::from(stored.replayed));
            }
            Self::UploadDropped => {
                e.u8(23);
            }
            Self::Done => {
                e.u8(31);
            }
            Self::RecordsWritten => {
                e.u8(30);
            }
            Self::Redacted(redacted) => {
                e.u8(21)
                    .u8(redacted.reason as u8)
                    .varint(redacted.time.0)
                    .u8(u8::from(redacted.replayed));
            }
        }
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match d.u8()? {
            1 => Ok(Self::Created { new: d.flag()? }),
            2 => Ok(Self::Appended(Appended::decode(d)?)),
            3 => Ok(Self::Closed {
                time: TimeMs(d.varint()?),
            }),
            5 => Ok(Self::AppendedBefore {
                seq: Seq(d.varint()?),
            }),
            4 => Ok(Self::Rejected(Rejection::from_tag(d.u8()?)?)),
            10 => Ok(Self::Purged { done: d.varint()? }),
            20 => Ok(Self::Edited(Edited {
                number: d.varint_u32()?,
                time: TimeMs(d.varint()?),
                replayed: d.flag()?,
            })),
            21 => Ok(Self::Redacted(Redacted {
                reason: RedactionReason::from_tag(d.u8()?)?,
                time: TimeMs(d.varint()?),
                replayed: d.flag()?,
            })),
            22 => Ok(Self::Stored(Stored {
                key_set: d.varint_u32()?,
                replayed: d.flag()?,
            })),
            23 => Ok(Self::UploadDropped),
            30 => Ok(Self::RecordsWritten),
            31 => Ok(Self::Done),
            32 => Ok(Self::BatchAppended(
                d.list(limits::ATOMIC_MESSAGES_MAX, Appended::decode)?,
            )),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}
