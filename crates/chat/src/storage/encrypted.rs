//! Rows that were read and are still encrypted, with what the policy check withholds of them.

use std::ops::Deref;

use eunoe_core::data::{ConversationRow, HeadRow, MessageRow, Page, ParticipantRow, StoredSection};
use eunoe_types::{ConversationId, Kid};

/// What the policy check distinguishes sections by: the numbers of their key set, author and purpose, and whether they
/// are an annotation's.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SectionKind(u32, u32, u8, bool);

impl SectionKind {
    pub(crate) fn of(message: &MessageRow, section: &StoredSection) -> Self {
        Self(
            section.key_set,
            message.participant,
            message.purpose,
            message.is_annotation(),
        )
    }
}

/// A page, and what must not be served of it.
pub struct EncryptedPage {
    pub(crate) rows: Page,
    /// The sections that must not be decrypted.
    pub(crate) withheld: Vec<SectionKind>,
    /// The participants whose references must not be served.
    pub(crate) concealed: Vec<u32>,
    /// If its one message is a draft, the number of that.
    pub(crate) draft: Option<u64>,
}

impl From<Page> for EncryptedPage {
    fn from(rows: Page) -> Self {
        Self {
            rows,
            withheld: Vec::new(),
            concealed: Vec::new(),
            draft: None,
        }
    }
}

impl Deref for EncryptedPage {
    type Target = Page;

    fn deref(&self) -> &Page {
        &self.rows
    }
}

/// The rows of a conversation apart from its messages, still encrypted.
pub struct EncryptedView {
    pub(crate) id: ConversationId,
    /// What never changes.
    pub row: ConversationRow,
    /// What each message changes.
    pub head: HeadRow,
    /// Its participants, by their numbers.
    pub participants: Vec<ParticipantRow>,
    /// Whether the title, the external reference, labels and fields must not be served.
    pub is_withheld: bool,
    /// The participants whose references must not be served.
    pub concealed: Vec<u32>,
    /// The purposes whose labels and fields must not be served.
    pub(crate) obsolete: Vec<ObsoletePurpose>,
}

impl EncryptedView {
    /// Wraps rows of which nothing is withheld yet.
    pub fn new(
        id: ConversationId,
        row: ConversationRow,
        head: HeadRow,
        participants: Vec<ParticipantRow>,
    ) -> Self {
        Self {
            id,
            row,
            head,
            participants,
            is_withheld: false,
            concealed: Vec::new(),
            obsolete: Vec::new(),
        }
    }
}

/// A purpose of a conversation, for which stored labels and fields must not be served.
pub struct ObsoletePurpose {
    /// Its index among the conversation's.
    pub(crate) number: u8,
    /// The purpose key of a new start, whose records are served.
    pub(crate) current_key: Option<Kid>,
}
