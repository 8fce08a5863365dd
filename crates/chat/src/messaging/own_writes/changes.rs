//! An author edits or redacts their message with their own token.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{MessageAt, RedactionReason, Viewer};
use eunoe_types::{ErrorCode, MessageId, Seq};

use super::allowance::Kind;
use super::{OwnWriter, check_parts, refuse_set};
use crate::call::caller::Caller;
use crate::messaging::{ChatService, EditAck, EditInput, MessageName, MessageRef, RedactionAck};
use crate::storage::naming::ConversationName;
use crate::storage::reach::{Reach, Waiting};
use crate::storage::rejection::no_such_message;

/// A message that its author may change.
pub struct OwnMessage {
    conversation: ConversationName,
    purpose: String,
    viewer: Viewer,
    id: MessageId,
    /// As the author sees it.
    seq: Seq,
}

/// Hides why a message is kept. A hold may reveal an investigation, and a restriction may be another person's.
fn without_keeper(error: ApiError) -> ApiError {
    match error.reason {
        "LEGAL_HOLD" | "RESTRICTED" => {
            ApiError::precondition("MESSAGE_KEPT", "the message cannot be changed at present")
        }
        _ => error,
    }
}

impl ChatService {
    /// Finds a message as its author names it, and checks that they may change it.
    pub async fn own_message(
        &self,
        writer: &OwnWriter,
        name: &ConversationName,
        purpose: &str,
        message: MessageName,
    ) -> ApiResult<OwnMessage> {
        if !writer.may_change {
            let message = "this call needs the role platform, or `own_changes` in the policy's `[tokens]`";
            return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
        }
        let (id, viewer) = self.place_of(writer, name, purpose).await?;
        let conversation = ConversationName::Id(id);
        let message = self
            .resolve_message(&writer.tenant, &writer.reader, &conversation, purpose, message)
            .await?;
        let page = self
            .context
            .groups
            .of(&id)
            .ask(MessageAt { id, viewer, message })
            .await?;
        let (seq, row) = page.messages.first().ok_or_else(no_such_message)?;
        let tenant = self.context.known_tenant(&writer.tenant).await?;
        let own_keys = self
            .gate
            .resolve(&tenant, &writer.subject, Reach::Named)?
            .without_waiting(Waiting::NotServed);
        let author = page.participants.get(&row.participant);
        if author.is_none_or(|author| !own_keys.contains(&author.kid)) {
            let message = "a person's token changes only their own messages";
            return Err(ApiError::new(
                ErrorCode::PermissionDenied,
                "NOT_THE_AUTHOR",
                message,
            ));
        }
        let cached = self
            .conversations
            .conversation(&tenant, &id, "conversation")
            .await?;
        writer.check_purpose(cached.purpose_name(row.purpose))?;
        Ok(OwnMessage {
            conversation,
            purpose: purpose.to_owned(),
            viewer,
            id: row.id,
            seq: *seq,
        })
    }

    /// Edits a person's own message.
    #[boxed]
    pub async fn edit_own(
        &self,
        writer: &OwnWriter,
        caller: &Caller,
        own: OwnMessage,
        mut input: EditInput,
    ) -> ApiResult<EditAck> {
        check_parts(own.viewer, &input.parts)?;
        refuse_set(&[("drop_about", own.viewer.is_visitor && input.drops_about)])?;
        input.request_id = input.request_id.map(|given| writer.scoped(&given));
        let bytes = input.parts.iter().map(|part| part.content.size() as u64).sum();
        let message = MessageRef::Id(own.id);
        let edit = self.edit(
            &writer.tenant,
            caller,
            &own.conversation,
            &message,
            &own.purpose,
            &input,
        );
        let ack = writer
            .charged(Kind::Bytes, bytes, edit)
            .await
            .map_err(without_keeper)?;
        Ok(EditAck { seq: own.seq, ..ack })
    }

    /// Redacts a person's own message.
    #[boxed]
    pub async fn redact_own(
        &self,
        writer: &OwnWriter,
        caller: &Caller,
        own: OwnMessage,
        reason: RedactionReason,
    ) -> ApiResult<RedactionAck> {
        // The others are judgements of the tenant.
        let is_own_reason = matches!(reason, RedactionReason::Withdrawn | RedactionReason::Sensitive);
        refuse_set(&[("reason", !is_own_reason)])?;
        let message = MessageRef::Id(own.id);
        let redaction = self.redact(
            &writer.tenant,
            caller,
            &own.conversation,
            &message,
            &own.purpose,
            reason,
        );
        let ack = redaction.await.map_err(without_keeper)?;
        Ok(RedactionAck { seq: own.seq, ..ack })
    }
}
