//! What the policy check knows of one read of a conversation.

use std::sync::Arc;

use eunoe_types::{KeyRefs, Kid};

use super::participation::Viewer;
use crate::chat::cache::CachedConversation;
use crate::rights::permit::Rules;

/// A reader may read a conversation for a purpose. The gate exchanges it for each [`Permitted`](super::permitted::Permitted) piece of that
/// conversation, according to the rules at that time.
pub(crate) struct PermittedRead {
    pub(super) conversation: Arc<CachedConversation>,
    pub(super) viewer: Viewer,
    /// The index of the purpose among the conversation's.
    pub(super) purpose: u8,
    /// Whether the caller named the purpose.
    pub(super) is_named: bool,
}

/// The purpose of a read.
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
    pub(crate) fn conversation(&self) -> &CachedConversation {
        &self.conversation
    }

    pub(crate) fn viewer(&self) -> Viewer {
        self.viewer
    }

    pub(crate) fn purpose(&self) -> &str {
        self.conversation.purpose_name(self.purpose)
    }

    pub(super) fn read_for(&self) -> ReadFor<'_> {
        ReadFor {
            purpose: self.purpose(),
            is_named: self.is_named,
        }
    }
}

/// Stored content, as far as the policy check depends on it.
pub(super) struct Content<'a> {
    pub(super) refs: &'a KeyRefs,
    pub(super) author: Kid,
    pub(super) is_by_visitor: bool,
    /// The number of the purpose for which it was stored.
    pub(super) purpose: u8,
}
