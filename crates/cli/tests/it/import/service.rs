//! A `ChatService` that stores one message per request id and drops responses on demand.

use std::collections::HashMap;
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
    /// Message positions by conversation and request id.
    positions: HashMap<(String, String), u64>,
    calls: u64,
    forgets_origins: bool,
    drop_every: Option<u64>,
    refused_text: Option<String>,
}

impl Store {
    /// Drops the response to every n-th batch after storing the batch.
    pub(crate) fn drop_responses(&self, every: u64) {
        self.0.lock().unwrap().drop_every = Some(every);
    }

    /// Behaves like a cluster that does not store origins yet.
    pub(crate) fn forget_origins(&self) {
        self.0.lock().unwrap().forgets_origins = true;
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
        let [part] = message.parts.as_slice() else {
            panic!("expected exactly one part")
        };
        let Some(Content::Text(text)) = &part.content else {
            panic!("text")
        };
        if self.refused_text.as_ref() == Some(text) {
            return Err(status(Code::FailedPrecondition, "CONVERSATION_CLOSED"));
        }
        let messages = self.messages.entry(message.conversation_id.clone()).or_default();
        let key = (message.conversation_id, message.request_id);
        let known = self.positions.get(&key).copied();
        if known.is_some_and(|seq| messages[seq as usize - 1] != *text) {
            return Err(status(Code::AlreadyExists, "REQUEST_ID_REUSED"));
        }
        let seq = known.unwrap_or_else(|| {
            messages.push(text.clone());
            let seq = messages.len() as u64;
            self.positions.insert(key, seq);
            seq
        });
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

type RpcResult<T> = Result<Response<T>, Status>;

fn unused<T>() -> RpcResult<T> {
    Err(Status::unimplemented("not used by an import"))
}

#[tonic::async_trait]
impl ChatService for Chat {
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
        let conversation = Some(Conversation {
            id,
            head_seq,
            ..Default::default()
        });
        Ok(Response::new(CreateConversationResponse {
            conversation,
            created,
            origin_stored: !content.forgets_origins,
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
        _: Request<CloseConversationRequest>,
    ) -> RpcResult<CloseConversationResponse> {
        unused()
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
        _: Request<Streaming<PutAttachmentRequest>>,
    ) -> RpcResult<PutAttachmentResponse> {
        unused()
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

    async fn typing(&self, _: Request<TypingRequest>) -> RpcResult<TypingResponse> {
        unused()
    }
}
