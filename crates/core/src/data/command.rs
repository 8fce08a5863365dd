//! What can be proposed to a data group. Everything in it is sealed, random or public.

use eunoe_types::{
    ConversationId, Day, DecodeError, Decoder, Encoder, KeyRefs, Kid, MessageId, RetentionClass, TimeMs,
    limits,
};

use super::attach::{DropUpload, StoreChunk, Taken};
use super::revise::{Edit, Redact};
use super::row::{HeadRow, ParticipantKind, Profile};
use crate::FORMAT;

/// One operation of a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation<'a> {
    /// Creates a conversation, or finds it.
    Create(CreateConversation<'a>),
    /// Appends a message, or finds it.
    Append(Append<'a>),
    /// Ends a conversation: it can be read and refuses appends.
    Close {
        /// Which.
        conversation: ConversationId,
        /// When, as the edge saw it.
        time: TimeMs,
    },
    /// Removes what dead keys sealed, as much of it as one operation may.
    Purge(Purge),
    /// Gives a message another content, or finds that it was done.
    Edit(Edit<'a>),
    /// Takes a message's content away.
    Redact(Redact),
    /// Adds a chunk to an attachment, or finds it.
    StoreChunk(StoreChunk<'a>),
    /// Forgets an attachment that no message took.
    DropUpload(DropUpload),
}

/// Keys that are erased. All that ever were have numbers from 1, the same in every group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purge {
    /// The number of the first of these.
    pub first: u64,
    /// The keys, in the order of their numbers.
    pub keys: Vec<Kid>,
}

/// A new conversation.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateConversation<'a> {
    /// Its id, which is the kid of its key.
    pub id: ConversationId,
    /// Whose keys its parts need.
    pub profile: Profile,
    /// The kid of the principal (SUPPORT) or of the conversation (PEER).
    pub principal: Kid,
    /// The kid of the tenant's key.
    pub tenant: Kid,
    /// When, as the edge saw it.
    pub time: TimeMs,
    /// How long it is kept.
    pub retention: RetentionClass,
    /// Names of purposes: the tenant's own words for its processing, not personal data.
    pub purposes: Vec<&'a str>,
    /// Title and external reference, sealed.
    pub sealed: &'a [u8],
    /// The first is the principal of a SUPPORT conversation.
    pub participants: Vec<NewParticipant<'a>>,
}

/// Somebody who takes part for the first time.
#[derive(Clone, Debug, PartialEq)]
pub struct NewParticipant<'a> {
    /// The kid of the person's key.
    pub kid: Kid,
    /// The role.
    pub kind: ParticipantKind,
    /// The person's reference, sealed under the person's own key.
    pub sealed: &'a [u8],
}

/// A message to append.
#[derive(Clone, Debug, PartialEq)]
pub struct Append<'a> {
    /// To which conversation.
    pub conversation: ConversationId,
    /// A MAC of the request id, or random.
    pub id: MessageId,
    /// When, as the edge saw it; made monotone by apply.
    pub time: TimeMs,
    /// Who writes.
    pub author: ParticipantRef<'a>,
    /// Number of the purpose among the conversation's.
    pub purpose: u8,
    /// Sealed content.
    pub sections: Vec<Section<'a>>,
    /// Attachments that its parts name.
    pub attachments: Vec<Taken>,
    /// A message that must be in the conversation before this one: the one in front of it in a stream whose ack
    /// is still open. It keeps a stream in order over retries and leader changes.
    pub after: Option<MessageId>,
}

/// Who writes.
#[derive(Clone, Debug, PartialEq)]
pub enum ParticipantRef<'a> {
    /// A participant that the proposer knows by number.
    Number(u32),
    /// Somebody who may be new; one that takes part already keeps the number.
    New(NewParticipant<'a>),
}

/// Parts of a message that need the same keys, sealed together.
#[derive(Clone, Debug, PartialEq)]
pub struct Section<'a> {
    /// The keys that they need.
    pub keys: KeySetRef,
    /// The envelope.
    pub envelope: &'a [u8],
}

/// The keys of a section: storage only; the expanded list entered the key derivation (erasure.md R11).
#[derive(Clone, Debug, PartialEq)]
pub enum KeySetRef {
    /// A set that the conversation has already.
    Number(u32),
    /// A set that may be new.
    Inline {
        /// The day of its bucket.
        day: Day,
        /// The keys.
        refs: KeyRefs,
    },
}

/// Encodes one operation; commands are put together from these without decoding them again.
pub fn encode_operation(operation: &Operation<'_>) -> Vec<u8> {
    let mut e = Encoder::with_capacity(256 + operation.envelope_bytes());
    match operation {
        Operation::Create(create) => create.encode(e.u8(1)),
        Operation::Append(append) => append.encode(e.u8(2)),
        Operation::Close { conversation, time } => {
            e.u8(3).fixed(conversation.as_bytes()).varint(time.0);
        }
        Operation::Purge(purge) => purge.encode(e.u8(10)),
        Operation::Edit(edit) => edit.encode(e.u8(20)),
        Operation::Redact(redact) => redact.encode(e.u8(21)),
        Operation::StoreChunk(chunk) => chunk.encode(e.u8(22)),
        Operation::DropUpload(upload) => upload.encode(e.u8(23)),
    }
    e.finish()
}

/// Puts encoded operations together to a command.
pub fn encode_command<'a>(operations: impl ExactSizeIterator<Item = &'a [u8]> + Clone) -> Vec<u8> {
    let bytes: usize = operations.clone().map(<[u8]>::len).sum();
    // The version and the count take three.
    let mut e = Encoder::with_capacity(3 + bytes);
    e.u8(FORMAT).varint(operations.len() as u64);
    operations.for_each(|operation| {
        e.fixed(operation);
    });
    e.finish()
}

/// Reads the operations of a command, in their order.
///
/// # Errors
///
/// If the bytes are not a command.
pub fn decode_command(command: &[u8]) -> Result<Vec<Operation<'_>>, DecodeError> {
    let mut d = Decoder::new(command);
    crate::known_format(&mut d)?;
    let operations = d.list(limits::COMMAND_OPERATIONS_MAX, Operation::decode)?;
    d.finish()?;
    Ok(operations)
}

impl<'a> Operation<'a> {
    /// Bytes of a message's envelopes, which are nearly all of it.
    fn envelope_bytes(&self) -> usize {
        let Self::Append(message) = self else {
            return 0;
        };
        let sizes = message.sections.iter().map(|section| section.envelope.len());
        sizes.sum()
    }

    fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        match d.u8()? {
            1 => Ok(Self::Create(CreateConversation::decode(d)?)),
            2 => Ok(Self::Append(Append::decode(d)?)),
            3 => Ok(Self::Close {
                conversation: ConversationId(d.array()?),
                time: TimeMs(d.varint()?),
            }),
            10 => Ok(Self::Purge(Purge::decode(d)?)),
            20 => Ok(Self::Edit(Edit::decode(d)?)),
            21 => Ok(Self::Redact(Redact::decode(d)?)),
            22 => Ok(Self::StoreChunk(StoreChunk::decode(d)?)),
            23 => Ok(Self::DropUpload(DropUpload::decode(d)?)),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

impl Purge {
    fn encode(&self, e: &mut Encoder) {
        e.varint(self.first).varint(self.keys.len() as u64);
        self.keys.iter().for_each(|kid| {
            e.fixed(kid.as_bytes());
        });
    }

    fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            first: d.varint()?,
            keys: d.list(limits::PURGE_KEYS_MAX, |d| Ok(Kid(d.array()?)))?,
        })
    }
}

impl<'a> CreateConversation<'a> {
    fn encode(&self, e: &mut Encoder) {
        e.fixed(self.id.as_bytes())
            .u8(self.profile as u8)
            .fixed(self.principal.as_bytes());
        e.fixed(self.tenant.as_bytes())
            .varint(self.time.0)
            .u8(self.retention.0)
            .varint(self.purposes.len() as u64);
        self.purposes.iter().for_each(|purpose| {
            e.text(purpose);
        });
        e.bytes(self.sealed).varint(self.participants.len() as u64);
        self.participants
            .iter()
            .for_each(|participant| participant.encode(e));
    }

    fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            id: ConversationId(d.array()?),
            profile: Profile::from_tag(d.u8()?)?,
            principal: Kid(d.array()?),
            tenant: Kid(d.array()?),
            time: TimeMs(d.varint()?),
            retention: RetentionClass(d.u8()?),
            purposes: d.list(limits::PURPOSES_MAX, |d| d.text())?,
            sealed: d.bytes()?,
            participants: d.list(limits::PARTICIPANTS_MAX, NewParticipant::decode)?,
        })
    }
}

impl<'a> NewParticipant<'a> {
    fn encode(&self, e: &mut Encoder) {
        e.fixed(self.kid.as_bytes())
            .u8(self.kind as u8)
            .bytes(self.sealed);
    }

    fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            kid: Kid(d.array()?),
            kind: ParticipantKind::from_tag(d.u8()?)?,
            sealed: d.bytes()?,
        })
    }
}

impl<'a> Append<'a> {
    fn encode(&self, e: &mut Encoder) {
        e.fixed(self.conversation.as_bytes())
            .fixed(self.id.as_bytes())
            .varint(self.time.0);
        match &self.author {
            ParticipantRef::Number(number) => {
                e.u8(0).varint(u64::from(*number));
            }
            ParticipantRef::New(participant) => participant.encode(e.u8(1)),
        }
        e.u8(self.purpose).varint(self.sections.len() as u64);
        self.sections.iter().for_each(|section| section.encode(e));
        Taken::encode_all(&self.attachments, e);
        match self.after {
            None => e.u8(0),
            Some(after) => e.u8(1).fixed(after.as_bytes()),
        };
    }

    fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            conversation: ConversationId(d.array()?),
            id: MessageId(d.array()?),
            time: TimeMs(d.varint()?),
            author: match d.u8()? {
                0 => ParticipantRef::Number(d.varint_u32()?),
                1 => ParticipantRef::New(NewParticipant::decode(d)?),
                unknown => return Err(DecodeError::UnknownTag(unknown)),
            },
            purpose: d.u8()?,
            sections: d.list(limits::PARTS_MAX, Section::decode)?,
            attachments: Taken::decode_all(d)?,
            after: match d.u8()? {
                0 => None,
                1 => Some(MessageId(d.array()?)),
                unknown => return Err(DecodeError::UnknownTag(unknown)),
            },
        })
    }
}

impl<'a> Section<'a> {
    /// Whether the conversation has the key set, if it is named by number.
    pub(super) fn is_known(&self, head: &HeadRow) -> bool {
        match self.keys {
            KeySetRef::Number(number) => number < head.key_sets,
            KeySetRef::Inline { .. } => true,
        }
    }

    pub(super) fn encode(&self, e: &mut Encoder) {
        match &self.keys {
            KeySetRef::Number(number) => {
                e.u8(0).varint(u64::from(*number));
            }
            KeySetRef::Inline { day, refs } => refs.encode(e.u8(1).varint(u64::from(day.0))),
        }
        e.bytes(self.envelope);
    }

    pub(super) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        let keys = match d.u8()? {
            0 => KeySetRef::Number(d.varint_u32()?),
            1 => KeySetRef::Inline {
                day: Day(d.varint_u32()?),
                refs: KeyRefs::decode(d)?,
            },
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        Ok(Self {
            keys,
            envelope: d.bytes()?,
        })
    }
}
