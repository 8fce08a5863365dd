//! Rows of a data group: their keys and versioned values. None contains plaintext.

mod message;

use eunoe_types::{
    ConversationId, Day, DecodeError, Decoder, Encoder, KeyRefs, Kid, RetentionClass, Seq, TimeMs, limits,
};

use super::message_ids::ShortIds;
use crate::encoding::{Inserted, List, PlusOne, Trailing, fields, row, value, variants};
use crate::{FORMAT, known_format, table};

pub(super) use message::MessageFields;
pub(super) use message::MessageIdRow;
pub use message::{MessageRow, StoredSection};

/// Determines whose keys encrypt the parts of a conversation (docs/design/erasure.md, rule R7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Profile {
    /// The principal owns every part.
    Support = 1,
    /// Authors own their parts.
    Peer = 2,
}

value! { Profile: |it, e| e.u8(*it as u8), |d| Self::from_tag(d.u8()?) }

impl Profile {
    /// Returns the profile with this stored tag.
    pub fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        match tag {
            1 => Ok(Self::Support),
            2 => Ok(Self::Peer),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

/// The role of a participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum ParticipantKind {
    /// The person served.
    Visitor = 1,
    /// A person who provides the service.
    Agent = 2,
    /// A program.
    Bot = 3,
}

value! { ParticipantKind: |it, e| e.u8(*it as u8), |d| Self::from_tag(d.u8()?) }

impl ParticipantKind {
    /// Returns the kind with this stored tag.
    pub fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        match tag {
            1 => Ok(Self::Visitor),
            2 => Ok(Self::Agent),
            3 => Ok(Self::Bot),
            unknown => Err(DecodeError::UnknownTag(unknown)),
        }
    }
}

/// The lifecycle state of a conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConversationState {
    /// Accepts messages.
    Open,
    /// Rejects messages since this time.
    Closed(TimeMs),
}

variants! {
    ConversationState {
        1 => Open,
        2 => Closed(time),
    }
}

/// The immutable part of a conversation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConversationRow {
    /// Determines whose keys encrypt its parts.
    pub profile: Profile,
    /// The kid of the principal (SUPPORT) or of the conversation (PEER).
    pub principal: Kid,
    /// The kid of the tenant's key.
    pub tenant: Kid,
    /// When it was created.
    pub created: TimeMs,
    /// Its retention class.
    pub retention: RetentionClass,
    /// Names of its purposes.
    pub purposes: Vec<String>,
    /// Title and external reference, encrypted. Empty once one of their keys is erased and purged.
    pub sealed: Vec<u8>,
}

row! {
    ConversationRow {
        profile,
        principal,
        tenant,
        created,
        retention,
        purposes: List(limits::PURPOSES_MAX),
        sealed,
    }
}

/// The mutable part of a conversation: one small row, written once per batch regardless of the number of
/// messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeadRow {
    /// Sequence number of the last message, or 0 if there is none.
    pub last_seq: Seq,
    /// The time of the last message, or of creation.
    pub last_time: TimeMs,
    /// Number of participants. They are numbered from 0.
    pub participants: u32,
    /// Number of key sets. They are numbered from 0.
    pub key_sets: u32,
    /// The key sets that messages may refer to by number.
    pub usable: UsableKeySets,
    /// Number of message revisions. They are numbered from 1.
    pub revisions: u64,
    /// `None` if all ids have rows of their own, or the conversation's messages are deleted.
    pub short_ids: Option<ShortIds>,
    /// Open or closed.
    pub state: ConversationState,
    /// If the last message is an annotation, the time of the last one that is not.
    pub before_annotations: Option<TimeMs>,
}

row! {
    HeadRow {
        last_seq,
        last_time,
        participants,
        key_sets,
        revisions,
        usable,
        short_ids: Inserted(0xff),
        state,
        before_annotations: Trailing,
    }
}

/// The key sets that messages may refer to by number: those of the two newest days, in the order in which
/// days appeared in the conversation. This keeps the messages that use a set close together, regardless of
/// clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UsableKeySets {
    /// The newest day so far.
    pub newest: Day,
    /// The first set of that day.
    pub newest_from: u32,
    /// The first usable set.
    pub from: u32,
    /// Sets before this one may be erased.
    pub erased_before: u32,
}

fields! { UsableKeySets { newest, newest_from, from, erased_before } }

/// A participant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParticipantRow {
    /// The kid of the person's key.
    pub kid: Kid,
    /// The role.
    pub kind: ParticipantKind,
    /// The person's reference, encrypted under the person's own key. Empty once one of its keys is erased and
    /// purged.
    pub sealed: Vec<u8>,
}

/// A numbered list of key refs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeySetRow {
    /// The day of its bucket.
    pub day: Day,
    /// The keys.
    pub refs: KeyRefs,
    /// The message with which the set was added.
    pub first: Seq,
    /// The first set that was usable at that time.
    pub usable_from: u32,
    /// Whether one of its keys is erased, and its ciphertext is being or has been purged.
    pub erased: bool,
}

row! { KeySetRow { day, refs, first, usable_from, erased } }

impl ConversationRow {
    pub(super) fn key(id: &ConversationId) -> Vec<u8> {
        table::key(table::CONVERSATION, &[id.as_bytes()])
    }
}

impl HeadRow {
    /// The time of the last message that is not an annotation, or of creation.
    pub fn activity(&self) -> TimeMs {
        self.before_annotations.unwrap_or(self.last_time)
    }

    pub(super) fn key(id: &ConversationId) -> Vec<u8> {
        table::key(table::HEAD, &[id.as_bytes()])
    }
}

impl UsableKeySets {
    /// Updates the usable range for the new set `number`, which belongs to `day`.
    pub(super) fn note(&mut self, number: u32, day: Day) {
        if day > self.newest {
            self.from = self.newest_from;
            self.newest = day;
            self.newest_from = number;
        }
    }
}

impl ParticipantRow {
    pub(super) fn key(id: &ConversationId, number: u32) -> Vec<u8> {
        table::key(table::PARTICIPANT, &[id.as_bytes(), &number.to_be_bytes()])
    }

    pub(super) fn encode(kid: &Kid, kind: ParticipantKind, sealed: &[u8]) -> Vec<u8> {
        let mut e = Encoder::with_capacity(20 + sealed.len());
        e.u8(FORMAT).fixed(kid.as_bytes()).u8(kind as u8).bytes(sealed);
        e.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            kid: Kid(d.array()?),
            kind: ParticipantKind::from_tag(d.u8()?)?,
            sealed: d.bytes()?.to_vec(),
        };
        d.finish()?;
        Ok(row)
    }
}

impl KeySetRow {
    pub(super) fn key(id: &ConversationId, number: u32) -> Vec<u8> {
        table::key(table::KEY_SET, &[id.as_bytes(), &number.to_be_bytes()])
    }
}

/// Records that a kid participates in, or owns parts of, a conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SubjectRow {
    /// The participant number, or `None` for a person whom parts are only about.
    pub(super) participant: Option<u32>,
}

row! { SubjectRow { participant: PlusOne } }

impl SubjectRow {
    pub(super) fn key(kid: &Kid, conversation: &ConversationId) -> Vec<u8> {
        table::key(table::SUBJECT, &[kid.as_bytes(), conversation.as_bytes()])
    }
}
