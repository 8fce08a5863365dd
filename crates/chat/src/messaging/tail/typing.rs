//! Checks who may send a typing notice.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_keyring::Tenant;
use eunoe_types::{ConversationId, TenantId};

use crate::call::caller::Reader;
use crate::messaging::{ChatService, Notice, TypingNotice};
use crate::storage::cache::conversation_not_found;
use crate::storage::naming::Person;

impl ChatService {
    /// Notifies a conversation's tails that a participant is typing or has stopped. To a caller who is not a
    /// participant, the conversation appears not to exist.
    pub async fn typing(
        &self,
        tenant: &TenantId,
        id: &ConversationId,
        reader: &Reader,
        person: &Person,
        active: bool,
    ) -> ApiResult<()> {
        self.context.quota.take(tenant, 1)?;
        let tenant = self.context.known_tenant(tenant).await?;
        self.conversations
            .conversation(&tenant, id, "conversation_id")
            .await?;
        let mut number = self.current_participant(&tenant, id, person).await?;
        if number.is_none() {
            // This node may not have applied the person's key or their first message yet.
            self.context.barriers(id).await?;
            number = self.current_participant(&tenant, id, person).await?;
        }
        let participant = number.ok_or_else(|| match reader {
            Reader::Tenant => {
                ApiError::invalid("participant.subject", "must be a participant of the conversation")
            }
            // Return exactly the same error as for a conversation that does not exist.
            Reader::Participant(_) | Reader::Visitor(_) => conversation_not_found("conversation_id"),
        })?;
        self.relay(id, Notice::Typing(TypingNotice { participant, active }))
    }

    /// Returns a person's number in a conversation, unless they were removed.
    async fn current_participant(
        &self,
        tenant: &Tenant,
        id: &ConversationId,
        person: &Person,
    ) -> ApiResult<Option<u32>> {
        let found = self.gate.participant(tenant, &person.subject, id).await?;
        Ok(found.filter(|it| !it.is_removed).map(|it| it.number))
    }
}
