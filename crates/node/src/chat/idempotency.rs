//! Repeated requests. Their ids are kept, and nothing that was made from what they said, not even a hash: a short text could be
//! guessed against that once it is erased. Whether a repetition says the same is seen by opening what the first request left. What
//! was erased, edited or redacted since is compared no more: the repetition is answered by what there is.

use eunoe_core::data::{self, Standing};
use eunoe_crypto::Entropy;
use eunoe_custody::Conversation;
use eunoe_types::{ConversationId, Fault, MessageId};

use super::content::PartInput;
use super::decrypt::{MessageView, PartView, SealedPage};
use super::read::page_of;
use super::rejection::refused;
use super::{Ack, Edge, MessageInput, Opened, Person};
use crate::api_error::{ApiError, ApiResult};
use crate::env::SystemEntropy;

/// What a request is recognised by when it comes again.
pub(super) fn request_id(keys: &Conversation, given: Option<&str>) -> ApiResult<MessageId> {
    match given {
        Some(given) => Ok(keys.lookup.message_id(given.as_bytes())),
        None => Ok(MessageId(random_id()?)),
    }
}

/// An id of something whose caller named none.
pub(crate) fn random_id() -> ApiResult<[u8; 16]> {
    let mut id = [0; 16];
    SystemEntropy
        .fill(&mut id)
        .map_err(|_| ApiError::internal("there is no randomness"))?;
    Ok(id)
}

impl Edge {
    /// The ack of a message that cannot be sealed any more because a key of it is gone, if an earlier call of the same request
    /// stored it; else the error. Only then is it true that the request had no effect.
    pub(crate) async fn stored_before(&self, message: &MessageInput, error: ApiError) -> ApiResult<Ack> {
        let (Some(given), "ERASED") = (&message.request_id, error.reason) else {
            return Err(error);
        };
        // Without the conversation's own key nothing leads from a request to its message.
        let Some(keys) = self.inner.keys.of_conversation(&message.conversation)? else {
            return Err(error);
        };
        let id = request_id(&keys, Some(given))?;
        drop(keys);
        let found = self.find_repeated(message, &id).await;
        found.map_err(ApiError::after_the_effect)?.ok_or(error)
    }

    /// The ack of a message that an earlier call of the same request stored.
    pub(crate) async fn repeated(&self, message: &MessageInput, id: &MessageId) -> ApiResult<Ack> {
        let found = self.find_repeated(message, id).await;
        let found = found.map_err(ApiError::after_the_effect)?;
        found.ok_or_else(|| missing().into())
    }

    async fn find_repeated(&self, message: &MessageInput, id: &MessageId) -> ApiResult<Option<Ack>> {
        let conversation = message.conversation;
        self.barriers(&conversation).await?;
        let found = self.inner.groups.of(&conversation).with_view(|view| {
            let Some(seq) = data::message_seq(view, &conversation, id)? else {
                return Ok(None);
            };
            let row = data::message(view, &conversation, seq)?.ok_or_else(missing)?;
            let purposes = data::conversation(view, &conversation)?.map(|row| row.purposes);
            let purpose = purposes.and_then(|all| all.get(usize::from(row.purpose)).cloned());
            Ok::<_, Fault>(Some((page_of(view, &conversation, vec![(seq, row)])?, purpose)))
        })??;
        let Some((page, purpose)) = found else {
            return Ok(None);
        };
        let first = self.left(&conversation, page)?;
        let is_same = purpose.as_ref() == Some(&message.purpose)
            && first.is_by(&message.author)
            && (first.view.standing != Standing::Original || first.says(&message.parts));
        if !is_same {
            return Err(refused(&data::Rejection::RequestIdReused));
        }
        Ok(Some(Ack {
            conversation,
            id: *id,
            seq: first.view.seq,
            time: first.view.time,
            // What was changed before the message came is not known any more: all of it may be told again.
            position: self.position(first.view.seq, 0)?,
            replayed: true,
            erased: first.erased,
            redacted: matches!(first.view.standing, Standing::Redacted { .. }),
        }))
    }

    /// What can be read of the message that a page has.
    pub(crate) fn left(&self, conversation: &ConversationId, page: SealedPage) -> ApiResult<Left> {
        let is_empty = page.messages.iter().all(|(_, row)| row.sections.is_empty());
        let view = self.open_page(conversation, page)?.pop().ok_or_else(missing)?;
        let is_gone = |part: &PartView| matches!(part.content, Opened::Erased);
        let erased = !is_empty && (view.parts.is_empty() || view.parts.iter().any(is_gone));
        Ok(Left { view, erased })
    }
}

/// What an earlier request left of a message.
pub(crate) struct Left {
    pub(crate) view: MessageView,
    /// Whether a key of it is gone.
    pub(crate) erased: bool,
}

impl Left {
    /// Whether somebody wrote it, as far as that can be read.
    pub(crate) fn is_by(&self, author: &Person) -> bool {
        match &self.view.author.subject {
            Opened::Ok(subject) => *subject == author.subject,
            Opened::Erased => true,
        }
    }

    /// Whether it says the same as these parts, as far as it can be read.
    pub(crate) fn says(&self, parts: &[PartInput]) -> bool {
        let said = &self.view.parts;
        let is_same = |(at, said): (usize, &PartView)| match &said.content {
            Opened::Ok(content) => parts
                .get(at)
                .is_some_and(|part| part.content.is_same(content) && part.about == said.about),
            Opened::Erased => true,
        };
        (self.erased || said.len() == parts.len()) && said.iter().enumerate().all(is_same)
    }
}

fn missing() -> Fault {
    Fault::broken("a message id leads to no message")
}
