//! Idempotent retries. Request ids are stored, but nothing derived from the content is, not even a hash:
//! after erasure, a short text could be guessed from it. A retry is compared with the original by decrypting
//! what the original stored. Content that has since been erased, edited or redacted is not compared, and the
//! retry is answered from the current state.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{self, MessageAt, MessageRef, RevisionState, Viewer};
use eunoe_keyring::Conversation;
use eunoe_types::{ConversationId, Fault, MessageId};

use super::{Ack, ChatService, MessageInput};
use crate::call::random_id;
use crate::cipher::decrypt::{MaybeErased, MessageView, PartView};
use crate::gate::growth::Growth;
use crate::gate::masking;
use crate::gate::permit::Refusal;
use crate::gate::permitted::Permitted;
use crate::storage::content::{PartContent, PartInput};
use crate::storage::encrypted::EncryptedPage;
use crate::storage::naming::Person;
use crate::storage::rejection::rejection_error;

/// Returns the id by which a retry of the request is recognised.
pub(super) fn request_id(keys: &Conversation, given: Option<&str>) -> ApiResult<MessageId> {
    match given {
        Some(given) => Ok(keys.lookup.message_id(given.as_bytes())),
        None => Ok(MessageId(random_id()?)),
    }
}

impl ChatService {
    /// Handles a message that cannot be encrypted because one of its keys is erased, or that the policy
    /// refuses. Returns its ack if an earlier call with the same request id stored it. Otherwise returns
    /// `error`, because only then did the request have no effect.
    pub(crate) async fn ack_if_already_stored(
        &self,
        message: &MessageInput,
        error: ApiError,
    ) -> ApiResult<Ack> {
        self.stored_ack(message, &error).await?.ok_or(error)
    }

    /// Returns the ack of an earlier call, if there was one and `error` may have arisen since.
    pub(super) async fn stored_ack(
        &self,
        message: &MessageInput,
        error: &ApiError,
    ) -> ApiResult<Option<Ack>> {
        let may_be_stored = error.reason == "ERASED" || Refusal::caused(error) || Growth::caused(error);
        let (Some(given), true) = (&message.request_id, may_be_stored) else {
            return Ok(None);
        };
        // Without the conversation's key, a request id cannot be mapped to its message.
        let Some(keys) = self.context.keys.of_conversation(&message.conversation)? else {
            return Ok(None);
        };
        let id = request_id(&keys, Some(given))?;
        drop(keys);
        let found = self.find_replayed_ack(message, &id).await;
        found.map_err(ApiError::unknown_if_transient)
    }

    /// Returns the ack of a message that an earlier call with the same request id stored.
    pub(crate) async fn replayed_ack(&self, message: &MessageInput, id: &MessageId) -> ApiResult<Ack> {
        let found = self.find_replayed_ack(message, id).await;
        let found = found.map_err(ApiError::unknown_if_transient)?;
        found.ok_or_else(|| self.cipher.damaged(&message.conversation, missing()))
    }

    async fn find_replayed_ack(&self, message: &MessageInput, id: &MessageId) -> ApiResult<Option<Ack>> {
        let conversation = message.conversation;
        self.context.barriers(&conversation).await?;
        let query = MessageAt {
            id: conversation,
            viewer: Viewer::TENANT,
            message: MessageRef::Id(*id),
        };
        let page = self.context.groups.of(&conversation).ask(query).await?;
        let Some(purpose) = page.messages.first().map(|(_, row)| row.purpose) else {
            return Ok(None);
        };
        let cached = self.conversations.cached(&conversation).await?;
        let cached = cached.ok_or_else(|| self.cipher.damaged(&conversation, missing()))?;
        let page = self.gate.permit_comparison(&cached, &message.purpose, page)?;
        let first = self.original_result(&conversation, &page)?;
        let is_same = cached.purposes.get(usize::from(purpose)) == Some(&message.purpose)
            && first.is_by(&message.author)
            && first.view.is_private == message.is_private
            && first.view.parent == message.parent
            && (first.view.revision_state != RevisionState::Original || first.has_parts(&message.parts));
        if !is_same {
            return Err(rejection_error(&data::Rejection::RequestIdReused));
        }
        if matches!(first.view.revision_state, RevisionState::Edited { .. })
            && !first.has_parts(&message.parts)
        {
            return Err(edited_since());
        }
        let withheld = first.view.withheld || first.view.parts.iter().any(|part| part.withheld);
        Ok(Some(Ack {
            conversation,
            id: *id,
            seq: first.view.seq,
            time: first.view.time,
            // The revision count at the time of the append is unknown, so a tail may report all revisions
            // again.
            position: self.position(&cached, first.view.seq, 0)?,
            replayed: true,
            erased: first.erased && !withheld,
            withheld,
            masked: first.masked(message.masked),
            annotator_joined: false,
            redacted: matches!(first.view.revision_state, RevisionState::Redacted { .. }),
        }))
    }

    /// Decrypts what is still readable of the page's message.
    pub(crate) fn original_result(
        &self,
        conversation: &ConversationId,
        page: &Permitted<EncryptedPage>,
    ) -> ApiResult<OriginalResult> {
        let is_empty = page.messages.iter().all(|(_, row)| row.sections.is_empty());
        let view = self
            .cipher
            .decrypt_page(conversation, page)?
            .pop()
            .ok_or_else(missing)?;
        let is_erased = |part: &PartView| matches!(part.content, MaybeErased::Erased);
        let erased = !is_empty && (view.parts.is_empty() || view.parts.iter().any(is_erased));
        Ok(OriginalResult { view, erased })
    }
}

/// What remains of a message that an earlier request stored.
pub(crate) struct OriginalResult {
    pub(crate) view: MessageView,
    /// Whether one of its keys is erased.
    pub(crate) erased: bool,
}

impl OriginalResult {
    /// Returns whether `author` wrote the message. True if the author is erased.
    pub(crate) fn is_by(&self, author: &Person) -> bool {
        match &self.view.author.subject {
            MaybeErased::Ok(subject) => *subject == author.subject,
            MaybeErased::Erased => true,
        }
    }

    /// Returns how many numbers are masked in the message, given those masked in its retry. It may have been stored
    /// before its purpose had masking.
    pub(crate) fn masked(&self, in_retry: u32) -> u32 {
        let is_plain = |part: &PartView| matches!(&part.content, MaybeErased::Ok(content) if masking::has_number(content));
        if in_retry > 0 && self.view.parts.iter().any(is_plain) {
            0
        } else {
            in_retry
        }
    }

    /// Returns whether the message's readable parts match `parts`.
    pub(crate) fn has_parts(&self, parts: &[PartInput]) -> bool {
        let stored = &self.view.parts;
        let is_same = |(at, stored): (usize, &PartView)| match &stored.content {
            MaybeErased::Ok(content) => parts
                .get(at)
                .is_some_and(|part| is_same_content(&part.content, content) && part.about == stored.about),
            MaybeErased::Erased => true,
        };
        (self.erased || stored.len() == parts.len()) && stored.iter().enumerate().all(is_same)
    }
}

/// An edit keeps no earlier content, so a retry cannot be told from another message.
fn edited_since() -> ApiError {
    let message = "a message with this request id was stored and then edited; give a new message another id";
    ApiError {
        field: Some("request_id".into()),
        outcome: eunoe_types::Outcome::Unknown,
        ..ApiError::precondition("EDITED_SINCE", message)
    }
}

fn is_same_content(given: &PartContent, stored: &PartContent) -> bool {
    given.is_same(stored) || masking::differ_by_masking(given, stored)
}

fn missing() -> Fault {
    Fault::broken("a message id refers to a missing message")
}
