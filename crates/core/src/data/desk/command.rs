//! The operations of a desk.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Kid, TimeMs};

use crate::data::command::NewParticipant;
use crate::data::parent::row::Parent;
use crate::record::RecordWrite;

/// How an append differs from an ordinary one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AppendOptions {
    /// The message is a private note.
    pub is_private: bool,
    /// Its time is an original one. A first message may then move the conversation's creation back.
    pub is_backdated: bool,
    /// The message that it replies to or annotates.
    pub parent: Option<Parent>,
}

impl AppendOptions {
    const PRIVATE: u8 = 1;
    const HAS_PARENT: u8 = 2;

    pub(in crate::data) fn encode(self, e: &mut Encoder) {
        let flags = u8::from(self.is_private) | self.parent.map_or(0, |_| Self::HAS_PARENT);
        e.u8(flags).u8(u8::from(self.is_backdated));
        if let Some(parent) = self.parent {
            parent.encode(e);
        }
    }

    pub(in crate::data) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let flags = d.u8()?;
        if flags > Self::PRIVATE | Self::HAS_PARENT {
            return Err(DecodeError::UnknownTag(flags));
        }
        Ok(Self {
            is_private: flags & Self::PRIVATE != 0,
            is_backdated: d.flag()?,
            parent: (flags & Self::HAS_PARENT != 0)
                .then(|| Parent::decode(d))
                .transpose()?,
        })
    }
}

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
