//! What a read returns for the messages of an erased conversation whose rows are [deleted](super::deletion).

use eunoe_types::{ConversationId, MessageId, Seq, TimeMs};

use super::revision_state::RevisionState;
use super::row::{HeadRow, MessageRow, StoredSection};

/// The positions of such a conversation. All have the time of its last message, and its first participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placeholders {
    pub(super) last: Seq,
    pub(super) time: TimeMs,
}

impl Placeholders {
    pub(super) fn of(head: &HeadRow) -> Self {
        Self {
            last: head.last_seq,
            time: head.activity(),
        }
    }

    /// Returns the position of the placeholder with this id.
    pub(super) fn seq_of(self, conversation: &ConversationId, id: &MessageId) -> Option<Seq> {
        let seq = Seq(u64::from_be_bytes(*id.0.last_chunk()?));
        self.message(conversation, seq)
            .filter(|row| row.id == *id)
            .map(|_| seq)
    }

    /// Returns a purged message. Its id is made of its position, because clients tell messages apart by their ids.
    pub(super) fn message(self, conversation: &ConversationId, seq: Seq) -> Option<MessageRow> {
        let mut id = conversation.0;
        id[8..].copy_from_slice(&seq.0.to_be_bytes());
        (Seq(1)..=self.last).contains(&seq).then(|| MessageRow {
            id: MessageId(id),
            time: self.time,
            participant: 0,
            purpose: 0,
            sections: vec![StoredSection {
                key_set: 0,
                envelope: Vec::new(),
            }],
            attachments: Vec::new(),
            revision_state: RevisionState::Original,
            parent: None,
        })
    }
}
