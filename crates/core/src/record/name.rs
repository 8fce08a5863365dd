//! The names of records.

use eunoe_types::{DecodeError, Decoder, Kid, VirtualShard, limits};

use crate::encoding::value;
use crate::table;

/// Bytes at the start of a notification's id that identify its recipient.
pub const RECIPIENT_TAG_BYTES: usize = 8;

/// The kind of a record. The numbers are part of the on-disk format and never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Collection {
    /// A tenant's current policy and reference rule.
    Settings = 1,
    /// A version of a tenant's policy.
    Policy = 2,
    /// A subject's decisions, restriction and links.
    Status = 3,
    /// A tenant's unfinished work, by the key that it concerns.
    Job = 4,
    /// A tenant's case, without names or texts.
    Case = 5,
    /// A tenant's open case, by deadline and case id. It has no content.
    Deadline = 6,
    /// The reference and texts of a subject's case.
    CaseText = 7,
    /// The reference and note of a legal hold, owned by its target.
    HoldText = 8,
    /// What a tenant's erasure reports in addition to its keys.
    ErasureNote = 9,
    /// A tenant's notification for a recipient, other than an update.
    Outbox = 10,
    /// Which recipients have acknowledged an erasure of a tenant.
    Deliveries = 11,
    /// A tenant's personal data breach.
    Breach = 12,
    /// A tenant's unreported breach, by deadline and breach id. It has no content.
    BreachDeadline = 13,
    /// The hash and dates of a tenant's compliance document.
    Document = 14,
    /// A change of a conversation or of a subject's attributes, which a restore must not undo. It has no value.
    Journal = 15,
    /// A tenant's name.
    TenantName = 16,
    /// A tenant's quota and measured usage.
    Usage = 17,
    /// Marks a conversation whose reference has gone to a newer one. Its existence is its only content.
    FormerReference = 18,
    /// A tenant's move between clusters. One in progress has an empty id, and a completed arrival has the move's.
    Move = 19,
    /// A subject's past or current decision about a purpose.
    Decision = 32,
    /// A notice that a subject was shown.
    NoticeShown = 33,
    /// An attribute of a subject.
    Attribute = 34,
    /// An automated decision about a subject.
    AutomatedDecision = 35,
    /// A subject's lifted restriction.
    Restriction = 36,
    /// The conversation that a line of a tenant's import file became.
    ImportedLine = 37,
    /// A tenant's notification that a subject's attributes have changed.
    Update = 38,
    /// An entry of a subject's access ledger.
    Access = 39,
    /// How many people's data a reader reads. The tenant owns those of credentials that name no person.
    ReaderProfile = 40,
    /// A subject's reference.
    Reference = 41,
    /// A conversation's labels, custom fields and changed title.
    Details = 42,
    /// How far a participant has read a conversation.
    ReadMarker = 43,
    /// Since when a subject has had no conversation.
    Unused = 44,
}

value! { Collection: |it, e| e.u8(*it as u8), |d| Self::from_tag(d.u8()?) }

impl Collection {
    /// All collections.
    pub const ALL: &[Self] = &[
        Self::Settings,
        Self::Policy,
        Self::Status,
        Self::Job,
        Self::Case,
        Self::Deadline,
        Self::CaseText,
        Self::HoldText,
        Self::ErasureNote,
        Self::Outbox,
        Self::Deliveries,
        Self::Breach,
        Self::BreachDeadline,
        Self::Document,
        Self::Journal,
        Self::TenantName,
        Self::Usage,
        Self::FormerReference,
        Self::Move,
        Self::Decision,
        Self::NoticeShown,
        Self::Attribute,
        Self::AutomatedDecision,
        Self::Restriction,
        Self::ImportedLine,
        Self::Update,
        Self::Access,
        Self::ReaderProfile,
        Self::Reference,
        Self::Details,
        Self::ReadMarker,
        Self::Unused,
    ];

    /// Whether the control group stores the collection. Data groups store the others.
    pub fn is_control(self) -> bool {
        (self as u8) < Self::Decision as u8
    }

    /// Whether the policy check reads the collection, so that nodes cache it.
    pub(crate) fn is_cached(self) -> bool {
        matches!(self, Self::Settings | Self::Status | Self::Usage | Self::Move)
    }

    /// Whether a write can hide or show messages of the record's owner, so that feeds must report their conversations.
    pub(crate) fn decides_visibility(self) -> bool {
        match self {
            Self::Status => true,
            // They concern a whole tenant, for which a feed compares their version.
            Self::Settings | Self::Move => false,
            Self::Policy
            | Self::Job
            | Self::Case
            | Self::Deadline
            | Self::CaseText
            | Self::HoldText
            | Self::ErasureNote
            | Self::Outbox
            | Self::Deliveries
            | Self::Breach
            | Self::BreachDeadline
            | Self::Document
            | Self::Journal
            | Self::TenantName
            | Self::Usage
            | Self::FormerReference
            | Self::Decision
            | Self::NoticeShown
            | Self::Attribute
            | Self::AutomatedDecision
            | Self::Restriction
            | Self::ImportedLine
            | Self::Update
            | Self::Access
            | Self::ReaderProfile
            | Self::Reference
            | Self::Details
            | Self::ReadMarker
            | Self::Unused => false,
        }
    }

    /// Where the id has the shard, in a collection that is not spread by owner.
    pub(crate) fn shard_in_id(self) -> Option<usize> {
        let spread = [(Self::ImportedLine, 0), (Self::Update, RECIPIENT_TAG_BYTES)];
        spread.into_iter().find(|(it, _)| *it == self).map(|(_, at)| at)
    }

    pub(crate) fn from_tag(tag: u8) -> Result<Self, DecodeError> {
        let known = Self::ALL.iter().find(|known| **known as u8 == tag);
        known.copied().ok_or(DecodeError::UnknownTag(tag))
    }
}

/// Identifies a record. It is stored in plaintext, so the id must not name or describe a person.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordName {
    /// The kind of record.
    pub collection: Collection,
    /// The key of the tenant, subject or conversation that the record belongs to.
    pub owner: Kid,
    /// Distinguishes the owner's records in the collection.
    pub id: Vec<u8>,
}

value! { RecordName: |it, e| e.bytes(&it.key()), |d| Self::from_key(d.bytes()?) }

impl RecordName {
    /// Creates a name.
    pub fn new(collection: Collection, owner: Kid, id: impl Into<Vec<u8>>) -> Self {
        Self {
            collection,
            owner,
            id: id.into(),
        }
    }

    /// The shard of a record that a data group stores. Imported lines and updates all belong to the tenant,
    /// so a byte of the id is their shard: a random one, or that of the subject after the recipient's tag.
    pub fn shard(&self) -> VirtualShard {
        let byte = self.collection.shard_in_id().and_then(|at| self.id.get(at));
        byte.map_or(self.owner.shard(), |byte| VirtualShard(*byte))
    }

    /// The row key, to which the record's ciphertext is bound.
    pub fn key(&self) -> Vec<u8> {
        let collection = [self.collection as u8];
        table::key(table::RECORD, &[&collection, self.owner.as_bytes(), &self.id])
    }

    /// Parses a row key.
    pub fn from_key(key: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(key);
        if d.u8()? != table::RECORD {
            return Err(DecodeError::Range);
        }
        let collection = Collection::from_tag(d.u8()?)?;
        let owner = Kid(d.array()?);
        match d.rest() {
            id if id.len() <= limits::RECORD_ID_BYTES_MAX => Ok(Self::new(collection, owner, id)),
            _ => Err(DecodeError::Range),
        }
    }

    /// The key of the row that leads from `kid` to this record.
    pub(super) fn index_key(&self, kid: &Kid) -> Vec<u8> {
        [index_prefix(kid), self.key()].concat()
    }

    /// Parses the key of an index row.
    pub(super) fn from_index_key(key: &[u8]) -> Result<Self, DecodeError> {
        Self::from_key(key.get(1 + size_of::<Kid>()..).ok_or(DecodeError::Truncated)?)
    }
}

/// The prefix of the rows that lead from a key to its records.
pub(super) fn index_prefix(kid: &Kid) -> Vec<u8> {
    table::key(table::RECORD_OF_KEY, &[kid.as_bytes()])
}
