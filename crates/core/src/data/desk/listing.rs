//! The rows of the activity index.

use eunoe_types::{ConversationId, Kid, TimeMs, limits};

use crate::encoding::{List, Trailing, row};
use crate::table;

/// The progress of a group's index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexRow {
    /// The number of the group's last change. Each conversation is listed under the number of its own last.
    pub changes: u64,
    /// Whether every conversation is listed.
    pub is_complete: bool,
    /// Until then, the conversation up to which all are.
    pub(super) after: Option<ConversationId>,
}

row! { IndexRow { changes, is_complete, after: Trailing } }

impl IndexRow {
    pub(super) const KEY: [u8; 1] = [table::INDEX];
}

/// Where the index lists a conversation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Listing {
    pub(super) tenant: Kid,
    /// The agents under whom it is listed too.
    pub(super) agents: Vec<Kid>,
    /// The number of participants when `agents` was determined.
    pub(super) participants: u32,
    pub(super) created: TimeMs,
    /// See [`HeadRow::activity`](crate::data::HeadRow::activity).
    pub(super) time: TimeMs,
    pub(super) change: u64,
}

row! {
    Listing {
        tenant,
        participants,
        created,
        time,
        change,
        agents: List(limits::PARTICIPANTS_MAX),
    }
}

impl Listing {
    pub(super) fn key(id: &ConversationId) -> Vec<u8> {
        table::key(table::LISTING, &[id.as_bytes()])
    }

    /// The keys of its activity rows. Their value is the time of creation.
    pub(super) fn activity_keys(&self, id: &ConversationId) -> impl Iterator<Item = Vec<u8>> {
        let owners = [&self.tenant].into_iter().chain(&self.agents);
        owners.map(move |owner| activity_key(owner, self.time, id))
    }
}

pub(super) fn activity_key(owner: &Kid, time: TimeMs, id: &ConversationId) -> Vec<u8> {
    table::key(
        table::ACTIVITY,
        &[owner.as_bytes(), &time.0.to_be_bytes(), id.as_bytes()],
    )
}

/// The row's value is the conversation's id.
pub(super) fn change_key(tenant: &Kid, number: u64) -> Vec<u8> {
    table::key(table::CHANGE, &[tenant.as_bytes(), &number.to_be_bytes()])
}
