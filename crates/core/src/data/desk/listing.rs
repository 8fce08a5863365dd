//! The rows of the activity index.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Fault, Kid, TimeMs, limits};

use super::journal::Journal;
use super::route::Route;
use crate::encoding::{Field, Form as _, List, Trailing, decode_whole, encode_whole, row};
use crate::state_view::decoded;
use crate::{StateView, Txn, table};

/// The progress of a group's index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexRow {
    /// The number of the group's last change. Each conversation is listed under the number of its own last.
    pub changes: u64,
    /// Whether every conversation is listed.
    pub is_complete: bool,
    /// Until then, the conversation up to which all are.
    pub(super) after: Option<ConversationId>,
    /// Present once messages are journalled. Only a complete index has a journal.
    pub(super) journal: Option<Journal>,
}

impl Field<'_> for IndexRow {
    fn put(&self, e: &mut Encoder) {
        self.changes.put(e);
        self.is_complete.put(e);
        Trailing.put_as(&self.after, e);
        Trailing.put_as(&self.journal, e);
    }

    fn take(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut row = Self {
            changes: Field::take(d)?,
            is_complete: Field::take(d)?,
            ..Self::default()
        };
        match row.is_complete {
            true => row.journal = Trailing.take_as(d)?,
            false => row.after = Trailing.take_as(d)?,
        }
        Ok(row)
    }
}

impl IndexRow {
    pub(super) const KEY: [u8; 1] = [table::INDEX];

    /// Whether messages are journalled.
    pub fn has_journal(&self) -> bool {
        self.journal.is_some()
    }

    pub(in crate::data) fn read(view: &dyn StateView) -> Result<Option<Self>, Fault> {
        decoded(view, &Self::KEY, Self::decode)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        encode_whole(self)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode_whole(bytes)
    }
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
    /// See [`HeadRow::activity`](crate::data::HeadRow::activity). The journal may have a later one.
    pub(super) time: TimeMs,
    pub(super) change: u64,
    pub(super) route: Option<Route>,
}

row! {
    Listing {
        tenant,
        participants,
        created,
        time,
        change,
        agents: List(limits::PARTICIPANTS_MAX),
        route: Trailing,
    }
}

impl Listing {
    pub(super) fn key(id: &ConversationId) -> Vec<u8> {
        table::key(table::LISTING, &[id.as_bytes()])
    }

    pub(super) fn read(view: &dyn StateView, id: &ConversationId) -> Result<Option<Self>, Fault> {
        decoded(view, &Self::key(id), Self::decode)
    }

    /// Stores it, with the rows that list the conversation.
    pub(super) fn insert(&self, txn: &mut Txn<'_>, id: &ConversationId) {
        for key in self.activity_keys(id) {
            txn.put(key, self.created.0.to_be_bytes().to_vec());
        }
        txn.put(change_key(&self.tenant, self.change), id.0.to_vec());
        txn.put(Self::key(id), self.encode());
    }

    /// Deletes the rows that list the conversation.
    pub(super) fn unlist(&self, txn: &mut Txn<'_>, id: &ConversationId) {
        self.activity_keys(id).for_each(|key| txn.delete(key));
        txn.delete(change_key(&self.tenant, self.change));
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
