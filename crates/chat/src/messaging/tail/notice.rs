//! The events that nodes relay to each other's tails instead of storing them, and their form between nodes.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use eunoe_core::data::{
    ChildKind, KeySetRow, MessageRow, Page, Parent, ParticipantKind, ParticipantRow, RevisionState,
    StoredSection,
};
use eunoe_proto::peer::relay_notice_request::Notice as Relayed;
use eunoe_proto::peer::{RelayNoticeRequest, RelayedDraft, RelayedReadMarker};
use eunoe_types::{ConversationId, Decoder, Encoder, KeyRefs, Kid, MessageId, Seq, TimeMs, limits};

use super::sizes::FRAME_BYTES;
use crate::storage::encrypted::EncryptedPage;

/// More than the longest text needs with its padding and the people whom it is about.
const ENCRYPTED_BYTES_MAX: usize = 2 * limits::DRAFT_BYTES_MAX;

/// An event for the tails of a conversation. Its delivery is best effort.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A participant is typing or has stopped.
    Typing(TypingNotice),
    /// A participant's read marker has advanced.
    ReadMarker(ReadNotice),
    /// A bot's unfinished message.
    Draft(Arc<EncryptedDraft>),
}

/// A typing notice. It carries a participant's number, never a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TypingNotice {
    /// Number of the participant.
    pub participant: u32,
    /// Whether the participant is typing or has stopped.
    pub active: bool,
}

/// A read marker that has been stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadNotice {
    /// Number of the participant.
    pub participant: u32,
    /// The stored number of the last message that they have read.
    pub seq: Seq,
}

/// The kinds of notice that a tail gets only on request.
#[derive(Clone, Copy, Debug, Default)]
pub struct WantedNotices {
    /// Whether it gets drafts.
    pub drafts: bool,
    /// Whether it gets read markers.
    pub read_markers: bool,
}

impl WantedNotices {
    pub(super) fn includes(self, notice: &Notice) -> bool {
        match notice {
            Notice::Typing(_) => true,
            Notice::ReadMarker(_) => self.read_markers,
            Notice::Draft(_) => self.drafts,
        }
    }
}

/// A draft, under the keys of its finished message. It has its author and its keys, because the conversation may have
/// neither yet.
#[derive(PartialEq, Eq)]
pub struct EncryptedDraft {
    /// The id of the finished message.
    pub(crate) id: MessageId,
    pub(crate) number: u64,
    pub(crate) author_kid: Kid,
    /// The author's encrypted reference.
    pub(crate) author: Vec<u8>,
    pub(crate) purpose: u8,
    pub(crate) time: TimeMs,
    pub(crate) refs: KeyRefs,
    pub(crate) envelope: Vec<u8>,
    pub(crate) is_private: bool,
    /// The message that it replies to.
    pub(crate) parent: Option<MessageId>,
}

impl fmt::Debug for EncryptedDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EncryptedDraft({})", self.number)
    }
}

impl EncryptedDraft {
    /// Returns an upper bound on the size of its event.
    pub(super) fn bytes(&self) -> usize {
        FRAME_BYTES + self.envelope.len()
    }

    /// Whether it is a later draft of the same message.
    pub(super) fn supersedes(&self, other: &Self) -> bool {
        self.id == other.id && self.number > other.number
    }

    /// Returns the page that would have it as its only message, so that it takes the path of a stored one.
    pub(super) fn page(&self) -> EncryptedPage {
        let seq = Seq(0);
        let kind = ChildKind::Reply;
        let message = MessageRow {
            id: self.id,
            time: self.time,
            participant: 0,
            purpose: self.purpose,
            sections: vec![StoredSection {
                key_set: 0,
                envelope: self.envelope.clone(),
            }],
            attachments: Vec::new(),
            revision_state: RevisionState::Original,
            parent: self.parent.map(|id| Parent { id, kind }),
        };
        let author = ParticipantRow {
            kid: self.author_kid,
            kind: ParticipantKind::Bot,
            sealed: self.author.clone(),
        };
        let keys = KeySetRow {
            day: self.time.day(),
            refs: self.refs.clone(),
            first: seq,
            usable_from: 0,
            erased: false,
        };
        let page = Page {
            messages: vec![(seq, message)],
            participants: [(0, author)].into(),
            key_sets: [(0, keys)].into(),
            notes: Vec::from_iter(self.is_private.then_some(seq)),
        };
        EncryptedPage {
            draft: Some(self.number),
            ..page.into()
        }
    }

    fn encode(&self) -> RelayedDraft {
        let mut keys = Encoder::new();
        self.refs.encode(&mut keys);
        let parent = self.parent.map(|id| Bytes::copy_from_slice(&id.0));
        RelayedDraft {
            message_id: Bytes::copy_from_slice(&self.id.0),
            number: self.number,
            author_kid: Bytes::copy_from_slice(&self.author_kid.0),
            author: self.author.clone().into(),
            purpose: self.purpose.into(),
            time_ms: self.time.0,
            keys: keys.finish().into(),
            envelope: self.envelope.clone().into(),
            private: self.is_private,
            parent_message_id: parent.unwrap_or_default(),
        }
    }

    fn decode(relayed: RelayedDraft) -> Option<Self> {
        if relayed.envelope.len() + relayed.author.len() > ENCRYPTED_BYTES_MAX {
            return None;
        }
        let id = |bytes: &[u8]| <[u8; 16]>::try_from(bytes).ok();
        let mut keys = Decoder::new(&relayed.keys);
        let refs = KeyRefs::decode(&mut keys).ok()?;
        keys.finish().ok()?;
        Some(Self {
            id: MessageId(id(&relayed.message_id)?),
            number: relayed.number,
            author_kid: Kid(id(&relayed.author_kid)?),
            author: relayed.author.into(),
            purpose: relayed.purpose.try_into().ok()?,
            time: TimeMs(relayed.time_ms),
            refs,
            envelope: relayed.envelope.into(),
            is_private: relayed.private,
            parent: match &relayed.parent_message_id[..] {
                [] => None,
                parent => Some(MessageId(id(parent)?)),
            },
        })
    }
}

/// A notice in the form of its peer call.
#[derive(Clone)]
pub(super) enum EncodedNotice {
    /// It has its own call, which released nodes know.
    Typing(TypingNotice),
    Other(Box<RelayNoticeRequest>),
}

impl Notice {
    pub(super) fn encode(&self, conversation: &ConversationId) -> EncodedNotice {
        let notice = match self {
            Self::Typing(typing) => return EncodedNotice::Typing(*typing),
            Self::ReadMarker(marker) => Relayed::ReadMarker(RelayedReadMarker {
                participant: marker.participant,
                seq: marker.seq.0,
            }),
            Self::Draft(draft) => Relayed::Draft(draft.encode()),
        };
        EncodedNotice::Other(Box::new(RelayNoticeRequest {
            conversation_id: Bytes::copy_from_slice(conversation.as_bytes()),
            notice: Some(notice),
        }))
    }

    /// Returns a peer's notice and its conversation, unless it is malformed.
    pub fn decode(request: RelayNoticeRequest) -> Option<(ConversationId, Self)> {
        let conversation = ConversationId::try_from(&request.conversation_id[..]).ok()?;
        let notice = match request.notice? {
            Relayed::ReadMarker(marker) => Self::ReadMarker(ReadNotice {
                participant: marker.participant,
                seq: Seq(marker.seq),
            }),
            Relayed::Draft(draft) => Self::Draft(Arc::new(EncryptedDraft::decode(draft)?)),
        };
        Some((conversation, notice))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use eunoe_types::{KeyKind, KeyRef};

    use super::*;

    pub(in super::super) fn draft(number: u64) -> Notice {
        let key = KeyRef {
            kind: KeyKind::Tenant,
            kid: Kid([4; 16]),
            generation: 2,
        };
        Notice::Draft(Arc::new(EncryptedDraft {
            id: MessageId([1; 16]),
            number,
            author_kid: Kid([2; 16]),
            author: vec![3; 40],
            purpose: 5,
            time: TimeMs(6),
            refs: KeyRefs::new(vec![key]).unwrap(),
            envelope: vec![7; 4_096],
            is_private: true,
            parent: Some(MessageId([8; 16])),
        }))
    }

    fn request(notice: &Notice) -> RelayNoticeRequest {
        match notice.encode(&ConversationId([9; 16])) {
            EncodedNotice::Other(request) => *request,
            EncodedNotice::Typing(_) => panic!("typing has its own call"),
        }
    }

    #[test]
    fn a_notice_reaches_a_peer_unchanged() {
        let marker = Notice::ReadMarker(ReadNotice {
            participant: 2,
            seq: Seq(7),
        });
        for notice in [marker, draft(3)] {
            let decoded = Notice::decode(request(&notice));
            assert_eq!(decoded, Some((ConversationId([9; 16]), notice)));
        }
    }

    #[test]
    fn a_malformed_draft_is_refused() {
        let damages: [fn(&mut RelayedDraft); 5] = [
            |it| it.message_id.truncate(15),
            |it| it.parent_message_id.truncate(15),
            |it| it.keys.truncate(3),
            |it| it.purpose = 256,
            |it| it.envelope = vec![0; ENCRYPTED_BYTES_MAX].into(),
        ];
        for damage in damages {
            let mut request = request(&draft(1));
            if let Some(Relayed::Draft(draft)) = &mut request.notice {
                damage(draft);
            }
            assert_eq!(Notice::decode(request), None);
        }
    }
}
