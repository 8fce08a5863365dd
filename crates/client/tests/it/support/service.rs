//! A mock `ChatService` with fault injection.

use std::collections::HashSet;
use std::sync::Arc;

use eunoe_proto::chat::chat_service_server::ChatService;
use eunoe_proto::chat::tail_conversation_request::Start;
use eunoe_proto::chat::tail_conversation_response::Event;
use eunoe_proto::chat::*;
use futures::stream::{self, BoxStream, StreamExt as _};
use tonic::{Code, Request, Response, Status, Streaming};

use super::{Fault, State, WITHHELD, feed, message_with_seq, status};

#[derive(Clone)]
pub(crate) struct Chat {
    pub(crate) state: Arc<State>,
    pub(crate) address: String,
}

pub(super) fn rpc_status(status: &Status) -> tonic_types::pb::Status {
    tonic_types::pb::Status {
        code: status.code() as i32,
        message: status.message().to_owned(),
        details: prost_details(status),
    }
}

pub(super) fn start_of(request: TailConversationRequest) -> String {
    match request.start {
        Some(Start::AfterSeq(seq)) => format!("seq:{seq}"),
        Some(Start::Position(position)) => position,
        None => "now".to_owned(),
    }
}

fn error_result(status: &Status) -> AppendResult {
    AppendResult {
        result: Some(append_result::Result::Error(rpc_status(status))),
    }
}

fn prost_details(status: &Status) -> Vec<prost_types::Any> {
    use prost::Message as _;
    tonic_types::pb::Status::decode(status.details()).unwrap().details
}

fn ack_result(ack: Ack) -> AppendResult {
    AppendResult {
        result: Some(append_result::Result::Ack(ack)),
    }
}

fn refused_earlier() -> Status {
    status(Code::Aborted, "EARLIER_REFUSED", "no_effect", None)
}

/// Applies the ordering rule of one call or stream: after a rejected message, later messages of its
/// conversation are rejected too.
struct OrderGuard {
    state: Arc<State>,
    call: usize,
    refused: HashSet<String>,
}

impl OrderGuard {
    fn new(state: &Arc<State>) -> Self {
        Self {
            state: Arc::clone(state),
            call: state.next_call(),
            refused: HashSet::new(),
        }
    }

    /// Handles one message. `Err` fails the stream.
    fn handle_message(&mut self, message: MessageInput) -> Result<AppendResult, Status> {
        let conversation = message.conversation_id.clone();
        if self.refused.contains(&conversation) {
            return Ok(error_result(&refused_earlier()));
        }
        match self.state.handle_message(self.call, message) {
            Ok(ack) => Ok(ack_result(ack)),
            Err((status, true)) => Err(status),
            Err((status, false)) => {
                self.refused.insert(conversation);
                Ok(error_result(&status))
            }
        }
    }
}

impl Chat {
    /// Records that this node served a call. Returns the leader's address, unless this node is the leader.
    pub(super) fn record_served(&self) -> Option<String> {
        self.state.served_by.lock().unwrap().push(self.address.clone());
        let leader = self.state.leader.lock().unwrap().clone();
        leader.filter(|leader| *leader != self.address)
    }

    /// Builds a response with a leader hint, unless this node is the leader.
    fn answer<T>(&self, answer: T) -> Response<T> {
        let mut response = Response::new(answer);
        if let Some(leader) = self.record_served() {
            response
                .metadata_mut()
                .insert("eunoe-leader", leader.parse().unwrap());
        }
        response
    }
}

#[tonic::async_trait]
impl ChatService for Chat {
    async fn append_message(
        &self,
        request: Request<AppendMessageRequest>,
    ) -> Result<Response<AppendMessageResponse>, Status> {
        self.state
            .deadlines
            .lock()
            .unwrap()
            .push(request.metadata().contains_key("grpc-timeout"));
        let message = request.into_inner().message.unwrap();
        let call = self.state.next_call();
        let should_hang = matches!(
            self.state.faults.lock().unwrap().front(),
            Some(Fault::StoreThenHang)
        );
        let ack = self
            .state
            .handle_message(call, message)
            .map_err(|(status, _)| status)?;
        if should_hang {
            return std::future::pending().await;
        }
        Ok(self.answer(AppendMessageResponse { ack: Some(ack) }))
    }

    async fn append_messages(
        &self,
        request: Request<AppendMessagesRequest>,
    ) -> Result<Response<AppendMessagesResponse>, Status> {
        let mut order = OrderGuard::new(&self.state);
        let messages = request.into_inner().messages;
        let results = messages
            .into_iter()
            .map(|message| order.handle_message(message))
            .collect::<Result<_, _>>()?;
        Ok(self.answer(AppendMessagesResponse { results }))
    }

    type StreamAppendStream = BoxStream<'static, Result<StreamAppendResponse, Status>>;

    async fn stream_append(
        &self,
        request: Request<Streaming<StreamAppendRequest>>,
    ) -> Result<Response<Self::StreamAppendStream>, Status> {
        let state = (
            self.clone(),
            OrderGuard::new(&self.state),
            Some(request.into_inner()),
        );
        let answers = stream::unfold(state, |(chat, mut order, requests)| async move {
            let mut requests = requests?;
            let message = requests.message().await.ok()??.message.unwrap();
            Some(match order.handle_message(message) {
                Ok(result) => {
                    let answer = StreamAppendResponse {
                        result: Some(result),
                        leader: chat.record_served().unwrap_or_default(),
                    };
                    (Ok(answer), (chat, order, Some(requests)))
                }
                Err(status) => (Err(status), (chat, order, None)),
            })
        });
        Ok(Response::new(answers.boxed()))
    }

    type GetAttachmentStream = BoxStream<'static, Result<GetAttachmentResponse, Status>>;
    type TailConversationStream = BoxStream<'static, Result<TailConversationResponse, Status>>;

    async fn tail_conversation(
        &self,
        request: Request<TailConversationRequest>,
    ) -> Result<Response<Self::TailConversationStream>, Status> {
        let start = start_of(request.into_inner());
        self.state.tail_starts.lock().unwrap().push(start);
        let Some(seqs) = self.state.tails.lock().unwrap().pop_front() else {
            let event = Some(Event::Closed(ConversationClosed::default()));
            let last = TailConversationResponse {
                event,
                position: "end".to_owned(),
                as_visitor: None,
            };
            return Ok(Response::new(stream::iter([Ok(last)]).boxed()));
        };
        let end = match seqs.last() {
            Some(&WITHHELD) => status(Code::Aborted, "POLICY_CHANGED", "no_effect", None),
            Some(_) | None => Status::unavailable("broken"),
        };
        let events = seqs.into_iter().map(|seq| {
            let event = Some(match seq {
                0 => Event::Erased(ContentErased::default()),
                WITHHELD => Event::Withheld(ContentWithheld::default()),
                seq => Event::Message(message_with_seq(seq)),
            });
            Ok(TailConversationResponse {
                event,
                position: format!("position:{seq}"),
                as_visitor: None,
            })
        });
        let broken = stream::iter([Err(end)]);
        Ok(Response::new(
            stream::iter(events.collect::<Vec<_>>()).chain(broken).boxed(),
        ))
    }

    type TailConversationsStream = BoxStream<'static, Result<TailConversationsResponse, Status>>;

    async fn tail_conversations(
        &self,
        request: Request<Streaming<TailConversationsRequest>>,
    ) -> Result<Response<Self::TailConversationsStream>, Status> {
        let chat = self.clone();
        let answers = request.into_inner().flat_map(move |request| {
            stream::iter(match request {
                Ok(request) => feed::answers(&chat, request),
                Err(status) => vec![Err(status)],
            })
        });
        Ok(Response::new(answers.boxed()))
    }

    async fn get_conversation(
        &self,
        _: Request<GetConversationRequest>,
    ) -> Result<Response<GetConversationResponse>, Status> {
        let head_seq = self.state.stored.lock().unwrap().len() as u64;
        let conversation = Some(Conversation {
            head_seq,
            ..Default::default()
        });
        Ok(Response::new(GetConversationResponse { conversation }))
    }

    async fn list_messages(
        &self,
        request: Request<ListMessagesRequest>,
    ) -> Result<Response<ListMessagesResponse>, Status> {
        let request = request.into_inner();
        let stored = self.state.stored.lock().unwrap();
        let first: usize = request.page_token.parse().unwrap_or(0);
        let last = (first + request.page_size as usize).min(stored.len());
        let messages = (first..last)
            .map(|index| message_with_seq(index as u64 + 1))
            .collect();
        let next_page_token = if last < stored.len() {
            last.to_string()
        } else {
            String::new()
        };
        Ok(self.answer(ListMessagesResponse {
            messages,
            next_page_token,
            ..Default::default()
        }))
    }

    async fn create_conversations(
        &self,
        _: Request<CreateConversationsRequest>,
    ) -> Result<Response<CreateConversationsResponse>, Status> {
        Err(Status::unimplemented("not used"))
    }

    async fn append_atomically(
        &self,
        _: Request<AppendAtomicallyRequest>,
    ) -> Result<Response<AppendAtomicallyResponse>, Status> {
        Err(Status::unimplemented("not used"))
    }

    async fn create_conversation(
        &self,
        request: Request<CreateConversationRequest>,
    ) -> Result<Response<CreateConversationResponse>, Status> {
        let id = request.into_inner().request_id;
        let conversation = Some(Conversation {
            id,
            ..Default::default()
        });
        Ok(Response::new(CreateConversationResponse {
            conversation,
            created: true,
            origin_stored: false,
        }))
    }

    async fn list_conversations(
        &self,
        _: Request<ListConversationsRequest>,
    ) -> Result<Response<ListConversationsResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn close_conversation(
        &self,
        _: Request<CloseConversationRequest>,
    ) -> Result<Response<CloseConversationResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn get_message(
        &self,
        _: Request<GetMessageRequest>,
    ) -> Result<Response<GetMessageResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn edit_message(
        &self,
        _: Request<EditMessageRequest>,
    ) -> Result<Response<EditMessageResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn redact_message(
        &self,
        _: Request<RedactMessageRequest>,
    ) -> Result<Response<RedactMessageResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn put_attachment(
        &self,
        _: Request<Streaming<PutAttachmentRequest>>,
    ) -> Result<Response<PutAttachmentResponse>, Status> {
        match self.state.faults.lock().unwrap().pop_front() {
            Some(Fault::Refuse(status)) => Err(status),
            _ => Err(Status::unimplemented("")),
        }
    }

    async fn get_attachment(
        &self,
        _: Request<GetAttachmentRequest>,
    ) -> Result<Response<Self::GetAttachmentStream>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn send_draft(&self, _: Request<SendDraftRequest>) -> Result<Response<SendDraftResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn typing(&self, _: Request<TypingRequest>) -> Result<Response<TypingResponse>, Status> {
        Err(Status::unimplemented(""))
    }
}
