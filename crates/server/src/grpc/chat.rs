//! `eunoe.chat.v1.ChatService`.

use std::sync::Arc;

use eunoe_chat::call::random_id;
use eunoe_chat::messaging::{ChatService, ConversationName, NewConversation, Reader};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_proto::chat as proto;
use eunoe_proto::chat::create_result;
use eunoe_types::{TenantId, limits};
use futures::StreamExt;
use futures::future::join_all;
use tonic::Streaming;

use super::append::{self, AppendStream};
use super::service::{ResponseStream, service};
use super::status::{to_rpc_status, to_status};
use super::{auth, convert, input, own, tails, transfers};
use crate::tls::ClientIdentity;

/// The chat service of one node.
#[derive(Clone)]
pub struct Chat {
    service: Arc<ChatService>,
    faults: Faults,
}

impl Chat {
    /// Serves `service` over gRPC.
    pub fn new(service: Arc<ChatService>, faults: Faults) -> Self {
        Self { service, faults }
    }

    async fn create(
        &self,
        caller: ClientIdentity,
        request: proto::CreateConversationRequest,
    ) -> ApiResult<proto::CreateConversationResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        self.create_for(&tenant, &caller, request).await
    }

    async fn create_many(
        &self,
        caller: ClientIdentity,
        request: proto::CreateConversationsRequest,
    ) -> ApiResult<proto::CreateConversationsResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        if !(1..=limits::BATCH_CONVERSATIONS_MAX).contains(&request.conversations.len()) {
            let rule = format!("must be 1 to {}", limits::BATCH_CONVERSATIONS_MAX);
            return Err(ApiError::invalid("conversations", rule));
        }
        // Concurrently, so that they share their barriers and commands.
        let creations = request
            .conversations
            .into_iter()
            .map(|new| self.create_for(&tenant, &caller, new));
        let results = join_all(creations).await.into_iter().map(|created| {
            let result = Some(match created {
                Ok(stored) => create_result::Result::Stored(stored),
                Err(error) => create_result::Result::Error(to_rpc_status(&error, &self.faults)),
            });
            proto::CreateResult { result }
        });
        Ok(proto::CreateConversationsResponse {
            results: results.collect(),
        })
    }

    async fn create_for(
        &self,
        tenant: &TenantId,
        caller: &ClientIdentity,
        mut request: proto::CreateConversationRequest,
    ) -> ApiResult<proto::CreateConversationResponse> {
        if request.external_ref.is_empty() && request.request_id.is_empty() {
            request.request_id = format!("{:032x}", u128::from_be_bytes(random_id()?));
        }
        let create = |new: NewConversation| async move {
            let origin_stored = !new.origin.is_empty();
            let (mut view, created) = self
                .service
                .create_conversation(tenant, &auth::accessor(caller), new)
                .await?;
            if origin_stored {
                let added = self.service.add_lost_removals(&mut view).await;
                added.map_err(ApiError::after_the_effect)?;
            }
            Ok(proto::CreateConversationResponse {
                conversation: Some(convert::conversation(view)),
                created,
                origin_stored,
            })
        };
        own::create(&self.service, caller, tenant, request, None, create).await
    }

    async fn get(
        &self,
        caller: ClientIdentity,
        mut request: proto::GetConversationRequest,
    ) -> ApiResult<proto::GetConversationResponse> {
        let reader = auth::viewing(&caller, &mut request.conversation)?;
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let name = input::conversation(request.conversation, &request.conversation_id)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let view = self
            .service
            .get_conversation(&tenant, &reader, &name, &purpose)
            .await?;
        Ok(proto::GetConversationResponse {
            conversation: Some(convert::conversation(view)),
        })
    }

    async fn list(
        &self,
        caller: ClientIdentity,
        request: proto::ListConversationsRequest,
    ) -> ApiResult<proto::ListConversationsResponse> {
        let reader = auth::reading(&caller)?;
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let subject = input::subject("subject", request.subject)?;
        auth::only_self(&reader.reader()?, "subject", &subject)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let size = input::page_size(request.page_size)?;
        let token = input::page_token(&request.page_token);
        let (page, next) = if request.by_activity {
            self.service
                .list_conversations_by_activity(&tenant, &reader, &subject, &purpose, size, token)
                .await?
        } else {
            self.service
                .list_conversations(&tenant, &reader, &subject, &purpose, size, token)
                .await?
        };
        Ok(proto::ListConversationsResponse {
            conversations: page.into_iter().map(convert::conversation).collect(),
            next_page_token: next.unwrap_or_default(),
        })
    }

    async fn close(
        &self,
        caller: ClientIdentity,
        mut request: proto::CloseConversationRequest,
    ) -> ApiResult<proto::CloseConversationResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let closer = auth::viewing(&caller, &mut request.conversation)?;
        let writer = self.service.own_writer(&tenant, &auth::accessor(&caller)).await?;
        let mut name = input::conversation(request.conversation, &request.conversation_id)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let time = input::optional_time("close_time", request.close_time)?;
        if let Some(writer) = writer {
            name = self.service.admit_closing(&writer, &name, &purpose, time).await?;
        } else if let visitor @ Reader::Visitor(_) = closer.reader()? {
            name = self
                .service
                .closable_by(&tenant, &visitor, &name, &purpose)
                .await?;
        }
        let view = self
            .service
            .close_conversation(&tenant, &closer, &name, &purpose, time)
            .await?;
        Ok(proto::CloseConversationResponse {
            conversation: Some(convert::conversation(view)),
        })
    }

    /// Also returns a leader hint if another node leads the conversation's group.
    async fn append(
        &self,
        caller: ClientIdentity,
        request: proto::AppendMessageRequest,
    ) -> ApiResult<(proto::AppendMessageResponse, Option<String>)> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let writer = self.service.own_writer(&tenant, &auth::accessor(&caller)).await?;
        let mut message = request
            .message
            .ok_or_else(|| ApiError::invalid("message", "must be set"))?;
        if writer.is_some() {
            own::author(&caller, "message.author", message.author.get_or_insert_default())?;
        }
        let message = input::message(message).map_err(|error| error.within("message"))?;
        let stored = match writer {
            Some(writer) => Box::pin(self.service.append_own(&writer, message)).await,
            None if request.as_visitor => self.service.append_for_visitor(&tenant, message).await,
            None => self.service.append(&tenant, message).await,
        };
        let ack = stored.map_err(|error| error.within("message"))?;
        let response = proto::AppendMessageResponse {
            ack: Some(convert::ack(&ack)),
        };
        Ok((response, self.service.leader_hint(&ack.conversation)))
    }

    async fn append_many(
        &self,
        caller: ClientIdentity,
        request: proto::AppendMessagesRequest,
    ) -> ApiResult<(proto::AppendMessagesResponse, Option<String>)> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let (results, leader) = append::batch(&self.service, &tenant, request.messages, &self.faults).await?;
        Ok((proto::AppendMessagesResponse { results }, leader))
    }

    async fn append_all(
        &self,
        caller: ClientIdentity,
        request: proto::AppendAtomicallyRequest,
    ) -> ApiResult<(proto::AppendAtomicallyResponse, Option<String>)> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        append::atomically(&self.service, &tenant, request).await
    }

    async fn message(
        &self,
        caller: ClientIdentity,
        mut request: proto::GetMessageRequest,
    ) -> ApiResult<proto::GetMessageResponse> {
        let reader = auth::viewing(&caller, &mut request.conversation)?;
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let name = input::conversation(request.conversation, &request.conversation_id)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let message = input::message_ref(request.message)?;
        let who = reader.reader()?;
        let message = self
            .service
            .resolve_message(&tenant, &who, &name, &purpose, message)
            .await?;
        let view = self
            .service
            .message(&tenant, &reader, &name, &message, &purpose)
            .await?;
        Ok(proto::GetMessageResponse {
            message: Some(convert::message(view)),
        })
    }

    async fn edit(
        &self,
        caller: ClientIdentity,
        mut request: proto::EditMessageRequest,
    ) -> ApiResult<proto::EditMessageResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let accessor = auth::accessor(&caller);
        let writer = self.service.own_writer(&tenant, &accessor).await?;
        if writer.is_some() {
            own::author(&caller, "author", request.author.get_or_insert_default())?;
        }
        let reader = auth::viewing(&caller, &mut request.conversation)?.reader()?;
        let name = input::conversation(request.conversation, &request.conversation_id)?;
        let message = input::edited_message(request.message)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let edit = input::edit(
            request.request_id,
            request.author,
            request.parts,
            request.drop_about,
            request.expected_edits,
        )?;
        if let Some(writer) = writer {
            let own = self
                .service
                .own_message(&writer, &name, &purpose, message)
                .await?;
            let edited = self.service.edit_own(&writer, &accessor, own, edit).await?;
            return Ok(convert::edited(&edited));
        }
        let (message, shown) = self
            .service
            .find_to_change(&tenant, &reader, &name, &purpose, message)
            .await?;
        let mut edited = self
            .service
            .edit(&tenant, &accessor, &name, &message, &purpose, &edit)
            .await?;
        edited.seq = shown.unwrap_or(edited.seq);
        Ok(convert::edited(&edited))
    }

    async fn redact(
        &self,
        caller: ClientIdentity,
        mut request: proto::RedactMessageRequest,
    ) -> ApiResult<proto::RedactMessageResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let accessor = auth::accessor(&caller);
        let writer = self.service.own_writer(&tenant, &accessor).await?;
        if writer.is_some() && request.reason == 0 {
            request.set_reason(proto::RedactionReason::Withdrawn);
        }
        let reader = auth::viewing(&caller, &mut request.conversation)?.reader()?;
        let name = input::conversation(request.conversation, &request.conversation_id)?;
        let message = input::redacted_message(request.message)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let reason = input::redaction(&request.request_id, request.reason)?;
        if let Some(writer) = writer {
            let own = self
                .service
                .own_message(&writer, &name, &purpose, message)
                .await?;
            let redacted = self.service.redact_own(&writer, &accessor, own, reason).await?;
            return Ok(convert::redacted(&redacted));
        }
        let (message, shown) = self
            .service
            .find_to_change(&tenant, &reader, &name, &purpose, message)
            .await?;
        let mut redacted = self
            .service
            .redact(&tenant, &accessor, &name, &message, &purpose, reason)
            .await?;
        redacted.seq = shown.unwrap_or(redacted.seq);
        Ok(convert::redacted(&redacted))
    }

    async fn download(
        &self,
        caller: ClientIdentity,
        mut request: proto::GetAttachmentRequest,
    ) -> ApiResult<ResponseStream<proto::GetAttachmentResponse>> {
        let reader = auth::viewing(&caller, &mut request.conversation)?;
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let name = input::conversation(request.conversation, &request.conversation_id)?;
        let id = input::attachment_id("attachment_id", &request.attachment_id)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let pieces = self
            .service
            .download(&tenant, &reader, &name, id, &purpose, request.offset)
            .await?;
        let faults = self.faults.clone();
        Ok(auth::until_expired(caller, pieces)
            .map(move |item| {
                item.map(convert::piece)
                    .map_err(|error| to_status(&error, &faults))
            })
            .boxed())
    }

    /// Also returns a leader hint if another node leads the conversation's group.
    async fn messages(
        &self,
        caller: ClientIdentity,
        mut request: proto::ListMessagesRequest,
    ) -> ApiResult<(proto::ListMessagesResponse, Option<String>)> {
        let reader = auth::viewing(&caller, &mut request.conversation)?;
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let page = input::page_request(&request)?;
        let name = input::conversation(request.conversation, &request.conversation_id)?;
        let purpose = input::purpose("purpose", request.purpose)?;
        let page = self
            .service
            .messages(&tenant, &reader, &name, &purpose, page)
            .await?;
        let response = proto::ListMessagesResponse {
            messages: page.messages.into_iter().map(convert::message).collect(),
            next_page_token: page.next.unwrap_or_default(),
            head_seq: page.head.0,
            position: page.position.encode(),
        };
        let leader = match &name {
            ConversationName::Id(id) => self.service.leader_hint(id),
            // Without the id, a caller cannot determine which other conversations the hint applies to.
            ConversationName::ExternalRef(_) => None,
        };
        Ok((response, leader))
    }

    async fn tail(
        &self,
        caller: ClientIdentity,
        mut request: proto::TailConversationRequest,
    ) -> ApiResult<ResponseStream<proto::TailConversationResponse>> {
        let reader = auth::viewing(&caller, &mut request.conversation)?;
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let request = tails::request(request)?;
        let events = self.service.tail(&tenant, &reader, request).await?;
        let faults = self.faults.clone();
        Ok(auth::until_expired(caller, events)
            .map(move |item| {
                let (event, position) = item.map_err(|error| to_status(&error, &faults))?;
                Ok(tails::event(event, position))
            })
            .boxed())
    }

    async fn relay_typing(
        &self,
        caller: ClientIdentity,
        request: proto::TypingRequest,
    ) -> ApiResult<proto::TypingResponse> {
        let reader = auth::reader(&caller)?;
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let id = input::conversation_id("conversation_id", &request.conversation_id)?;
        let person = input::person("participant", request.participant)?;
        auth::only_self(&reader, "participant.subject", &person.subject)?;
        self.service
            .typing(&tenant, &id, &reader, &person, request.active)
            .await?;
        Ok(proto::TypingResponse {})
    }

    async fn draft(
        &self,
        caller: ClientIdentity,
        request: proto::SendDraftRequest,
    ) -> ApiResult<proto::SendDraftResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let message = request
            .message
            .ok_or_else(|| ApiError::invalid("message", "must be set"))?;
        if request.number == 0 {
            return Err(ApiError::invalid("number", "must be at least 1"));
        }
        let message = input::message(message).map_err(|error| error.within("message"))?;
        let sent = self.service.send_draft(&tenant, message, request.number).await;
        sent.map_err(|error| error.within("message"))?;
        Ok(proto::SendDraftResponse {})
    }

    async fn append_stream(
        &self,
        identity: ClientIdentity,
        requests: Streaming<proto::StreamAppendRequest>,
    ) -> ApiResult<ResponseStream<proto::StreamAppendResponse>> {
        let stream = AppendStream {
            chat: self.service.clone(),
            identity,
            faults: self.faults.clone(),
            requests,
        };
        Ok(stream.serve().boxed())
    }

    async fn upload(
        &self,
        caller: ClientIdentity,
        requests: Streaming<proto::PutAttachmentRequest>,
    ) -> ApiResult<proto::PutAttachmentResponse> {
        transfers::upload(&self.service, caller, requests).await
    }

    async fn feed(
        &self,
        caller: ClientIdentity,
        requests: Streaming<proto::TailConversationsRequest>,
    ) -> ApiResult<ResponseStream<proto::TailConversationsResponse>> {
        tails::serve(&self.service, &self.faults, caller, requests)
    }
}

service! {
    CHAT: chat_service_server for Chat {
        create_conversation(CreateConversationRequest) -> CreateConversationResponse = create(caller, body);
        create_conversations(CreateConversationsRequest) -> CreateConversationsResponse = create_many(caller, body);
        get_conversation(GetConversationRequest) -> GetConversationResponse = get(caller, body);
        list_conversations(ListConversationsRequest) -> ListConversationsResponse = list(caller, body);
        close_conversation(CloseConversationRequest) -> CloseConversationResponse = close(caller, body);
        append_message(AppendMessageRequest) -> AppendMessageResponse = append(caller, body);
        append_messages(AppendMessagesRequest) -> AppendMessagesResponse = append_many(caller, body);
        append_atomically(AppendAtomicallyRequest) -> AppendAtomicallyResponse = append_all(caller, body);
        stream_append([StreamAppendRequest]) -> [StreamAppendResponse] = append_stream(caller, body);
        get_message(GetMessageRequest) -> GetMessageResponse = message(caller, body);
        list_messages(ListMessagesRequest) -> ListMessagesResponse = messages(caller, body);
        edit_message(EditMessageRequest) -> EditMessageResponse = edit(caller, body);
        redact_message(RedactMessageRequest) -> RedactMessageResponse = redact(caller, body);
        put_attachment([PutAttachmentRequest]) -> PutAttachmentResponse = upload(caller, body);
        get_attachment(GetAttachmentRequest) -> [GetAttachmentResponse] = download(caller, body);
        tail_conversation(TailConversationRequest) -> [TailConversationResponse] = tail(caller, body);
        tail_conversations([TailConversationsRequest]) -> [TailConversationsResponse] = feed(caller, body);
        typing(TypingRequest) -> TypingResponse = relay_typing(caller, body);
        send_draft(SendDraftRequest) -> SendDraftResponse = draft(caller, body);
    }
}
