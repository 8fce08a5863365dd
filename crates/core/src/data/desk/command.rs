//! The operations of a desk.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Kid, TimeMs};

use crate::data::command::NewParticipant;
use crate::record::RecordWrite;

/// A change to a conversation other than to its messages.
#[derive(Clone, Debug, PartialEq)]
pub enum DeskAction<'a> {
    /// Reopens the conversation, unless it was closed at another time than this.
    Reopen(TimeMs),
    /// Adds or restores a participant.
    Add(NewParticipant<'a>),
    /// Removes the participant with this key, if there is one.
    Remove(Kid),
    /// Replaces the assignee.
    Assign {
        /// The new one, who is added or restored.
        agent: Option<NewParticipant<'a>>,
        /// Whether a different previous one is removed.
        remove_previous: bool,
    },
    /// Stores the conversation's labels, fields or read markers.
    Write(Vec<RecordWrite>),
    /// Replaces the encrypted title and external reference.
    Rename(&'a [u8]),
    /// Another action, if the desk row has this version. A proposal may be applied twice, and a late copy must not
    /// restore a participant who was removed in between.
    AtVersion(u64, Box<DeskAction<'a>>),
}

impl<'a> DeskAction<'a> {
    pub(in crate::data) fn encode(&self, conversation: &ConversationId, e: &mut Encoder) {
        self.encode_action(e.fixed(conversation.as_bytes()));
    }

    fn encode_action(&self, e: &mut Encoder) {
        match self {
            Self::AtVersion(version, action) => action.encode_action(e.u8(6).varint(*version)),
            Self::Reopen(closed) => drop(e.u8(1).varint(closed.0)),
            Self::Add(person) => person.encode(e.u8(2)),
            Self::Remove(kid) => drop(e.u8(3).fixed(kid.as_bytes())),
            Self::Assign {
                agent,
                remove_previous,
            } => {
                e.u8(4)
                    .u8(u8::from(*remove_previous))
                    .u8(u8::from(agent.is_some()));
                agent.iter().for_each(|agent| agent.encode(e));
            }
            Self::Write(writes) => RecordWrite::encode_all(writes, e.u8(5)),
            Self::Rename(sealed) => drop(e.u8(7).bytes(sealed)),
        }
    }

    pub(in crate::data) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        match d.u8()? {
            6 => Ok(Self::AtVersion(
                d.varint()?,
                Box::new(Self::decode_plain(d.u8()?, d)?),
            )),
            tag => Self::decode_plain(tag, d),
        }
    }

    fn decode_plain(tag: u8, d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(match tag {
            1 => Self::Reopen(TimeMs(d.varint()?)),
            2 => Self::Add(NewParticipant::decode(d)?),
            3 => Self::Remove(Kid(d.array()?)),
            4 => Self::Assign {
                remove_previous: d.flag()?,
                agent: d.flag()?.then(|| NewParticipant::decode(d)).transpose()?,
            },
            5 => Self::Write(RecordWrite::decode_all(d, false)?),
            7 => Self::Rename(d.bytes()?),
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}
