//! Reads the message that an edit or a redaction changes.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{
    self, KeySetRow, MessageAt, MessageRow, Page, ParticipantKind, RevisionState, Viewer,
};
use eunoe_crypto::{KeyKind, KeyRefs};
use eunoe_types::{ConversationId, Day, Fault, Kid, Seq};

use crate::messaging::{ChatService, MessageRef};
use crate::storage::cache::CachedConversation;
use crate::storage::keeping::{Keeping, Removal, Unkept};
use crate::storage::loss::Loss;
use crate::storage::rejection::{no_such_message, rejection_error};

/// A message's state before an edit.
pub(crate) struct EditTarget {
    pub(super) seq: Seq,
    pub(super) row: MessageRow,
    pub(super) author: Kid,
    pub(super) is_by_visitor: bool,
    /// The day and the keys of its sections.
    pub(super) keys: Vec<(Day, KeyRefs)>,
}

impl EditTarget {
    /// Returns the day and the retention bucket of its content.
    pub(crate) fn bucket(&self) -> Option<(Day, Kid)> {
        self.keys.iter().find_map(|(day, refs)| {
            let mut refs = refs.as_slice().iter();
            refs.find(|key| key.kind == KeyKind::Bucket)
                .map(|key| (*day, key.kid))
        })
    }

    /// Returns the subject keys of its content.
    pub(super) fn owners(&self) -> Vec<Kid> {
        let keys = self.keys.iter().flat_map(|(_, refs)| refs.owners());
        keys.map(|key| key.kid).collect()
    }

    /// Returns whether some of its content would outlast the erasure of an owner of new content.
    pub(super) fn lacks_owner(&self, new: &KeyRefs) -> bool {
        new.owners()
            .any(|owner| self.keys.iter().any(|(_, old)| !old.contains(owner.kid)))
    }

    /// Returns the error that explains why it has no bucket.
    pub(crate) fn without_bucket(&self) -> ApiError {
        match self.row.revision_state {
            RevisionState::Redacted { .. } => rejection_error(&data::Rejection::MessageRedacted),
            RevisionState::Original | RevisionState::Edited { .. } => ApiError::erased(),
        }
    }
}

impl ChatService {
    /// Starts the loss of a message's content, and fails if something keeps that.
    pub(super) async fn loss_of(
        &self,
        cached: &CachedConversation,
        target: &EditTarget,
        removal: Removal,
    ) -> ApiResult<(Loss<'_>, Unkept)> {
        let loss = Loss::start(&self.context.groups, &cached.id).await?;
        let owners = loss
            .owners(Keeping::of(self.context.records(), cached.tenant()))
            .await?;
        let sections = target.keys.iter().map(|(_, refs)| refs);
        match owners.message(target.author, sections, removal)? {
            Ok(unkept) => Ok((loss, unkept)),
            Err(keeper) => {
                Err(keeper.refusal("a legal hold keeps the conversation's messages from being changed"))
            }
        }
    }

    /// Reads a message under its stored number. Pass the barriers first.
    pub(super) async fn message_page(&self, id: &ConversationId, message: &MessageRef) -> ApiResult<Page> {
        let query = MessageAt {
            id: *id,
            viewer: Viewer::TENANT,
            message: *message,
        };
        let page = self.context.groups.of(id).ask(query).await?;
        Some(page)
            .filter(|page| !page.messages.is_empty())
            .ok_or_else(no_such_message)
    }

    pub(crate) async fn edit_target(
        &self,
        id: &ConversationId,
        message: &MessageRef,
    ) -> ApiResult<EditTarget> {
        let mut page = self.message_page(id, message).await?;
        let (seq, row) = page.messages.pop().ok_or_else(no_such_message)?;
        let sets = row
            .sections
            .iter()
            .map(|section| page.key_sets.get(&section.key_set).cloned());
        let sets: Option<Vec<KeySetRow>> = sets.collect();
        let Some((author, sets)) = page.participants.get(&row.participant).zip(sets) else {
            return Err(self
                .cipher
                .damaged(id, Fault::broken("a message's author or key set is missing")));
        };
        Ok(EditTarget {
            seq,
            row,
            author: author.kid,
            // A participant's role is that of their first appearance, but a later message may have named
            // another.
            is_by_visitor: author.kind == ParticipantKind::Visitor
                || sets.iter().all(|set| set.refs.contains(author.kid)),
            keys: sets.into_iter().map(|set| (set.day, set.refs)).collect(),
        })
    }

    /// Lets a rectification replace what is left of a message, because that may be wrong too. If nothing is left, there
    /// is nothing to correct.
    pub(super) fn ignore_erased_sections(&self, target: &mut EditTarget) -> ApiResult<()> {
        let mut readable = Vec::new();
        for (day, refs) in &target.keys {
            if self.context.keys.content_key(refs)?.is_some() {
                readable.push((*day, refs.clone()));
            }
        }
        if !readable.is_empty() {
            target.keys = readable;
        }
        Ok(())
    }

    /// Returns whether all keys of a message's content are still usable.
    pub(super) fn is_fully_readable(&self, edit_target: &EditTarget) -> ApiResult<bool> {
        for (_, refs) in &edit_target.keys {
            if self.context.keys.content_key(refs)?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
