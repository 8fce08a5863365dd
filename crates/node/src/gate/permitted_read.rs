//! What the policy check knows of one read of a conversation.

use std::sync::Arc;

use eunoe_types::{KeyRefs, Kid};

use super::participation::Viewer;
use crate::chat::cache::CachedConversation;

/// A reader may read a conversation for a purpose. The gate exchanges it for each [`Permitted`](super::permitted::Permitted) piece of that
/// conversation, according to the rules at that time.
pub(crate) struct PermittedRead {
    pub(super) conversation: Arc<CachedConversation>,
    pub(super) viewer: Viewer,
    /// The index of the purpose among the conversation's.
    pub(super) purpose: u8,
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
}

/// Stored content, as far as the policy check depends on it.
pub(super) struct Content<'a> {
    pub(super) refs: &'a KeyRefs,
    pub(super) author: Kid,
    pub(super) is_by_visitor: bool,
    /// The number of the purpose for which it was stored.
    pub(super) purpose: u8,
}
