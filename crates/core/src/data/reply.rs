//! Replies of a data group, one per operation.

use eunoe_types::{DecodeError, Decoder, Encoder, Seq, TimeMs, limits};

use super::revision_state::RedactionReason;
use crate::FORMAT;
use crate::encoding::{Field, List, fields, value, variants};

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

variants! {
    Reply {
        1 => Created { new },
        2 => Appended(appended),
        3 => Closed { time },
        4 => Rejected(rejection),
        5 => AppendedBefore { seq },
        10 => Purged { done },
        20 => Edited(edited),
        21 => Redacted(redacted),
        22 => Stored(stored),
        23 => UploadDropped,
        30 => RecordsWritten,
        31 => Done,
        32 => BatchAppended(all: List(limits::ATOMIC_MESSAGES_MAX)),
    }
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

fields! { Appended { seq, time, participant, revisions, key_sets: List(limits::PARTS_MAX) } }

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

fields! { Edited { number, time, replayed } }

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

fields! { Redacted { reason, time, replayed } }

/// The result of storing a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Number of the key set that all chunks of the attachment use.
    pub key_set: u32,
    /// Whether an earlier operation had already stored it.
    pub replayed: bool,
}

fields! { Stored { key_set, replayed } }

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

value! { Rejection: |it, e| e.u8(it.tag()), |d| Self::from_tag(d.u8()?) }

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
    replies.iter().for_each(|reply| reply.put(&mut e));
    e.finish()
}

/// Decodes the replies to one command.
pub fn decode_replies(bytes: &[u8]) -> Result<Vec<Reply>, DecodeError> {
    let mut d = Decoder::new(bytes);
    crate::known_format(&mut d)?;
    let count = d.count(limits::COMMAND_OPERATIONS_MAX)?;
    let replies = (0..count)
        .map(|_| Reply::take(&mut d))
        .collect::<Result<_, _>>()?;
    d.finish()?;
    Ok(replies)
}
