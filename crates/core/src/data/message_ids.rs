//! Finds a message by its id, which every append does to recognise a retry (ADR 0067).
//!
//! The head has two bytes of the ids of a conversation's first messages, so most appends read and write no other row
//! for this. Each later message has a row of its own, and so has every message of a conversation from before cluster
//! version 18.

use eunoe_types::{ConversationId, DecodeError, Decoder, Encoder, Fault, MessageId, Seq};

use super::row::{HeadRow, MessageIdRow, MessageRow};
use crate::encoding::Field;
use crate::{StateView, Txn};

const SHORT_BYTES: usize = 2;

/// The start of the ids of a conversation's first messages, in their order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShortIds(Vec<u8>);

impl ShortIds {
    /// The most that a head has. With them, it still fits into a node's row cache.
    pub const MAX: u64 = 64;

    /// The number of messages that it covers.
    pub fn count(&self) -> u64 {
        (self.0.len() / SHORT_BYTES) as u64
    }

    /// Returns the messages that may have this id.
    pub(super) fn candidates(&self, id: &MessageId) -> impl Iterator<Item = Seq> {
        let (shorts, _) = self.0.as_chunks::<SHORT_BYTES>();
        let numbered = (1..).map(Seq).zip(shorts);
        numbered.filter_map(|(seq, short)| id.0.starts_with(short).then_some(seq))
    }

    /// Adds the next message, and returns whether there was room.
    pub(super) fn push(&mut self, id: &MessageId) -> bool {
        let has_room = self.count() < Self::MAX;
        if has_room {
            self.0.extend_from_slice(&id.0[..SHORT_BYTES]);
        }
        has_room
    }
}

impl<'a> Field<'a> for ShortIds {
    fn put(&self, e: &mut Encoder) {
        e.bytes(&self.0);
    }

    fn take(d: &mut Decoder<'a>) -> Result<Self, DecodeError> {
        let bytes = d.bytes()?;
        if bytes.len() % SHORT_BYTES != 0 || (bytes.len() / SHORT_BYTES) as u64 > Self::MAX {
            return Err(DecodeError::Range);
        }
        // With room for the message that an append adds.
        let mut ids = Vec::with_capacity(bytes.len() + SHORT_BYTES);
        ids.extend_from_slice(bytes);
        Ok(Self(ids))
    }
}

impl HeadRow {
    /// Whether a message's id has a row of its own.
    pub(super) fn has_id_row(&self, seq: Seq) -> bool {
        seq.0 > self.short_ids.as_ref().map_or(0, ShortIds::count)
    }
}

/// Returns the sequence number of a message in the conversation with this head.
pub(super) fn find<E: From<Fault> + From<DecodeError>>(
    view: &dyn StateView,
    conversation: &ConversationId,
    head: &HeadRow,
    id: &MessageId,
) -> Result<Option<Seq>, E> {
    let Some(short_ids) = &head.short_ids else {
        return find_own_row(view, conversation, id);
    };
    for seq in short_ids.candidates(id) {
        if let Some(row) = view.get(&MessageRow::key(conversation, seq))?
            && MessageRow::decode(&row)?.id == *id
        {
            return Ok(Some(seq));
        }
    }
    if !head.has_id_row(head.last_seq) {
        return Ok(None);
    }
    find_own_row(view, conversation, id)
}

/// Returns the sequence number of a message whose id has a row of its own.
pub(super) fn find_own_row<E: From<Fault> + From<DecodeError>>(
    view: &dyn StateView,
    conversation: &ConversationId,
    id: &MessageId,
) -> Result<Option<Seq>, E> {
    match view.get(&MessageIdRow::key(conversation, id))? {
        Some(row) => Ok(Some(MessageIdRow::decode(&row)?.seq)),
        None => Ok(None),
    }
}

/// Records the id of the head's last message. The caller writes the head.
pub(super) fn add(txn: &mut Txn<'_>, conversation: &ConversationId, head: &mut HeadRow, id: &MessageId) {
    let is_in_head = head.short_ids.as_mut().is_some_and(|ids| ids.push(id));
    if !is_in_head {
        let row = MessageIdRow { seq: head.last_seq };
        txn.put(MessageIdRow::key(conversation, id).to_vec(), row.encode());
    }
}
