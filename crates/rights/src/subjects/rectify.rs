//! Rectifies a message on behalf of the controller.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::messaging::revision::edit::Revision;
use eunoe_chat::messaging::{EditAck, MessageRef};
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::content::PartInput;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_chat::wire::bounded;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_types::{TenantId, limits};

use super::RightsService;

/// A message's corrected content. The parts are already validated against the limits.
pub struct Rectification {
    /// The conversation.
    pub conversation: ConversationName,
    /// The message.
    pub message: MessageRef,
    /// One of the conversation's purposes.
    pub purpose: String,
    /// The complete new content.
    pub parts: Vec<PartInput>,
    /// Whether the parts are about only the people whom they name, and not also those of the old content.
    pub drops_about: bool,
    /// May be empty.
    pub request_id: String,
    /// The case that records it. May be empty.
    pub case_id: String,
}

impl RightsService {
    /// Replaces the content of any author's message, also in a closed conversation and under restriction.
    #[boxed]
    pub async fn rectify(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        input: Rectification,
    ) -> ApiResult<EditAck> {
        bounded("request_id", &input.request_id, 0, limits::REFERENCE_BYTES_MAX)?;
        let tenant = self.context.start_call(tenant_id).await?;
        let (case, case_of) = self
            .cases
            .case_with_keys(tenant_id, tenant, &input.case_id)
            .await?;
        let revision = Revision {
            expected_edits: None,
            masked: 0,
            case_of,
            request_id: Some(input.request_id).filter(|id| !id.is_empty()),
            author: None,
            parts: input.parts,
            drops_about: input.drops_about,
        };
        let ack = self
            .chat
            .revise(
                tenant_id,
                caller,
                &input.conversation,
                &input.message,
                &input.purpose,
                revision,
            )
            .await?;
        let notified = self
            .notifier
            .notify_rectification(tenant_id, &input.conversation, ack.seq)
            .await;
        notified.map_err(ApiError::after_the_effect)?;
        let noted = retry_conflicts(|| self.cases.note_action(&case)).await;
        noted.map_err(ApiError::after_the_effect)?;
        Ok(ack)
    }
}
