//! The writes of a platform that acts for a visitor. Their sequence numbers are the visitor's, because the tenant's would
//! reveal the private notes.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{MessageAt, ParticipantKind, Viewer};
use eunoe_types::{ConversationId, ErrorCode, Role, Seq, TenantId};

use super::{Ack, Caller, ChatService, ConversationName, MessageInput, MessageName, MessageRef, Reader};
use crate::storage::cache::conversation_not_found;
use crate::storage::rejection::no_such_message;

impl ChatService {
    /// Like [`append`](Self::append), with the ack that the author's token would get.
    #[boxed]
    pub async fn append_for_visitor(&self, tenant: &TenantId, message: MessageInput) -> ApiResult<Ack> {
        if message.author.kind != ParticipantKind::Visitor {
            return Err(ApiError::invalid(
                "author.kind",
                "must be a visitor with `as_visitor`",
            ));
        }
        let keys = self.context.known_tenant(tenant).await?;
        let author = self
            .gate
            .participant(&keys, &message.author.subject, &message.conversation)
            .await?;
        if author.is_some_and(|author| author.is_removed) {
            return Err(conversation_not_found("conversation_id"));
        }
        drop(keys);
        let ack = self.append(tenant, message).await?;
        self.without_notes(ack, Viewer::SUBJECT)
            .await
            .map_err(ApiError::after_the_effect)
    }

    /// Returns the error for a failed read. A platform learns if the person for whom it reads is the conversation's
    /// visitor without having access, so that it does not take them for staff and show them the notes.
    pub(super) async fn explain_to_platform(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        error: ApiError,
    ) -> ApiResult<ApiError> {
        let (Role::Platform, Some(person), ErrorCode::NotFound) =
            (caller.role, &caller.as_visitor, error.code)
        else {
            return Ok(error);
        };
        let keys = self.context.known_tenant(tenant).await?;
        let id = match self.conversations.resolve(&keys, name).await {
            Err(unknown) if unknown.code == ErrorCode::NotFound => return Ok(error),
            id => id?,
        };
        let message =
            "the person is this conversation's visitor under a linked reference, or was removed from it";
        Ok(
            match self.gate.is_visitor_under_any_key(&keys, person, &id).await? {
                true => ApiError::new(ErrorCode::NotFound, "VISITOR_WITHOUT_ACCESS", message),
                false => error,
            },
        )
    }

    /// Finds a conversation, and what a reader is in it.
    pub(super) async fn place_of_reader(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<(ConversationId, Viewer)> {
        let id = self.accessible(tenant, reader, name, purpose).await?.id;
        let keys = self.context.known_tenant(tenant).await?;
        let viewer = self.gate.viewer(&keys, reader, &id).await?;
        Ok((id, viewer.ok_or_else(|| conversation_not_found("conversation"))?))
    }

    /// Checks that a person may close a conversation, and returns its id.
    #[boxed]
    pub async fn closable_by(
        &self,
        tenant: &TenantId,
        person: &Reader,
        name: &ConversationName,
        purpose: &str,
    ) -> ApiResult<ConversationName> {
        let (id, viewer) = self.place_of_reader(tenant, person, name, purpose).await?;
        if viewer.is_visitor {
            let participants = self.rows(&id).await?.participants;
            let visitors = participants
                .iter()
                .filter(|row| row.kind == ParticipantKind::Visitor);
            if visitors.count() > 1 {
                let message = "a visitor cannot close a conversation for other visitors";
                return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
            }
        }
        Ok(ConversationName::Id(id))
    }

    /// Finds the message that a platform edits or redacts. With a visitor as reader, it also returns their number for it.
    #[boxed]
    pub async fn find_to_change(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
        purpose: &str,
        message: MessageName,
    ) -> ApiResult<(MessageRef, Option<Seq>)> {
        let message = self
            .resolve_message(tenant, &Reader::Tenant, name, purpose, message)
            .await?;
        if *reader == Reader::Tenant {
            return Ok((message, None));
        }
        let (id, viewer) = self.place_of_reader(tenant, reader, name, purpose).await?;
        let page = self
            .context
            .groups
            .of(&id)
            .ask(MessageAt { id, viewer, message })
            .await?;
        let (seq, row) = page.messages.first().ok_or_else(no_such_message)?;
        if viewer.member != Some(row.participant) {
            let message = "a call for a visitor changes only their own messages";
            return Err(ApiError::new(ErrorCode::PermissionDenied, "SUBJECT", message));
        }
        Ok((MessageRef::Id(row.id), Some(*seq)))
    }
}
