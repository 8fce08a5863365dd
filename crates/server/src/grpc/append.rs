//! Calls that append many messages. Each message gets a result, in request order.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use eunoe_chat::messaging::{self, Ack, ChatService, Sequencer};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_proto::chat::{
    AppendAtomicallyRequest, AppendAtomicallyResponse, AppendResult, MessageInput, StreamAppendRequest,
    StreamAppendResponse, append_result,
};
use eunoe_types::{ConversationId, Seq, TenantId, limits};
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use futures::{FutureExt, StreamExt, TryFutureExt};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::response::decode_error;
use super::status::{to_rpc_status, to_status};
use super::{auth, convert, input};
use crate::tls::ClientIdentity;

/// Number of results buffered for a slow caller.
const BUFFER: usize = 64;
/// Minimum interval between leader hints on a stream. Each hint requires a state lookup.
const LEADER_HINT_INTERVAL: Duration = Duration::from_secs(1);

type PendingAck = BoxFuture<'static, ApiResult<Ack>>;

/// Converts one message's result.
pub(super) fn result(stored: ApiResult<Ack>, faults: &Faults) -> AppendResult {
    let result = match stored {
        Ok(ack) => append_result::Result::Ack(convert::ack(&ack)),
        Err(error) => append_result::Result::Error(to_rpc_status(&error, faults)),
    };
    AppendResult { result: Some(result) }
}

/// A message that is within the limits, or else the error and the conversation that it names.
type Parsed = Result<messaging::MessageInput, (ApiError, Option<ConversationId>)>;

#[expect(clippy::result_large_err, reason = "a message is larger than the error")]
fn parse(message: Option<MessageInput>) -> Parsed {
    let message = message.ok_or_else(|| (ApiError::invalid("message", "must be set"), None))?;
    let conversation = input::conversation_id("conversation_id", &message.conversation_id);
    input::message(message).map_err(|error| (error.within("message"), conversation.ok()))
}

/// Submits one message. A malformed message causes the later ones of its conversation to be rejected.
async fn submit(sequencer: &mut Sequencer, message: Parsed) -> PendingAck {
    match message {
        Ok(message) => {
            let stored = sequencer.append(message).await;
            stored.map_err(|error| error.within("message")).boxed()
        }
        Err((error, conversation)) => {
            if let Some(conversation) = conversation {
                sequencer.reject(conversation);
            }
            std::future::ready(Err(error)).boxed()
        }
    }
}

async fn submit_when_admitted(sequencer: &mut Sequencer, mut parsed: Parsed) -> PendingAck {
    if let Ok(message) = &parsed
        && let Err(error) = sequencer.await_admission(&message.conversation).await
    {
        parsed = Err((error, Some(message.conversation)));
    }
    submit(sequencer, parsed).await
}

/// Appends a batch. Also returns a leader hint for the first stored message's group, if another node leads
/// it.
pub(super) async fn batch(
    chat: &Arc<ChatService>,
    tenant: &TenantId,
    messages: Vec<MessageInput>,
    faults: &Faults,
) -> ApiResult<(Vec<AppendResult>, Option<String>)> {
    if !(1..=limits::BATCH_MESSAGES_MAX).contains(&messages.len()) {
        let rule = format!("must be 1 to {}", limits::BATCH_MESSAGES_MAX);
        return Err(ApiError::invalid("messages", rule));
    }
    let mut sequencer = chat.sequencer(tenant).await?;
    let mut messages = Vec::from_iter(messages.into_iter().map(Some).map(parse));
    for parsed in &mut messages {
        if let Ok(message) = parsed
            && let Err(error) = sequencer.admit(&message.conversation)
        {
            *parsed = Err((error, Some(message.conversation)));
        }
    }
    chat.create_day_keys(tenant, messages.iter().flatten()).await;
    let mut stored = FuturesOrdered::new();
    for message in messages {
        stored.push_back(submit(&mut sequencer, message).await);
    }
    let stored: Vec<_> = stored.collect().await;
    let first = stored.iter().find_map(|stored| stored.as_ref().ok());
    let leader = first.and_then(|ack| chat.leader_hint(&ack.conversation));
    let results = stored.into_iter().map(|stored| result(stored, faults));
    Ok((results.collect(), leader))
}

/// Appends all messages or none. Also returns a leader hint if another node leads their group.
pub(super) async fn atomically(
    chat: &ChatService,
    tenant: &TenantId,
    request: AppendAtomicallyRequest,
) -> ApiResult<(AppendAtomicallyResponse, Option<String>)> {
    // One more than the limit is enough for the refusal.
    let given = request
        .messages
        .into_iter()
        .take(limits::ATOMIC_MESSAGES_MAX + 1)
        .enumerate();
    let messages = given
        .map(|(at, message)| {
            input::message(message).map_err(|error| error.within(&format!("messages[{at}]")))
        })
        .collect::<ApiResult<_>>()?;
    let acks = chat
        .append_atomically(tenant, messages, request.expected_head_seq.map(Seq))
        .await?;
    let leader = acks.first().and_then(|ack| chat.leader_hint(&ack.conversation));
    let acks = acks.iter().map(convert::ack).collect();
    Ok((AppendAtomicallyResponse { acks }, leader))
}

/// A stream of appends on one connection.
pub(super) struct AppendStream {
    pub(super) chat: Arc<ChatService>,
    pub(super) identity: ClientIdentity,
    pub(super) faults: Faults,
    pub(super) requests: Streaming<StreamAppendRequest>,
}

type ResponseItem = Result<StreamAppendResponse, Status>;

impl AppendStream {
    /// Serves the stream in its own task.
    pub(super) fn serve(self) -> ReceiverStream<ResponseItem> {
        let (out, responses) = mpsc::channel(BUFFER);
        tokio::spawn(async move {
            let faults = self.faults.clone();
            let identity = self.identity.clone();
            let served = tokio::select! {
                served = self.run(&out) => served,
                // Submitted messages are still processed. Their acks are lost with the stream, which callers
                // must expect.
                error = auth::expired(identity) => Err(error),
            };
            if let Err(error) = served {
                // If the caller has disconnected, the error is not needed.
                let _gone = out.send(Err(to_status(&error, &faults))).await;
            }
        });
        ReceiverStream::new(responses)
    }

    async fn run(mut self, out: &mpsc::Sender<ResponseItem>) -> ApiResult<()> {
        let Some(first) = next(&self.chat, &mut self.requests).await? else {
            return Ok(());
        };
        let tenant = auth::tenant(&self.identity, &first.tenant)?;
        let mut sequencer = self.chat.sequencer(&tenant).await?;
        let mut stored = FuturesOrdered::new();
        let mut pending = Some(first);
        let mut ended = false;
        let mut failed = None;
        let mut responder = Responder {
            chat: self.chat.clone(),
            faults: self.faults.clone(),
            next_leader_hint: Instant::now(),
        };
        loop {
            if let Some(request) = pending.take() {
                auth::same_tenant(&tenant, &request.tenant)?;
                if sequencer.is_full() {
                    let message = "the stream has too many conversations with rejected messages";
                    return Err(ApiError::exhausted("STREAM_CONVERSATIONS", message, 0));
                }
                let mut submitting = pin!(submit_when_admitted(&mut sequencer, parse(request.message)));
                // A new author may have to wait for a key. Keep acknowledging stored messages in the
                // meantime.
                let submitted = loop {
                    tokio::select! {
                        biased;
                        submitted = &mut submitting => break submitted,
                        is_connected = responder.send_next(&mut stored, out), if !stored.is_empty() => {
                            if !is_connected {
                                return Ok(());
                            }
                        }
                    }
                };
                stored.push_back(submitted);
            }
            let has_capacity = stored.len() < limits::STREAM_IN_FLIGHT_MAX;
            tokio::select! {
                biased;
                is_connected = responder.send_next(&mut stored, out), if !stored.is_empty() => {
                    if !is_connected {
                        return Ok(());
                    }
                }
                request = next(&self.chat, &mut self.requests), if has_capacity && !ended => match request {
                    Ok(Some(request)) => pending = Some(request),
                    Ok(None) => ended = true,
                    // Respond to the earlier requests first.
                    Err(error) => (ended, failed) = (true, Some(error)),
                },
                else => return failed.map_or(Ok(()), Err),
            }
        }
    }
}

/// Builds the responses of a stream.
struct Responder {
    chat: Arc<ChatService>,
    faults: Faults,
    /// The earliest time for the next leader hint.
    next_leader_hint: Instant,
}

impl Responder {
    /// Sends the next response once the channel has capacity. Returns whether the caller is still connected.
    /// Cancel-safe.
    async fn send_next(
        &mut self,
        stored: &mut FuturesOrdered<PendingAck>,
        out: &mpsc::Sender<ResponseItem>,
    ) -> bool {
        let Ok(permit) = out.reserve().await else {
            return false;
        };
        if let Some(stored) = stored.next().await {
            permit.send(Ok(self.response(stored)));
        }
        true
    }

    fn response(&mut self, stored: ApiResult<Ack>) -> StreamAppendResponse {
        let now = Instant::now();
        let ack = stored.as_ref().ok().filter(|_| now >= self.next_leader_hint);
        let leader = ack.and_then(|ack| self.chat.leader_hint(&ack.conversation));
        if leader.is_some() {
            self.next_leader_hint = now + LEADER_HINT_INTERVAL;
        }
        StreamAppendResponse {
            result: Some(result(stored, &self.faults)),
            leader: leader.unwrap_or_default(),
        }
    }
}

/// Returns the next request, or an error if it cannot be decoded or the node stops while the stream is idle. A
/// broken connection is treated like the end of the stream: submitted messages are still processed.
pub(super) async fn next<T>(chat: &Arc<ChatService>, requests: &mut Streaming<T>) -> ApiResult<Option<T>> {
    tokio::select! {
        biased;
        request = requests.message() => request.or_else(|status| decode_error(&status).map_or(Ok(None), Err)),
        () = chat.stopping() => Err(ApiError::stopping()),
    }
}
