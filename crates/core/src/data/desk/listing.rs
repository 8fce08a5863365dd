//! The rows of the activity index.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Kid, TimeMs, limits};

use crate::{FORMAT, known_format, table};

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

impl IndexRow {
    pub(super) const KEY: [u8; 1] = [table::INDEX];

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(32);
        e.u8(FORMAT).varint(self.changes).u8(u8::from(self.is_complete));
        e.fixed(self.after.as_ref().map_or(&[], |id| id.as_bytes()));
        e.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            changes: d.varint()?,
            is_complete: d.flag()?,
            after: (!d.is_empty())
                .then(|| d.array().map(ConversationId))
                .transpose()?,
        };
        d.finish()?;
        Ok(row)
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
    /// See [`HeadRow::activity`](crate::data::HeadRow::activity).
    pub(super) time: TimeMs,
    pub(super) change: u64,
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

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::with_capacity(48 + 16 * self.agents.len());
        e.u8(FORMAT)
            .fixed(self.tenant.as_bytes())
            .varint(u64::from(self.participants));
        e.varint(self.created.0).varint(self.time.0).varint(self.change);
        e.varint(self.agents.len() as u64);
        for kid in &self.agents {
            e.fixed(kid.as_bytes());
        }
        e.finish()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let row = Self {
            tenant: Kid(d.array()?),
            participants: d.varint_u32()?,
            created: TimeMs(d.varint()?),
            time: TimeMs(d.varint()?),
            change: d.varint()?,
            agents: d.list(limits::PARTICIPANTS_MAX, |d| d.array().map(Kid))?,
        };
        d.finish()?;
        Ok(row)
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
