//! Reads the message that a new annotation is on. An annotation may be derived from it, as a classification is, so it
//! needs the keys of all its people too.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{MessageAt, MessageRef, Page, ParticipantByKey, Rejection, Viewer};
use eunoe_types::{Fault, Kid, MessageId};

use super::ChatService;
use crate::storage::cache::CachedConversation;
use crate::storage::content::{PartContent, PartInput};
use crate::storage::reach::Standing;
use crate::storage::rejection::rejection_error;

impl ChatService {
    /// Returns the subject keys of what is left of a parent, if they all permit new data for the purpose.
    pub(super) async fn keys_of_parent(
        &self,
        cached: &CachedConversation,
        parent: MessageId,
        purpose: &str,
        is_private: bool,
    ) -> ApiResult<Vec<Kid>> {
        let page = self.current_parent(cached, parent).await?;
        let Some((seq, row)) = page.messages.first() else {
            return Err(rejection_error(&Rejection::NoSuchParent));
        };
        // This is first, so that a visitor gets no other refusal for a note.
        if page.notes.contains(seq) && !is_private {
            return Err(rejection_error(&Rejection::ParentIsNote));
        }
        // A bot's translation may arrive after the redaction of its original.
        if matches!(
            row.revision_state,
            eunoe_core::data::RevisionState::Redacted { .. }
        ) {
            return Err(rejection_error(&Rejection::MessageRedacted));
        }
        if cached.purpose_name(row.purpose) != purpose {
            return Err(rejection_error(&Rejection::ParentPurposeDiffers));
        }
        let mut keys = Vec::new();
        for set in page.key_sets.values() {
            let standing = |kid| Standing::of(&self.context.groups, kid);
            let all = set.refs.as_slice().iter().map(|key| standing(key.kid));
            if !all.collect::<Result<Vec<_>, Fault>>()?.contains(&Standing::Gone) {
                keys.extend(set.refs.owners().map(|key| key.kid));
            }
        }
        keys.sort_unstable();
        keys.dedup();
        self.gate.permit_inherited(cached, &keys, purpose)?;
        for kid in &keys {
            // The author may have read the parent before the fence, and the erasure may still be cancelled.
            if Standing::of(&self.context.groups, *kid)? == Standing::Waiting {
                return Err(ApiError::erased());
            }
        }
        Ok(keys)
    }

    /// Whether a part quotes a private note.
    pub(super) async fn quotes_note(
        &self,
        cached: &CachedConversation,
        parts: &[PartInput],
    ) -> ApiResult<bool> {
        for part in parts {
            if let PartContent::Quote(id) = part.content
                && self.is_note(cached, id).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) async fn is_note(&self, cached: &CachedConversation, id: MessageId) -> ApiResult<bool> {
        let page = Box::pin(self.current_parent(cached, id)).await?;
        Ok(page.messages.iter().any(|(seq, _)| page.notes.contains(seq)))
    }

    /// Reads a parent with its latest edit, when this node knows all its keys.
    async fn current_parent(&self, cached: &CachedConversation, parent: MessageId) -> ApiResult<Page> {
        let groups = &self.context.groups;
        let query = || MessageAt {
            id: cached.id,
            viewer: Viewer::TENANT,
            message: MessageRef::Id(parent),
        };
        if groups.of(&cached.id).is_led_here() {
            let page = groups.of(&cached.id).ask(query()).await?;
            let mut is_known = !page.messages.is_empty();
            for key in page.key_sets.values().flat_map(|set| set.refs.as_slice()) {
                is_known &= groups.key_state(&key.kid)?.is_some();
            }
            if is_known {
                return Ok(page);
            }
        }
        self.context.barriers(&cached.id).await?;
        Ok(groups.of(&cached.id).ask(query()).await?)
    }

    /// Whether a write makes its author a participant, who can then read the conversation.
    pub(super) async fn is_new_participant(
        &self,
        cached: &CachedConversation,
        author: Kid,
    ) -> ApiResult<bool> {
        if cached.numbers().participant(&author).is_some() {
            return Ok(false);
        }
        let group = self.context.groups.of(&cached.id);
        Ok(group.ask(ParticipantByKey(cached.id, author)).await?.is_none())
    }
}
