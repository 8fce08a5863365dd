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
use crate::encoding::{Field, Form, List, OneOf, fields, variants};
use crate::record::{RecordWrite, Writes};

/// One operation of a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Operation<'a> {
    /// Creates a conversation, unless it already exists.
    Create(CreateConversation<'a>),
    /// Like [`Create`](Self::Create), and the conversation's head keeps its first message ids.
    CreateWithShortIds(CreateConversation<'a>),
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
    /// Like [`Purge`](Self::Purge), and lists the conversations as changed. It deletes the rows by which a reader of
    /// changes who is behind would find them.
    ListedPurge(Purge),
    /// Deletes the rows of those purged keys that are conversations, up to the budget of one operation.
    DeleteErased(Purge),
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
    /// Starts to journal messages instead of moving their conversations in the index, if that is complete.
    StartJournal,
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

variants! {
    Operation<'a> {
        1 => Create(create),
        2 => Append(append),
        3 => Close { conversation, time },
        4 => CreateWithShortIds(create),
        10 => Purge(purge),
        11 => ListedPurge(purge),
        12 => DeleteErased(purge),
        20 => Edit(edit),
        21 => Redact(redact),
        22 => StoreChunk(chunk),
        23 => DropUpload(upload),
        24 => Rectify(edit),
        30 => WriteRecords(writes: Writes::OF_DATA_GROUP),
        31 => AppendWith(append, options),
        32 => Desk(conversation, action),
        33 => BuildIndex,
        34 => Batch(batch),
        35 => AtVersion(version, operation: OneOf(&[3, 20, 21, 24, 32])),
        36 => RaiseVersion(conversation),
        37 => StartJournal,
        40 => Split(step),
    }
}

/// Erased keys to purge. All erased keys have sequence numbers from 1, which are the same in every group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purge {
    /// The sequence number of the first key.
    pub first: u64,
    /// The keys, in sequence order.
    pub keys: Vec<Kid>,
}

fields! { Purge { first, keys: List(limits::PURGE_KEYS_MAX) } }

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

fields! {
    CreateConversation<'a> {
        id,
        profile,
        principal,
        tenant,
        time,
        retention,
        purposes: List(limits::PURPOSES_MAX),
        sealed,
        participants: List(limits::PARTICIPANTS_MAX),
    }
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

fields! { NewParticipant<'a> { kid, kind, sealed } }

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

impl<'a> Field<'a> for Append<'a> {
    fn put(&self, e: &mut Encoder) {
        e.fixed(self.conversation.as_bytes())
            .fixed(self.id.as_bytes())
            .varint(self.time.0);
        match &self.author {
            ParticipantRef::Number(number) => {
                e.u8(0).varint(u64::from(*number));
            }
            ParticipantRef::New(participant) => participant.put(e.u8(1)),
        }
        e.u8(self.purpose).varint(self.sections.len() as u64);
        self.sections.iter().for_each(|section| section.put(e));
        List(limits::PARTS_MAX).put_as(&self.attachments, e);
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

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            conversation: ConversationId(d.array()?),
            id: MessageId(d.array()?),
            time: TimeMs(d.varint()?),
            author: match d.u8()? {
                0 => ParticipantRef::Number(d.varint_u32()?),
                1 => ParticipantRef::New(NewParticipant::take(d)?),
                unknown => return Err(DecodeError::UnknownTag(unknown)),
            },
            purpose: d.u8()?,
            sections: d.list(limits::PARTS_MAX, Section::take)?,
            attachments: List(limits::PARTS_MAX).take_as(d)?,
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

fields! { Section<'a> { keys, envelope } }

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

variants! {
    KeySetRef {
        0 => Number(number),
        1 => Inline { day, refs },
    }
}

/// Encodes one operation. Commands are assembled from encoded operations without decoding them again.
pub fn encode_operation(operation: &Operation<'_>) -> Vec<u8> {
    let mut e = Encoder::with_capacity(256 + operation.envelope_bytes());
    operation.put(&mut e);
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
    let operations = d.list(limits::COMMAND_OPERATIONS_MAX, Operation::take)?;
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
}

impl<'a> Section<'a> {
    /// Whether the conversation has the key set. Always true for an inline set.
    pub(super) fn is_known(&self, head: &HeadRow) -> bool {
        match self.keys {
            KeySetRef::Number(number) => number < head.key_sets,
            KeySetRef::Inline { .. } => true,
        }
    }
}
