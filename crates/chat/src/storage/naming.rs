//! How callers and records name a conversation and its people.

use eunoe_core::data::ParticipantKind;
use eunoe_core::record::{Collection, RecordName};
use eunoe_types::{ConversationId, Kid};

/// A person as identified by a caller.
#[derive(Clone, PartialEq, Eq)]
pub struct Person {
    /// The tenant's reference for the person.
    pub subject: String,
    /// The role.
    pub kind: ParticipantKind,
}

/// How a caller identifies a conversation.
#[derive(Clone)]
pub enum ConversationName {
    /// By the server's id.
    Id(ConversationId),
    /// By the tenant's own reference.
    ExternalRef(String),
}

/// Returns the prefix of the names of a conversation's labels and fields. Before release 0.2.0, it named their
/// only record.
pub fn details_name(id: &ConversationId) -> RecordName {
    RecordName::new(Collection::Details, id.kid(), [])
}

/// Returns the name of the labels and fields for a purpose. Each purpose key has its own record, so that a new start
/// overwrites nothing that a hold keeps.
pub fn purpose_details_name(id: &ConversationId, purpose: u8, key: Option<Kid>) -> RecordName {
    RecordName::new(
        Collection::Details,
        id.kid(),
        Vec::from_iter([purpose].into_iter().chain(key.into_iter().flat_map(|key| key.0))),
    )
}

/// The name of the record with a participant's read marker.
pub fn marker_name(id: &ConversationId, participant: u32) -> RecordName {
    RecordName::new(Collection::ReadMarker, id.kid(), participant.to_be_bytes())
}
