//! What a data group answers, one reply for each operation.

use eunoe_types::{DecodeError, Decoder, Encoder, Seq, TimeMs, limits};

use super::revision_state::RedactionReason;
use crate::FORMAT;

/// The answer to one operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The conversation is there.
    Created {
        /// False when it was there before.
        new: bool,
    },
    /// The message is in its place.
    Appended(Appended),
    /// An earlier operation had added a message under this id. Whether it said the same is for those to see who have the keys.
    AppendedBefore {
        /// Its place.
        seq: Seq,
    },
    /// The conversation is closed.
    Closed {
        /// Since when.
        time: TimeMs,
    },
    /// What these dead keys sealed is gone.
    Purged {
        /// The number of the last one of which all is gone.
        done: u64,
    },
    /// Refused, without any effect.
    Rejected(Rejection),
    /// The message has its new content.
    Edited(Edited),
    /// The message has no content any more.
    Redacted(Redacted),
    /// The chunk is in its place.
    Stored(Stored),
    /// The upload is gone, unless a message has it or it goes on.
    UploadDropped,
}

/// Where a message stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Appended {
    /// Its place.
    pub seq: Seq,
    /// Its time.
    pub time: TimeMs,
    /// Number of its author.
    pub participant: u32,
    /// Numbers of its key sets, one for each section.
    pub key_sets: Vec<u32>,
    /// Changes of the conversation's messages before it.
    pub revisions: u64,
}

/// What an edit came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edited {
    /// Which of the message's edits it was, from 1.
    pub number: u32,
    /// When.
    pub time: TimeMs,
    /// Whether an earlier operation had made it.
    pub replayed: bool,
}

/// What a redaction came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redacted {
    /// Why the content went: the reason of the first redaction.
    pub reason: RedactionReason,
    /// When it went.
    pub time: TimeMs,
    /// Whether an earlier operation had done it.
    pub replayed: bool,
}

/// Where a chunk is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stored {
    /// Number of its key set, which all chunks of the attachment have.
    pub key_set: u32,
    /// Whether an earlier operation had stored it.
    pub replayed: bool,
}

/// Why an operation had no effect. Deterministic, and the same on every replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// There is no such conversation.
    NoSuchConversation,
    /// A conversation of this id has another principal, profile or tenant.
    ConversationDiffers,
    /// The conversation is closed.
    ConversationClosed,
    /// The request id was used for something else.
    RequestIdReused,
    /// The message that this one names as its predecessor is not there.
    OutOfOrder,
    /// A participant or key set has no such number.
    UnknownNumber,
    /// The conversation has as many participants as it may have.
    TooManyParticipants,
    /// It was sealed under a key that is dead, and whose content was removed.
    KeyErased,
    /// The conversation has no such message.
    NoSuchMessage,
    /// The message has no content any more, and takes none.
    MessageRedacted,
    /// The message was edited since the edge saw it.
    EditOvertaken,
    /// There is no such attachment, or it is not whole.
    NoSuchAttachment,
    /// Another message has the attachment.
    AttachmentTaken,
}

impl Rejection {
    const ALL: [(u8, Rejection); 13] = [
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
        (22, Self::EditOvertaken),
        (23, Self::NoSuchAttachment),
        (24, Self::AttachmentTaken),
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

impl Reply {
    fn encode(&self, e: &mut Encoder) {
        match self {
            Self::Created { new } => {
                e.u8(1).u8(u8::from(*new));
            }
            Self::Appended(appended) => {
                e.u8(2)
                    .varint(appended.seq.0)
                    .varint(appended.time.0)
                    .varint(u64::from(appended.participant));
                e.varint(appended.revisions)
                    .varint(appended.key_sets.len() as u64);
                appended.key_sets.iter().for_each(|number| {
                    e.varint(u64::from(*number));
                });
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
            2 => Ok(Self::Appended(Appended {
                seq: Seq(d.varint()?),
                time: TimeMs(d.varint()?),
                participant: d.varint_u32()?,
                revisions: d.varint()?,
                key_sets: d.list(limits::PARTS_MAX, |d| d.varint_u32())?,
            })),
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
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}
