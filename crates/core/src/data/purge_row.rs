//! Purge rows: erased keys, purge progress, and the index of conversations by closing time.

use eunoe_types::{ConversationId, DecodeError, Decoder, Kid, RetentionClass, Seq, TimeMs};

use crate::encoding::{fields, row};
use crate::table;

/// Progress of the purge.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PurgeRow {
    /// Sequence number of the last erased key that is fully purged.
    pub(super) done: u64,
    /// If the next key is a conversation's key: whether that conversation is done.
    pub(super) own_done: bool,
    /// The position in the conversation that is being purged of the next key.
    pub(super) cursor: Option<PurgeCursor>,
}

row! { PurgeRow { done, own_done, cursor } }

/// Purge progress within one conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PurgeCursor {
    /// The conversation.
    pub(super) conversation: ConversationId,
    /// The next key set to check.
    pub(super) set: u32,
    /// The next and the last message to check. The range is empty if the second is smaller.
    pub(super) messages: (Seq, Seq),
}

fields! { PurgeCursor { conversation, set, messages } }

impl PurgeCursor {
    /// Returns a cursor at the start of a conversation.
    pub(super) fn start(conversation: ConversationId) -> Self {
        Self {
            conversation,
            set: 0,
            messages: (Seq(u64::MAX), Seq(0)),
        }
    }
}

impl PurgeRow {
    pub(super) fn key() -> Vec<u8> {
        table::key(table::PURGE, &[])
    }
}

/// Row key that marks a key as erased.
pub(super) fn erased_marker_key(kid: &Kid) -> Vec<u8> {
    table::key(table::ERASED_KEY, &[kid.as_bytes()])
}

/// A closed conversation that is not erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClosedConversation {
    /// The tenant's key.
    pub tenant: Kid,
    /// Its retention class.
    pub retention: RetentionClass,
    /// When it was closed.
    pub time: TimeMs,
    /// Its id.
    pub id: ConversationId,
}

fields! { ClosedConversation { tenant, retention, time, id } }

impl ClosedConversation {
    pub(super) fn key(&self) -> Vec<u8> {
        let time = self.time.0.to_be_bytes();
        let parts = [
            self.tenant.as_bytes(),
            &[self.retention.0][..],
            &time,
            self.id.as_bytes(),
        ];
        table::key(table::CLOSED, &parts)
    }

    pub(super) fn read(key: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(key.get(1..).unwrap_or_default());
        let closed = Self {
            tenant: Kid(d.array()?),
            retention: RetentionClass(d.u8()?),
            time: TimeMs(u64::from_be_bytes(d.array()?)),
            id: ConversationId(d.array()?),
        };
        d.finish()?;
        Ok(closed)
    }
}
