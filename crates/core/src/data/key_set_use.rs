//! What key sets sealed out of turn. Messages stand where their key sets came, and are found there when a key dies; edits and
//! attachments may stand anywhere, so that a row leads to each of them from its key set.

use eunoe_types::{AttachmentId, ConversationId, DecodeError, Decoder, Seq};

use crate::table;

/// Something that a key set sealed, other than a message as it was appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LaterUse {
    /// The content that an edit gave to the message at this place.
    Edit(Seq),
    /// The chunks of an attachment.
    Attachment(AttachmentId),
}

impl LaterUse {
    /// What the keys of all uses of a set begin with.
    pub(super) fn prefix(conversation: &ConversationId, key_set: u32) -> Vec<u8> {
        let key_set = key_set.to_be_bytes();
        table::key(table::LATER_USE, &[conversation.as_bytes(), &key_set])
    }

    /// The key of its row, which is empty.
    pub(super) fn key(self, conversation: &ConversationId, key_set: u32) -> Vec<u8> {
        let mut key = Self::prefix(conversation, key_set);
        match self {
            Self::Edit(seq) => key.extend_from_slice(&seq.0.to_be_bytes()),
            Self::Attachment(id) => key.extend_from_slice(id.as_bytes()),
        }
        key
    }

    /// Reads a key: the lengths tell places from attachments.
    pub(super) fn read(key: &[u8]) -> Result<(ConversationId, u32, Self), DecodeError> {
        let mut d = Decoder::new(key.get(1..).unwrap_or_default());
        let (conversation, key_set) = (ConversationId(d.array()?), u32::from_be_bytes(d.array()?));
        let used = match key.len() {
            29 => Self::Edit(Seq(u64::from_be_bytes(d.array()?))),
            _ => Self::Attachment(AttachmentId(d.array()?)),
        };
        d.finish()?;
        Ok((conversation, key_set, used))
    }
}
