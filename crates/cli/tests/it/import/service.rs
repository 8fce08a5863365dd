//! A `ChatService` that stores one message per request id and drops responses on demand.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};

use eunoe_proto::chat::chat_service_server::ChatService;
use eunoe_proto::chat::part::Content;
use eunoe_proto::chat::*;
use tokio_stream::Empty;
use tonic::{Code, Request, Response, Status, Streaming};
use tonic_types::{ErrorDetails, StatusExt as _};

/// The fake node's data.
#[derive(Default)]
pub(crate) struct Store(Mutex<StoreData>);

#[derive(Default)]
struct StoreData {
    /// Conversation ids by external reference.
    conversations: HashMap<String, String>,
    /// Texts by conversation, in order.
    messages: HashMap<String, Vec<String>>,
    /// Sequence numbers and indexes in `inputs`, by conversation and request id.
    positions: HashMap<(String, String), (u64, usize)>,
    /// The stored messages of all conversations, in order of arrival.
    inputs: Vec<MessageInput>,
    /// The ids of closed conversations.
    closed: HashSet<String>,
    /// Contents by request id, which also serves as the attachment's id.
    uploads: HashMap<String, Vec<u8>>,
    calls: u64,
    drop_every: Option<u64>,
    refused_text: Option<String>,
}

impl Store {
    /// Drops the response to every n-th batch after storing the batch.
    pub(crate) fn drop_responses(&self, every: u64) {
        self.0.lock().unwrap().drop_every = Some(every);
    }

    /// Rejects messages with this text.
    pub(crate) fn refuse(&self, text: &str) {
        self.0.lock().unwrap().refused_text = Some(text.to_owned());
    }

    /// Appends a message as another client would.
    pub(crate) fn append_directly(&self, reference: &str, text: &str) {
        let mut content = self.0.lock().unwrap();
        let id = content.conversations[reference].clone();
        content.messages.entry(id).or_default().push(text.to_owned());
    }

    /// Returns the texts of a conversation, in order.
    pub(crate) fn texts(&self, reference: &str) -> Vec<String> {
        let content = self.0.lock().unwrap();
        let texts = content.messages.get(&content.conversations[reference]);
        texts.cloned().unwrap_or_default()
    }

    /// Returns the stored messages of all conversations.
    pub(crate) fn inputs(&self) -> Vec<MessageInput> {
        self.0.lock().unwrap().inputs.clone()
    }

    /// Returns the contents of the uploads.
    pub(crate) fn uploads(&self) -> Vec<Vec<u8>> {
        self.0.lock().unwrap().uploads.values().cloned().collect()
    }

    /// Returns the number of conversations, and of closed ones.
    pub(crate) fn conversations(&self) -> (usize, usize) {
        let content = self.0.lock().unwrap();
        (content.conversations.len(), content.closed.len())
    }

    /// Asserts that there are `count` messages and that each text is `<reference> <n>`, with n counting from
    /// 1.
    pub(crate) fn assert_in_order(&self, count: usize) {
        let content = self.0.lock().unwrap();
        assert_eq!(content.messages.values().map(Vec::len).sum::<usize>(), count);
        for (reference, id) in &content.conversations {
            let expected: Vec<_> = (1..=content.messages.get(id).map_or(0, Vec::len))
                .map(|n| format!("{reference} {n}"))
                .collect();
            assert_eq!(content.messages.get(id).cloned().unwrap_or_default(), expected);
        }
    }
}

impl StoreData {
    fn append(&mut self, message: MessageInput) -> Result<Ack, Status> {
        let Some(Content::Text(text)) = &message.parts[0].content else {
            panic!("expected the first part to be text")
        };
        let key = (message.conversation_id.clone(), message.request_id.clone());
        let known = self.positions.get(&key).copied();
        let is_late = known.is_none() && self.closed.contains(&message.conversation_id);
        if is_late || self.refused_text.as_ref() == Some(text) {
            return Err(status(Code::FailedPrecondition, "CONVERSATION_CLOSED"));
        }
        let stored = known.map(|(_, index)| &self.inputs[index]);
        if stored.is_some_and(|stored| stored.parts != message.parts || stored.author != message.author) {
            return Err(status(Code::AlreadyExists, "REQUEST_ID_REUSED"));
        }
        let seq = match known {
            Some((seq, _)) => seq,
            None => {
                let messages = self.messages.entry(message.conversation_id.clone()).or_default();
                messages.push(text.clone());
                let seq = messages.len() as u64;
                self.positions.insert(key, (seq, self.inputs.len()));
                self.inputs.push(message);
                seq
            }
        };
        let replayed = known.is_some();
        Ok(Ack {
            seq,
            replayed,
            ..Default::default()
        })
    }
}

fn status(code: Code, reason: &str) -> Status {
    let metadata = HashMap::from([("outcome".to_owned(), "no_effect".to_owned())]);
    let details = ErrorDetails::with_error_info(reason, "eunoe", metadata);
    Status::with_error_details(code, "error from the node", details)
}

fn result_of(appended: Result<Ack, Status>) -> AppendResult {
    use prost::Message as _;
    let result = match appended {
        Ok(ack) => append_result::Result::Ack(ack),
        Err(status) => {
            append_result::Result::Error(tonic_types::pb::Status::decode(status.details()).unwrap())
        }
    };
    AppendResult { result: Some(result) }
}

pub(crate) struct Chat(pub(crate) Arc<Store>);

pub(crate) type RpcResult<T> = Result<Response<T>, Status>;

pub(crate) fn unused<T>() -> RpcResult<T> {
    Err(Status::unimplemented("not used by an import"))
}

#[tonic::async_trait]
impl ChatService for Chat {
    async fn create_conversations(
        &self,
        request: Request<CreateConversationsRequest>,
    ) -> RpcResult<CreateConversationsResponse> {
        let CreateConversationsRequest {
            tenant,
            conversations,
        } = request.into_inner();
        let mut results = Vec::new();
        for conversation in conversations {
            let request = CreateConversationRequest {
                tenant: tenant.clone(),
                ..conversation
            };
            let stored = self
                .create_conversation(Request::new(request))
                .await?
                .into_inner();
            results.push(CreateResult {
                result: Some(create_result::Result::Stored(stored)),
            });
        }
        Ok(Response::new(CreateConversationsResponse { results }))
    }

    async fn append_atomically(
        &self,
        _: Request<AppendAtomicallyRequest>,
    ) -> RpcResult<AppendAtomicallyResponse> {
        unused()
    }

    async fn create_conversation(
        &self,
        request: Request<CreateConversationRequest>,
    ) -> RpcResult<CreateConversationResponse> {
        let request = request.into_inner();
        assert!(request.profile() == Profile::Support);
        assert_eq!(request.tenant, "acme");
        let mut content = self.0.0.lock().unwrap();
        let next = format!("{:032x}", content.conversations.len());
        let created = !content.conversations.contains_key(&request.external_ref);
        let known = content.conversations.entry(request.external_ref);
        let id = known.or_insert(next).clone();
        let head_seq = content.messages.get(&id).map_or(0, Vec::len) as u64;
        let state = match content.closed.contains(&id) {
            true => ConversationState::Closed,
            false => ConversationState::Open,
        };
        let conversation = Some(Conversation {
            id,
            state: state.into(),
            head_seq,
            ..Default::default()
        });
        Ok(Response::new(CreateConversationResponse {
            conversation,
            created,
            origin_stored: true,
        }))
    }

    async fn append_messages(
        &self,
        request: Request<AppendMessagesRequest>,
    ) -> RpcResult<AppendMessagesResponse> {
        let messages = request.into_inner().messages;
        assert!((1..=1_000).contains(&messages.len()), "{}", messages.len());
        let mut content = self.0.0.lock().unwrap();
        content.calls += 1;
        let lost = content
            .drop_every
            .is_some_and(|every| content.calls.is_multiple_of(every));
        let mut refused: Vec<String> = Vec::new();
        let results = messages.into_iter().map(|message| {
            let conversation = message.conversation_id.clone();
            if refused.contains(&conversation) {
                return result_of(Err(status(Code::Aborted, "EARLIER_REFUSED")));
            }
            let appended = content.append(message);
            // As on a real node, a reused request id does not stop the later messages.
            if appended
                .as_ref()
                .is_err_and(|status| status.code() != Code::AlreadyExists)
            {
                refused.push(conversation);
            }
            result_of(appended)
        });
        let results = results.collect();
        if lost {
            return Err(Status::unavailable("the response was dropped"));
        }
        Ok(Response::new(AppendMessagesResponse { results }))
    }

    type StreamAppendStream = Empty<Result<StreamAppendResponse, Status>>;
    type GetAttachmentStream = Empty<Result<GetAttachmentResponse, Status>>;
    type TailConversationStream = Empty<Result<TailConversationResponse, Status>>;
    type TailConversationsStream = Empty<Result<TailConversationsResponse, Status>>;

    async fn stream_append(
        &self,
        _: Request<Streaming<StreamAppendRequest>>,
    ) -> RpcResult<Self::StreamAppendStream> {
        unused()
    }

    async fn tail_conversation(
        &self,
        _: Request<TailConversationRequest>,
    ) -> RpcResult<Self::TailConversationStream> {
        unused()
    }

    async fn tail_conversations(
        &self,
        _: Request<Streaming<TailConversationsRequest>>,
    ) -> RpcResult<Self::TailConversationsStream> {
        unused()
    }

    async fn get_conversation(
        &self,
        _: Request<GetConversationRequest>,
    ) -> RpcResult<GetConversationResponse> {
        unused()
    }

    async fn list_conversations(
        &self,
        _: Request<ListConversationsRequest>,
    ) -> RpcResult<ListConversationsResponse> {
        unused()
    }

    async fn close_conversation(
        &self,
        request: Request<CloseConversationRequest>,
    ) -> RpcResult<CloseConversationResponse> {
        let Some(conversation_name::Name::Id(id)) = request.into_inner().conversation.unwrap().name else {
            panic!("expected an id")
        };
        self.0.0.lock().unwrap().closed.insert(id);
        Ok(Response::new(CloseConversationResponse {
            conversation: Some(Conversation::default()),
        }))
    }

    async fn append_message(&self, _: Request<AppendMessageRequest>) -> RpcResult<AppendMessageResponse> {
        unused()
    }

    async fn edit_message(&self, _: Request<EditMessageRequest>) -> RpcResult<EditMessageResponse> {
        unused()
    }

    async fn redact_message(&self, _: Request<RedactMessageRequest>) -> RpcResult<RedactMessageResponse> {
        unused()
    }

    async fn put_attachment(
        &self,
        request: Request<Streaming<PutAttachmentRequest>>,
    ) -> RpcResult<PutAttachmentResponse> {
        let mut stream = request.into_inner();
        let mut attachment_id = String::new();
        let mut bytes = Vec::new();
        while let Some(next) = stream.message().await? {
            match next.content.unwrap() {
                put_attachment_request::Content::Header(header) => attachment_id = header.request_id,
                put_attachment_request::Content::Chunk(chunk) => bytes.extend_from_slice(&chunk),
            }
        }
        self.0
            .0
            .lock()
            .unwrap()
            .uploads
            .insert(attachment_id.clone(), bytes);
        Ok(Response::new(PutAttachmentResponse { attachment_id }))
    }

    async fn get_attachment(&self, _: Request<GetAttachmentRequest>) -> RpcResult<Self::GetAttachmentStream> {
        unused()
    }

    async fn get_message(&self, _: Request<GetMessageRequest>) -> RpcResult<GetMessageResponse> {
        unused()
    }

    async fn list_messages(&self, _: Request<ListMessagesRequest>) -> RpcResult<ListMessagesResponse> {
        unused()
    }

    async fn send_draft(&self, _: Request<SendDraftRequest>) -> RpcResult<SendDraftResponse> {
        unused()
    }

    async fn typing(&self, _: Request<TypingRequest>) -> RpcResult<TypingResponse> {
        unused()
    }
}
