//! Commands of a data group. Everything in them is encrypted, random or public.

use eunoe_types::{
    ConversationId, Day, DecodeError, Decoder, Encoder, KeyRefs, Kid, MessageId, RetentionClass, TimeMs,
    limits,
};

use super::append_options::AppendOptions;
use super::attach::{AttachmentLink, DropUpload, StoreChunk};
use super::batch::Batch;
use super::desk::command::DeskAction;
use super::revise::{Edit, Redact};
use super::row::{HeadRow, ParticipantKind, Profile};
use super::split::row::SplitStep;
use crate::FORMAT;
use crate::record::RecordWrite;

/// One operation of a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation<'a> {
    /// Creates a conversation, unless it already exists.
    Create(CreateConversation<'a>),
    /// Appends a message, unless it already exists.
    Append(Append<'a>),
    /// Closes a conversation: it stays readable but rejects appends.
    Close {
        /// The conversation.
        conversation: ConversationId,
        /// Time on the edge's clock.
        time: TimeMs,
    },
    /// Removes ciphertext of erased keys, up to the budget of one operation.
    Purge(Purge),
    /// Replaces a message's content, unless this edit was already applied.
    Edit(Edit<'a>),
    /// Removes a message's content.
    Redact(Redact),
    /// Adds a chunk to an attachment, unless it is already stored.
    StoreChunk(StoreChunk<'a>),
    /// Drops an attachment that no message has linked.
    DropUpload(DropUpload),
    /// Like [`Edit`](Self::Edit), but also in a closed conversation.
    Rectify(Edit<'a>),
    /// Stores and deletes records, all or none.
    WriteRecords(Vec<RecordWrite>),
    /// Like [`Append`](Self::Append), for a private note, or a message with its original time or a parent.
    AppendWith(Append<'a>, AppendOptions),
    /// Changes a conversation other than in its messages.
    Desk(ConversationId, DeskAction<'a>),
    /// Starts the activity index, or lists the next batch of conversations in it.
    BuildIndex,
    /// Takes the group one step through a split.
    Split(SplitStep),
    /// Appends several messages, all or none, unless all already exist.
    Batch(Batch<'a>),
    /// Another operation, if its conversation has this version or the operation changes nothing. The other one is a
    /// closing, an edit, a rectification, a redaction or a desk action.
    AtVersion(u64, Box<Operation<'a>>),
    /// Increments a conversation's version, so that no change that was checked earlier is applied later.
    RaiseVersion(ConversationId),
}

/// Erased keys to purge. All erased keys have sequence numbers from 1, which are the same in every group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purge {
    /// The sequence number of the first key.
    pub first: u64,
    /// The keys, in sequence order.
    pub keys: Vec<Kid>,
}

/// A new conversation.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateConversation<'a> {
    /// Its id, which is the kid of its key.
    pub id: ConversationId,
    /// Determines whose keys encrypt its parts.
    pub profile: Profile,
    /// The kid of the principal (SUPPORT) or of the conversation (PEER).
    pub principal: Kid,
    /// The kid of the tenant's key.
    pub tenant: Kid,
    /// Time on the edge's clock.
    pub time: TimeMs,
    /// Its retention class.
    pub retention: RetentionClass,
    /// Names of processing purposes, chosen by the tenant. Not personal data.
    pub purposes: Vec<&'a str>,
    /// Title and external reference, encrypted.
    pub sealed: &'a [u8],
    /// The participants. In a SUPPORT conversation, the first is the principal.
    pub participants: Vec<NewParticipant<'a>>,
}

/// A participant who joins the conversation.
#[derive(Clone, Debug, PartialEq)]
pub struct NewParticipant<'a> {
    /// The kid of the person's key.
    pub kid: Kid,
    /// The role.
    pub kind: ParticipantKind,
    /// The person's reference, encrypted under the person's own key.
    pub sealed: &'a [u8],
}

/// A message to append.
#[derive(Clone, Debug, PartialEq)]
pub struct Append<'a> {
    /// The conversation.
    pub conversation: ConversationId,
    /// A MAC of the request id, or random.
    pub id: MessageId,
    /// Time on the edge's clock. `apply` makes it monotonic.
    pub time: TimeMs,
    /// The author.
    pub author: ParticipantRef<'a>,
    /// Index into the conversation's purposes.
    pub purpose: u8,
    /// Encrypted content.
    pub sections: Vec<Section<'a>>,
    /// Attachments that its parts refer to.
    pub attachments: Vec<AttachmentLink>,
    /// A message that must already be in the conversation: the preceding message of a stream, if that is not
    /// acknowledged yet. This keeps a stream in order across retries and leader changes.
    pub after: Option<Predecessor>,
}

/// The message that an append must follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Predecessor {
    /// Its id.
    pub id: MessageId,
    /// Its [fingerprint](Self::fingerprint), if an earlier call's message with the same id does not count.
    pub fingerprint: Option<[u8; 8]>,
}

impl Predecessor {
    /// Returns the end of a message's first envelope. It is part of the authentication tag, and so differs
    /// between encryptions.
    pub fn fingerprint(envelope: &[u8]) -> Option<[u8; 8]> {
        envelope.last_chunk().copied()
    }
}

impl From<MessageId> for Predecessor {
    fn from(id: MessageId) -> Self {
        Self {
            id,
            fingerprint: None,
        }
    }
}

/// The author of a message.
#[derive(Clone, Debug, PartialEq)]
pub enum ParticipantRef<'a> {
    /// A participant that the proposer knows by number.
    Number(u32),
    /// A participant who may be new. An existing participant keeps their number.
    New(NewParticipant<'a>),
}

/// Parts of a message that need the same keys, encrypted together.
#[derive(Clone, Debug, PartialEq)]
pub struct Section<'a> {
    /// The keys that they need.
    pub keys: KeySetRef,
    /// The envelope.
    pub envelope: &'a [u8],
}

/// The keys of a section. This affects only storage: key derivation uses the expanded list
/// (docs/design/erasure.md, rule R11).
#[derive(Clone, Debug, PartialEq)]
pub enum KeySetRef {
    /// A set that the conversation already has.
    Number(u32),
    /// A set that may be new.
    Inline {
        /// The day of its bucket.
        day: Day,
        /// The keys.
        refs: KeyRefs,
    },
}

/// Encodes one operation. Commands are assembled from encoded operations without decoding them again.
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
        Operation::Rectify(edit) => edit.encode(e.u8(24)),
        Operation::WriteRecords(writes) => RecordWrite::encode_all(writes, e.u8(30)),
        Operation::AppendWith(append, options) => {
            append.encode(e.u8(31));
            options.encode(&mut e);
        }
        Operation::Desk(conversation, action) => action.encode(conversation, e.u8(32)),
        Operation::BuildIndex => drop(e.u8(33)),
        Operation::Batch(batch) => batch.encode(e.u8(34)),
        Operation::AtVersion(version, inner) => {
            e.u8(35).varint(*version).fixed(&encode_operation(inner));
        }
        Operation::RaiseVersion(conversation) => drop(e.u8(36).fixed(conversation.as_bytes())),
        Operation::Split(step) => step.encode(e.u8(40)),
    }
    e.finish()
}

/// Assembles encoded operations into a command.
pub fn encode_command<'a>(operations: impl ExactSizeIterator<Item = &'a [u8]> + Clone) -> Vec<u8> {
    let bytes: usize = operations.clone().map(<[u8]>::len).sum();
    // The version and the count need three bytes.
    let mut e = Encoder::with_capacity(3 + bytes);
    e.u8(FORMAT).varint(operations.len() as u64);
    operations.for_each(|operation| {
        e.fixed(operation);
    });
    e.finish()
}

/// Decodes the operations of a command, in order.
///
/// # Errors
///
/// If the bytes are not a valid command.
pub fn decode_command(command: &[u8]) -> Result<Vec<Operation<'_>>, DecodeError> {
    let mut d = Decoder::new(command);
    crate::known_format(&mut d)?;
    let operations = d.list(limits::COMMAND_OPERATIONS_MAX, Operation::decode)?;
    d.finish()?;
    Ok(operations)
}

impl<'a> Operation<'a> {
    /// Returns the size of a message's envelopes, which make up nearly all of it.
    fn envelope_bytes(&self) -> usize {
        let (Self::Append(message) | Self::AppendWith(message, _)) = self else {
            return 0;
        };
        let sizes = message.sections.iter().map(|section| section.envelope.len());
        sizes.sum()
    }

    fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        match d.u8()? {
            35 => match (d.varint()?, d.u8()?) {
                (version, tag @ (3 | 20 | 21 | 24 | 32)) => {
                    Ok(Self::AtVersion(version, Box::new(Self::decode_plain(tag, d)?)))
                }
                (_, other) => Err(DecodeError::UnknownTag(other)),
            },
            tag => Self::decode_plain(tag, d),
        }
    }

    fn decode_plain(tag: u8, d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        match tag {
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
            24 => Ok(Self::Rectify(Edit::decode(d)?)),
            30 => Ok(Self::WriteRecords(RecordWrite::decode_all(d, false)?)),
            31 => Ok(Self::AppendWith(Append::decode(d)?, AppendOptions::decode(d)?)),
            32 => Ok(Self::Desk(ConversationId(d.array()?), DeskAction::decode(d)?)),
            33 => Ok(Self::BuildIndex),
            34 => Ok(Self::Batch(Batch::decode(d)?)),
            36 => Ok(Self::RaiseVersion(ConversationId(d.array()?))),
            40 => Ok(Self::Split(SplitStep::decode(d)?)),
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
    pub(super) fn encode(&self, e: &mut Encoder) {
        e.fixed(self.kid.as_bytes())
            .u8(self.kind as u8)
            .bytes(self.sealed);
    }

    pub(super) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            kid: Kid(d.array()?),
            kind: ParticipantKind::from_tag(d.u8()?)?,
            sealed: d.bytes()?,
        })
    }
}

impl<'a> Append<'a> {
    pub(super) fn encode(&self, e: &mut Encoder) {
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
        AttachmentLink::encode_all(&self.attachments, e);
        match self.after {
            None => e.u8(0),
            Some(Predecessor {
                id,
                fingerprint: None,
            }) => e.u8(1).fixed(id.as_bytes()),
            Some(Predecessor {
                id,
                fingerprint: Some(end),
            }) => e.u8(2).fixed(id.as_bytes()).fixed(&end),
        };
    }

    pub(super) fn decode(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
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
            attachments: AttachmentLink::decode_all(d)?,
            after: match d.u8()? {
                0 => None,
                tag @ (1 | 2) => Some(Predecessor {
                    id: MessageId(d.array()?),
                    fingerprint: (tag == 2).then(|| d.array()).transpose()?,
                }),
                unknown => return Err(DecodeError::UnknownTag(unknown)),
            },
        })
    }
}

impl<'a> Section<'a> {
    /// Whether the conversation has the key set. Always true for an inline set.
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
