//! What the policy check knows of one read of a conversation.

use std::sync::Arc;

use eunoe_core::data::{MessageRow, ParticipantKind, ParticipantRow, Profile, Viewer};
use eunoe_types::{KeyRefs, Kid};

use super::permit::Rules;
use crate::storage::cache::CachedConversation;

/// A reader may read a conversation for a purpose. The gate exchanges it for each [`Permitted`](super::permitted::Permitted) piece of that
/// conversation, according to the rules at that time.
pub struct PermittedRead {
    pub(super) conversation: Arc<CachedConversation>,
    pub(super) viewer: Viewer,
    pub(super) purpose: ReadPurpose,
    /// Whether the caller named the purpose.
    pub(super) is_named: bool,
}

/// Identifies the purpose of a permitted read.
pub(super) enum ReadPurpose {
    /// Its index among the conversation's.
    Listed(u8),
    /// The name of an exempt purpose that a held conversation does not list.
    Evidence(Box<str>),
}

/// The purpose of a read, as the checks of its pieces need it.
#[derive(Clone, Copy)]
pub(super) struct ReadFor<'a> {
    pub(super) purpose: &'a str,
    /// Whether the caller named it. An exception to a restriction applies only then.
    pub(super) is_named: bool,
}

impl<'a> ReadFor<'a> {
    pub(super) fn named(purpose: &'a str) -> Self {
        Self {
            purpose,
            is_named: true,
        }
    }

    /// Whether the purpose continues under a restriction.
    pub(super) fn is_exempt(self, rules: &Rules) -> bool {
        self.is_named
            && rules
                .purpose(self.purpose)
                .is_some_and(|it| it.restriction_exception)
    }
}

impl PermittedRead {
    /// The conversation that may be read.
    pub fn conversation(&self) -> &CachedConversation {
        &self.conversation
    }

    /// Determines which of its messages the reader sees.
    pub fn viewer(&self) -> Viewer {
        self.viewer
    }

    /// The name of the purpose that permits the read.
    pub fn purpose(&self) -> &str {
        match &self.purpose {
            ReadPurpose::Listed(number) => self.conversation.purpose_name(*number),
            ReadPurpose::Evidence(name) => name,
        }
    }

    pub(super) fn read_for(&self) -> ReadFor<'_> {
        ReadFor {
            purpose: self.purpose(),
            is_named: self.is_named,
        }
    }
}

/// Who wrote a message, and how.
#[derive(Clone, Copy)]
pub struct Authorship {
    /// The author's key.
    pub author: Kid,
    /// Whether they wrote it as a visitor.
    pub is_by_visitor: bool,
    /// Whether the message is an annotation.
    pub is_annotation: bool,
}

impl Authorship {
    /// That of a stored message.
    pub fn of(message: &MessageRow, author: &ParticipantRow) -> Self {
        Self {
            author: author.kid,
            is_by_visitor: author.kind == ParticipantKind::Visitor,
            is_annotation: message.is_annotation(),
        }
    }

    /// Returns the author, if the message is their annotation as staff. It has their key, but is work for another
    /// person, so it does not end with their own purposes.
    pub fn annotating_staff(self, profile: Profile) -> Option<Kid> {
        (self.is_annotation && !self.is_by_visitor && profile == Profile::Support).then_some(self.author)
    }
}

/// Stored content, as far as the policy check depends on it.
pub(super) struct Content<'a> {
    pub(super) refs: &'a KeyRefs,
    pub(super) by: Authorship,
    /// The number of the purpose for which it was stored.
    pub(super) purpose: u8,
}
