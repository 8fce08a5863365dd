//! Associated data (AAD): the bytes that sealed content is bound to, and that must match for it to open.
//!
//! Numbers are little-endian and fixed-width, and every variable-length part is length-prefixed
//! (docs/design/erasure.md, rule R11), so two different contexts never encode to the same bytes.

use eunoe_types::{AttachmentId, ConversationId, Day, MessageId, Realm};

use crate::ContentKey;

const MESSAGE_DOMAIN: &[u8] = b"eunoe/msg/v1";
const EDIT_DOMAIN: &[u8] = b"eunoe/edit/v1";
const DRAFT_DOMAIN: &[u8] = b"eunoe/draft/v1";
const CHUNK_DOMAIN: &[u8] = b"eunoe/chunk/v1";
const ROW_DOMAIN: &[u8] = b"eunoe/conv-row/v1";
const RECORD_DOMAIN: &[u8] = b"eunoe/record/v1";

/// Large enough for the longest AAD: domain, ids, 13 keys and numbers.
const CAPACITY: usize = 384;

/// Associated data on the stack. The types of its parts bound its length far below the capacity.
pub struct Aad {
    bytes: [u8; CAPACITY],
    len: usize,
}

impl Aad {
    fn new(domain: &[u8]) -> Self {
        let mut aad = Self {
            bytes: [0; CAPACITY],
            len: 0,
        };
        aad.prefixed(domain);
        aad
    }

    fn fixed(&mut self, part: &[u8]) {
        self.bytes[self.len..self.len + part.len()].copy_from_slice(part);
        self.len += part.len();
    }

    fn prefixed(&mut self, part: &[u8]) {
        self.fixed(&(part.len() as u16).to_le_bytes());
        self.fixed(part);
    }

    pub(crate) fn as_slice(&self) -> &[u8] {
        &self.bytes[..self.len]
    }
}

mod private {
    /// Restricts [`Context`](super::Context) to the implementations in this crate.
    pub trait AadSource {
        /// Separates the key derivations of different kinds of content.
        const LABEL: &'static [u8; 3];
        /// The associated data for this context under `key` and cipher suite `suite`.
        #[doc(hidden)]
        fn aad(&self, key: &super::ContentKey, suite: u8) -> super::Aad;
    }
}
pub(crate) use private::AadSource;

/// A context that sealed content is bound to.
pub trait Context: AadSource {}

/// The AAD of one envelope of a message. The owners are bound through the [`ContentKey`].
#[derive(Clone, Copy, Debug)]
pub struct MessageAad {
    /// The identity of the cluster's data.
    pub realm: Realm,
    /// The conversation.
    pub conversation: ConversationId,
    /// The message.
    pub message: MessageId,
    /// The index of the envelope in the message, from 0. Parts with different owners have separate envelopes.
    pub envelope: u8,
    /// The day of its retention bucket.
    pub day: Day,
}

impl Context for MessageAad {}

impl AadSource for MessageAad {
    const LABEL: &'static [u8; 3] = b"msg";

    fn aad(&self, key: &ContentKey, suite: u8) -> Aad {
        let mut aad = Aad::new(MESSAGE_DOMAIN);
        self.write(&mut aad, key, suite);
        aad
    }
}

impl MessageAad {
    fn write(&self, aad: &mut Aad, key: &ContentKey, suite: u8) {
        aad.fixed(&self.realm.0);
        aad.fixed(&self.conversation.0);
        aad.fixed(&self.message.0);
        aad.fixed(&[self.envelope]);
        aad.prefixed(key.refs_encoded());
        aad.fixed(&self.day.0.to_le_bytes());
        aad.fixed(&[suite]);
    }
}

/// The AAD of one envelope of an edited message. Neither the original content nor another edit can be
/// substituted for it.
#[derive(Clone, Copy, Debug)]
pub struct EditAad {
    /// The AAD of the message's envelope.
    pub message: MessageAad,
    /// The number of the edit, from 1.
    pub number: u32,
}

impl Context for EditAad {}

impl AadSource for EditAad {
    const LABEL: &'static [u8; 3] = b"edt";

    fn aad(&self, key: &ContentKey, suite: u8) -> Aad {
        let mut aad = Aad::new(EDIT_DOMAIN);
        aad.fixed(&self.number.to_le_bytes());
        self.message.write(&mut aad, key, suite);
        aad
    }
}

/// The AAD of a draft. It cannot be substituted for its finished message, which has the same keys and id.
#[derive(Clone, Copy, Debug)]
pub struct DraftAad {
    /// The AAD of the message's envelope.
    pub message: MessageAad,
    /// The number of the draft.
    pub number: u64,
}

impl Context for DraftAad {}

impl AadSource for DraftAad {
    const LABEL: &'static [u8; 3] = b"dft";

    fn aad(&self, key: &ContentKey, suite: u8) -> Aad {
        let mut aad = Aad::new(DRAFT_DOMAIN);
        aad.fixed(&self.number.to_le_bytes());
        self.message.write(&mut aad, key, suite);
        aad
    }
}

/// The AAD of one chunk of an attachment. It detects truncation, reordering and chunks from another
/// attachment.
#[derive(Clone, Copy, Debug)]
pub struct ChunkAad {
    /// The identity of the cluster's data.
    pub realm: Realm,
    /// The conversation.
    pub conversation: ConversationId,
    /// The attachment.
    pub attachment: AttachmentId,
    /// The index of the chunk, from 0.
    pub number: u32,
    /// Whether this is the last chunk.
    pub last: bool,
    /// The day of its retention bucket.
    pub day: Day,
}

impl Context for ChunkAad {}

impl AadSource for ChunkAad {
    const LABEL: &'static [u8; 3] = b"chk";

    fn aad(&self, key: &ContentKey, suite: u8) -> Aad {
        let mut aad = Aad::new(CHUNK_DOMAIN);
        aad.fixed(&self.realm.0);
        aad.fixed(&self.conversation.0);
        aad.fixed(&self.attachment.0);
        aad.fixed(&self.number.to_le_bytes());
        aad.fixed(&[u8::from(self.last)]);
        aad.prefixed(key.refs_encoded());
        aad.fixed(&self.day.0.to_le_bytes());
        aad.fixed(&[suite]);
        aad
    }
}

/// The AAD of a sealed conversation row other than a message: the title, the external reference or a
/// participant.
#[derive(Clone, Copy, Debug)]
pub struct ConversationRowAad {
    /// The identity of the cluster's data.
    pub realm: Realm,
    /// The conversation.
    pub conversation: ConversationId,
    /// The kind of row. The caller defines these numbers, which are part of the on-disk format.
    pub row: u8,
    /// The index among rows of that kind (a participant's number), or 0.
    pub item: u32,
    /// Increases with each change of the row, so that older content cannot be substituted.
    pub version: u64,
}

impl Context for ConversationRowAad {}

impl AadSource for ConversationRowAad {
    const LABEL: &'static [u8; 3] = b"row";

    fn aad(&self, key: &ContentKey, suite: u8) -> Aad {
        let mut aad = Aad::new(ROW_DOMAIN);
        aad.fixed(&self.realm.0);
        aad.fixed(&self.conversation.0);
        aad.fixed(&[self.row]);
        aad.fixed(&self.item.to_le_bytes());
        aad.fixed(&self.version.to_le_bytes());
        aad.prefixed(key.refs_encoded());
        aad.fixed(&[suite]);
        aad
    }
}

/// The AAD of a record. Neither another record nor another version of it can be substituted.
#[derive(Clone, Copy, Debug)]
pub struct RecordAad<'a> {
    /// The identity of the cluster's data.
    pub realm: Realm,
    /// The record's row key.
    pub name: &'a [u8],
    /// The record's version.
    pub version: u64,
}

impl Context for RecordAad<'_> {}

impl AadSource for RecordAad<'_> {
    const LABEL: &'static [u8; 3] = b"rec";

    fn aad(&self, key: &ContentKey, suite: u8) -> Aad {
        let mut aad = Aad::new(RECORD_DOMAIN);
        aad.fixed(&self.realm.0);
        aad.fixed(blake3::hash(self.name).as_bytes());
        aad.fixed(&self.version.to_le_bytes());
        aad.prefixed(key.refs_encoded());
        aad.fixed(&[suite]);
        aad
    }
}
