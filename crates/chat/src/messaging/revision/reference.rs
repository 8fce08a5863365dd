//! Finds a message by the request id that appended it. A message's id is a hash of that under the conversation's key,
//! so nothing else is stored.

use eunoe_cluster::api_error::ApiResult;
use eunoe_types::{ErrorCode, TenantId};

use crate::call::caller::Reader;
use crate::messaging::idempotency::request_id;
use crate::messaging::{ChatService, MessageRef};
use crate::storage::naming::ConversationName;
use crate::storage::rejection::no_such_message;

/// How a request names a message.
pub enum MessageName {
    /// By what the cluster assigned.
    Assigned(MessageRef),
    /// By the caller's own reference.
    Own(String),
}

impl ChatService {
    /// Returns what identifies the message in the state. The message may not exist.
    pub async fn resolve_message(
        &self,
        tenant: &TenantId,
        reader: &Reader,
        name: &ConversationName,
        purpose: &str,
        message: MessageName,
    ) -> ApiResult<MessageRef> {
        let reference = match message {
            MessageName::Assigned(message) => return Ok(message),
            MessageName::Own(reference) => reference,
        };
        let cached = self.accessible(tenant, reader, name, purpose).await?;
        let keys = self.cipher.keys_of_conversation(&cached.id).await?;
        let mut id = request_id(&keys, Some(&reference))?;
        if let Some(own) = self.own_request_id(tenant, reader, &reference).await? {
            let own = request_id(&keys, Some(&own))?;
            match self.message_page(&cached.id, &MessageRef::Id(own)).await {
                Ok(_) => id = own,
                Err(error) if error.code == ErrorCode::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        // The key of a conversation without a principal outlives its people.
        if cached.principal == cached.id.kid() {
            let groups = &self.context.groups;
            cached.learn_visitor(groups).await?;
            let author = self.edit_target(&cached.id, &MessageRef::Id(id)).await?.author;
            if !groups.is_in_use(cached.served().unwrap_or(author))? {
                return Err(no_such_message());
            }
        }
        Ok(MessageRef::Id(id))
    }
}
