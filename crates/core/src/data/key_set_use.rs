//! Out-of-order key-set references. Appended messages lie in a range that starts where their key set was
//! added, and a purge finds them there. Edits and attachments can be anywhere, so each has an index row under
//! its key set.

use eunoe_types::{AttachmentId, ConversationId, DecodeError, Decoder, Seq};

use crate::table;

/// Something encrypted under a key set, other than a message as originally appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OutOfOrderUse {
    /// The edited content of the message with this sequence number.
    Edit(Seq),
    /// The chunks of an attachment.
    Attachment(AttachmentId),
}

impl OutOfOrderUse {
    /// Row key prefix of all uses of a key set.
    pub(super) fn prefix(conversation: &ConversationId, key_set: u32) -> Vec<u8> {
        let key_set = key_set.to_be_bytes();
        table::key(table::OUT_OF_ORDER_USE, &[conversation.as_bytes(), &key_set])
    }

    /// Returns the row key. The row's value is empty.
    pub(super) fn key(self, conversation: &ConversationId, key_set: u32) -> Vec<u8> {
        let mut key = Self::prefix(conversation, key_set);
        match self {
            Self::Edit(seq) => key.extend_from_slice(&seq.0.to_be_bytes()),
            Self::Attachment(id) => key.extend_from_slice(id.as_bytes()),
        }
        key
    }

    /// Parses a row key. Its length distinguishes edits from attachments.
    pub(super) fn read(key: &[u8]) -> Result<(ConversationId, u32, Self), DecodeError> {
        let mut d = Decoder::new(key.get(1..).unwrap_or_default());
        let conversation = ConversationId(d.array()?);
        let key_set = u32::from_be_bytes(d.array()?);
        let used = match key.len() {
            29 => Self::Edit(Seq(u64::from_be_bytes(d.array()?))),
            _ => Self::Attachment(AttachmentId(d.array()?)),
        };
        d.finish()?;
        Ok((conversation, key_set, used))
    }
}
