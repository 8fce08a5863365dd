//! Appends several messages to one conversation, all or none.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::{COMMAND_BYTES, SubmitError};
use eunoe_core::data::{self, Batch, Operation, Rejection, Reply};
use eunoe_types::{ConversationId, Seq, TenantId, limits};

use super::append::EncryptedMessage;
use super::append::Form;
use super::conversations::reply_error;
use super::{Ack, ChatService, MessageInput};

fn within(at: usize) -> impl Fn(ApiError) -> ApiError {
    move |error| error.within(&format!("messages[{at}]"))
}

/// Returns the conversation of all messages.
fn conversation_of(messages: &[MessageInput]) -> ApiResult<ConversationId> {
    let Some(first) = messages
        .first()
        .filter(|_| messages.len() <= limits::ATOMIC_MESSAGES_MAX)
    else {
        return Err(ApiError::invalid(
            "messages",
            format!("must be 1 to {}", limits::ATOMIC_MESSAGES_MAX),
        ));
    };
    match messages
        .iter()
        .position(|message| message.conversation != first.conversation)
    {
        Some(at) => Err(within(at)(ApiError::invalid(
            "conversation_id",
            "must be that of the first message",
        ))),
        None => Ok(first.conversation),
    }
}

fn encode(
    conversation: ConversationId,
    expected_head: Option<Seq>,
    all: &[EncryptedMessage],
) -> ApiResult<Vec<u8>> {
    let messages = all
        .iter()
        .map(|each| (each.to_append(&each.cached.numbers(), None), each.options));
    let operation = data::encode_operation(&Operation::Batch(Batch {
        conversation,
        expected_head,
        messages: messages.collect(),
    }));
    Some(operation)
        .filter(|operation| operation.len() <= COMMAND_BYTES)
        .ok_or_else(|| ApiError::invalid("messages", "must have at most 512 KiB together, once encrypted"))
}

impl ChatService {
    /// Appends messages, if `expected_head` is absent or is their conversation's last message.
    #[boxed]
    pub async fn append_atomically(
        &self,
        tenant: &TenantId,
        mut messages: Vec<MessageInput>,
        expected_head: Option<Seq>,
    ) -> ApiResult<Vec<Ack>> {
        let conversation = conversation_of(&messages)?;
        self.context
            .quota
            .take(tenant, messages.len().try_into().unwrap_or(u32::MAX))?;
        let tenant = self.context.known_tenant(tenant).await?;
        self.context.groups.admit(&conversation, tenant.key().kid())?;
        let mut encrypted = Vec::with_capacity(messages.len());
        for at in 0..messages.len() {
            match self
                .encrypt_message(&tenant, &mut messages[at], Form::Stored)
                .await
            {
                Ok(message) => encrypted.push(message),
                Err(error) => return self.acks_if_already_stored(&messages, within(at)(error)).await,
            }
        }
        // Release the tenant first: waiting for a majority may take a long time.
        drop(tenant);
        let operation = encode(conversation, expected_head, &encrypted)?;
        let submitted = self.submit_admitted(&encrypted[0].cached, operation).await?;
        let reply = self.context.keys.with_fence_barrier(submitted).await;
        let reply = reply.unwrap_or(Err(SubmitError::Unknown))?;
        if reply == Reply::Rejected(Rejection::UnknownNumber) {
            self.conversations.evict(&conversation);
        }
        let mut acks = Vec::with_capacity(messages.len());
        for (at, (message, encrypted)) in messages.iter().zip(&encrypted).enumerate() {
            acks.push(if let Reply::BatchAppended(appended) = &reply {
                let appended = appended.get(at).ok_or_else(|| reply_error(&reply))?;
                self.ack(encrypted, appended, message.masked)
                    .await
                    .map_err(ApiError::after_the_effect)?
            } else if let Reply::AppendedBefore { .. } = reply {
                self.replayed_ack(message, &encrypted.id)
                    .await
                    .map_err(within(at))?
            } else {
                return Err(reply_error(&reply));
            });
        }
        Ok(acks)
    }

    async fn acks_if_already_stored(
        &self,
        messages: &[MessageInput],
        error: ApiError,
    ) -> ApiResult<Vec<Ack>> {
        let mut acks = Vec::with_capacity(messages.len());
        for message in messages {
            match self.stored_ack(message, &error).await? {
                Some(ack) => acks.push(ack),
                None => return Err(error),
            }
        }
        Ok(acks)
    }
}
