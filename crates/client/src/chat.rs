//! The unary calls of `ChatService`.

use std::ops::ControlFlow;

use eunoe_proto::chat as proto;
use eunoe_proto::chat::chat_service_client::ChatServiceClient;
use eunoe_proto::chat::get_message_request::Message as Which;
use eunoe_proto::chat::{
    Ack, AppendAtomicallyRequest, AppendMessageRequest, CloseConversationRequest, Conversation,
    ConversationName, GetConversationRequest, GetMessageRequest, Message, MessageInput, Participant,
    TypingRequest,
};
use prost_types::Timestamp;

use crate::calls::calls;
use crate::client::chat;
use crate::hints::HintKey;
use crate::retry::{CallState, Repeat, ensure_request_id};
use crate::{Client, ClientError};

impl Client {
    /// Returns one conversation.
    pub async fn get_conversation(
        &self,
        conversation: ConversationName,
        purpose: &str,
    ) -> Result<Conversation, ClientError> {
        let tenant = self.tenant().to_owned();
        let request = GetConversationRequest {
            tenant,
            conversation: Some(conversation),
            purpose: purpose.to_owned(),
            ..Default::default()
        };
        let reply = self
            .call(Repeat::Safe, request, |channel, request| async move {
                chat(channel).get_conversation(request).await
            })
            .await?;
        present(reply.conversation)
    }

    /// Closes a conversation. Idempotent.
    pub async fn close_conversation(
        &self,
        conversation: ConversationName,
        purpose: &str,
    ) -> Result<Conversation, ClientError> {
        self.close_conversation_at(conversation, purpose, None).await
    }

    /// Closes a conversation at a time in the past, for an import. `None` means now. Idempotent.
    pub async fn close_conversation_at(
        &self,
        conversation: ConversationName,
        purpose: &str,
        close_time: Option<Timestamp>,
    ) -> Result<Conversation, ClientError> {
        let mut request = CloseConversationRequest {
            tenant: self.tenant().to_owned(),
            conversation: Some(conversation),
            request_id: String::new(),
            purpose: purpose.to_owned(),
            close_time,
            ..Default::default()
        };
        ensure_request_id(&mut request.request_id);
        let reply = self
            .call(Repeat::Safe, request, |channel, request| async move {
                chat(channel).close_conversation(request).await
            })
            .await?;
        present(reply.conversation)
    }

    /// Appends one message. Generates a random request id if it is empty. See also
    /// [`Self::with_batched_appends`].
    pub async fn append(&self, mut message: MessageInput) -> Result<Ack, ClientError> {
        ensure_request_id(&mut message.request_id);
        let mut state = CallState::within(self.timeouts().call);
        if let Some(senders) = self.batches() {
            message = match self.append_in_batch(senders, message, &mut state).await {
                ControlFlow::Break(result) => return result,
                ControlFlow::Continue(message) => message,
            };
        }
        let hint_key = HintKey::of(&message.conversation_id);
        let request = AppendMessageRequest {
            as_visitor: false,
            tenant: self.tenant().to_owned(),
            message: Some(message),
        };
        let rpc = |channel, request| async move { chat(channel).append_message(request).await };
        let (reply, _) = self
            .call_with_earlier_outcome(state, Some(hint_key), Repeat::Safe, request, rpc)
            .await?;
        present(reply.ack)
    }

    /// Appends messages to one conversation, all or none. With `expected_head_seq`, it fails with the reason
    /// `HEAD_DIFFERS` unless that is the conversation's last message. Generates the request ids that are empty.
    pub async fn append_atomically(
        &self,
        mut messages: Vec<MessageInput>,
        expected_head_seq: Option<u64>,
    ) -> Result<Vec<Ack>, ClientError> {
        messages
            .iter_mut()
            .for_each(|message| ensure_request_id(&mut message.request_id));
        let hint_key = messages
            .first()
            .map(|message| HintKey::of(&message.conversation_id));
        let request = AppendAtomicallyRequest {
            tenant: self.tenant().to_owned(),
            messages,
            expected_head_seq,
        };
        let rpc = |channel, request| async move { chat(channel).append_atomically(request).await };
        let state = CallState::within(self.timeouts().call);
        let (reply, _) = self
            .call_with_earlier_outcome(state, hint_key, Repeat::Safe, request, rpc)
            .await?;
        Ok(reply.acks)
    }

    /// Returns the message that was appended with this request id.
    pub async fn get_message_by_ref(
        &self,
        conversation: ConversationName,
        reference: &str,
        purpose: &str,
    ) -> Result<Message, ClientError> {
        self.get_message(conversation, Which::MessageRef(reference.to_owned()), purpose)
            .await
    }

    /// Returns the message with this sequence number.
    pub async fn get_message_by_seq(
        &self,
        conversation: ConversationName,
        seq: u64,
        purpose: &str,
    ) -> Result<Message, ClientError> {
        self.get_message(conversation, Which::Seq(seq), purpose).await
    }

    /// Returns the message with this id.
    pub async fn get_message_by_id(
        &self,
        conversation: ConversationName,
        id: &str,
        purpose: &str,
    ) -> Result<Message, ClientError> {
        self.get_message(conversation, Which::MessageId(id.to_owned()), purpose)
            .await
    }

    async fn get_message(
        &self,
        conversation: ConversationName,
        which: Which,
        purpose: &str,
    ) -> Result<Message, ClientError> {
        let request = GetMessageRequest {
            tenant: self.tenant().to_owned(),
            conversation: Some(conversation),
            purpose: purpose.to_owned(),
            message: Some(which),
            ..Default::default()
        };
        let reply = self
            .call(Repeat::Safe, request, |channel, request| async move {
                chat(channel).get_message(request).await
            })
            .await?;
        present(reply.message)
    }

    /// Replaces the content of a message on behalf of its author. Generates a random request id if it is empty.
    pub async fn edit_message(
        &self,
        mut request: proto::EditMessageRequest,
    ) -> Result<proto::EditMessageResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        ensure_request_id(&mut request.request_id);
        let rpc = |channel, request| async move { chat(channel).edit_message(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Notifies a conversation's tails that a participant started or stopped typing.
    pub async fn typing(
        &self,
        conversation_id: &str,
        participant: Participant,
        active: bool,
    ) -> Result<(), ClientError> {
        let request = TypingRequest {
            tenant: self.tenant().to_owned(),
            conversation_id: conversation_id.to_owned(),
            participant: Some(participant),
            active,
        };
        self.call(Repeat::Safe, request, |channel, request| async move {
            chat(channel).typing(request).await
        })
        .await?;
        Ok(())
    }
}

calls! {
    ChatServiceClient {
        /// Permanently removes the content of a message. Idempotent.
        ///
        /// Redaction is not erasure: the ciphertext remains in Raft logs, files and backups until it is
        /// purged, and its keys are not destroyed.
        redact_message(RedactMessageRequest.request_id) -> RedactMessageResponse;
        /// Shows a bot's unfinished message to the tails that ask for drafts. Nothing is stored.
        send_draft(SendDraftRequest) -> SendDraftResponse;
    }
}

/// Unwraps a field that the server always sets.
pub(crate) fn present<T>(field: Option<T>) -> Result<T, ClientError> {
    field.ok_or_else(|| ClientError::protocol_violation("the response lacks a required field"))
}
