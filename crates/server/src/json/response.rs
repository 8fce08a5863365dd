//! Converts a gRPC response into one message, server-sent events or Connect's envelopes.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use eunoe_cluster::api_error::ApiError;
use futures::StreamExt as _;
use http_body::Frame;
use http_body_util::{BodyExt as _, Full, StreamBody};
use serde_json::json;
use tonic::body::Body;
use tonic::codegen::http::header::{CACHE_CONTROL, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use tonic::codegen::http::{HeaderValue, Response};
use tonic::{Code, Status};

use super::protocol::{Call, Codec};
use super::request::{PREFIX_BYTES, framed};
use super::{error, message};
use crate::grpc::{LEADER, past_deadline};

/// The flag of the envelope that ends a Connect stream.
const END_OF_STREAM: u8 = 2;
/// How long the head of an event stream is held back.
const FIRST_ITEM_WAIT: Duration = Duration::from_secs(1);

pub(super) async fn translate(response: Response<Body>, call: Arc<Call>) -> Response<Body> {
    let (head, body) = response.into_parts();
    let is_stream = call
        .method
        .as_ref()
        .is_some_and(|method| method.is_server_streaming());
    let messages = Messages {
        body,
        buffer: BytesMut::new(),
        end: Status::from_header_map(&head.headers),
        call: Arc::clone(&call),
    };
    let mut response = match (call.has_envelopes && call.method.is_some(), call.codec) {
        (true, Codec::Json) => typed("application/connect+json", streamed(None, messages, envelope)),
        (true, Codec::Proto) => typed("application/connect+proto", streamed(None, messages, envelope)),
        (false, _) if is_stream => events(messages).await,
        (false, codec) => match (messages.only().await, codec) {
            (Ok(message), Codec::Json) => typed("application/json", Body::new(Full::new(message))),
            (Ok(message), Codec::Proto) => typed("application/proto", Body::new(Full::new(message))),
            (Err(failure), _) => error::response(&failure),
        },
    };
    let headers = response.headers_mut();
    if let Some(leader) = head.headers.get(LEADER) {
        headers.insert(LEADER, leader.clone());
    }
    // A copy in a cache would outlive an erasure.
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    // nginx would otherwise delay events, and write large responses to its disk.
    headers.insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

fn typed(content_type: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// A message, the successful end of the response, or its failure.
type Item = Result<Option<Bytes>, Status>;

fn event(item: &Item) -> Bytes {
    match item {
        Ok(Some(json)) => [b"data: ", &json[..], b"\n\n"].concat().into(),
        Ok(None) => Bytes::from_static(b"event: end\ndata: {}\n\n"),
        Err(failure) => format!("event: error\ndata: {}\n\n", error::to_json(failure)).into(),
    }
}

fn envelope(item: &Item) -> Bytes {
    match item {
        Ok(Some(message)) => framed(0, message),
        Ok(None) => framed(END_OF_STREAM, b"{}"),
        Err(failure) => framed(
            END_OF_STREAM,
            json!({"error": error::to_json(failure)}).to_string().as_bytes(),
        ),
    }
}

/// Waits briefly for the first item, so that a call that is refused gets its HTTP status.
async fn events(mut messages: Messages) -> Response<Body> {
    match tokio::time::timeout(FIRST_ITEM_WAIT, messages.next()).await.ok() {
        Some(Err(failure)) => error::response(&failure),
        first => typed("text/event-stream", streamed(first, messages, event)),
    }
}

fn streamed(first: Option<Item>, messages: Messages, encode: fn(&Item) -> Bytes) -> Body {
    let frames = futures::stream::unfold(Some((first, messages)), move |state| async move {
        let (first, mut messages) = state?;
        let item = match first {
            Some(first) => first,
            None => messages.next().await,
        };
        let rest = matches!(item, Ok(Some(_))).then_some((None, messages));
        Some((Ok::<_, Infallible>(Frame::data(encode(&item))), rest))
    });
    Body::new(StreamBody::new(frames.fuse()))
}

fn unexpected() -> Status {
    error::status(&ApiError::internal("the response is incomplete").after_the_effect())
}

/// The messages of a gRPC response, in the call's codec.
struct Messages {
    body: Body,
    buffer: BytesMut,
    /// The final status, once it has arrived.
    end: Option<Status>,
    call: Arc<Call>,
}

impl Messages {
    /// Returns the message of a unary response, once the call has succeeded.
    async fn only(mut self) -> Result<Bytes, Status> {
        match (self.next().await?, self.next().await?) {
            (Some(message), None) => Ok(message),
            _ => Err(unexpected()),
        }
    }

    async fn next(&mut self) -> Item {
        loop {
            if let Some(message) = self.buffered() {
                return self.encode(message).map(Some);
            }
            if let Some(end) = &self.end {
                let end = self.call.refusal.get().unwrap_or(end);
                return if end.code() == Code::Ok {
                    Ok(None)
                } else {
                    Err(end.clone())
                };
            }
            let frame = match self.call.deadline {
                None => self.body.frame().await,
                Some(deadline) => {
                    let frame = tokio::time::timeout_at(deadline, self.body.frame()).await;
                    frame.map_err(|_| error::status(&past_deadline()))?
                }
            };
            match frame.ok_or_else(unexpected)??.into_data() {
                Ok(data) => self.buffer.put(data),
                Err(frame) => self.end = frame.trailers_ref().and_then(Status::from_header_map),
            }
        }
    }

    fn buffered(&mut self) -> Option<Bytes> {
        let [_, length @ ..] = *self.buffer.first_chunk::<PREFIX_BYTES>()?;
        let end = PREFIX_BYTES + u32::from_be_bytes(length) as usize;
        (self.buffer.len() >= end).then(|| self.buffer.split_to(end).freeze().slice(PREFIX_BYTES..))
    }

    fn encode(&self, binary: Bytes) -> Result<Bytes, Status> {
        match (&self.call.method, self.call.codec) {
            (Some(method), Codec::Json) => {
                let json = message::to_json(&binary, method.output());
                json.map(Bytes::from).map_err(|error| error::status(&error))
            }
            _ => Ok(binary),
        }
    }
}
