//! Calls with JSON, as a client without a gRPC library makes them.

use bytes::{Bytes, BytesMut};
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _};
use http_body_util::{BodyExt as _, StreamBody};
use serde_json::Value;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::request::Builder;
use tonic::codegen::http::{Request, Response};

use super::caller::{Caller, Http};

/// The messages of a response, and the error that ends it.
pub(crate) type Messages = BoxStream<'static, Result<Value, Value>>;

impl Caller {
    /// The head of a call with JSON.
    pub(crate) fn post(&self, path: &str) -> Builder {
        let request =
            Request::post(format!("https://localhost{path}")).header("content-type", "application/json");
        self.authorization
            .iter()
            .fold(request, |request, token| request.header("authorization", token))
    }
}

/// Sends a body in pieces.
pub(crate) async fn send(
    connection: &Http,
    head: Builder,
    pieces: impl Stream<Item = Bytes> + Send + 'static,
) -> Response<Messages> {
    let frames = pieces.map(|piece| Ok::<_, Status>(http_body::Frame::data(piece)));
    let response = connection.request(head.body(Body::new(StreamBody::new(frames))).unwrap());
    let (head, body) = response.await.unwrap().into_parts();
    let messages = if head.headers["content-type"] == "text/event-stream" {
        events(body.into_data_stream().map(Result::unwrap).boxed())
    } else {
        assert_eq!(head.headers["content-type"], "application/json");
        let json = serde_json::from_slice(&body.collect().await.unwrap().to_bytes()).unwrap();
        stream::iter([if head.status.is_success() {
            Ok(json)
        } else {
            Err(json)
        }])
        .boxed()
    };
    Response::from_parts(head, messages)
}

/// Parses server-sent events. The last must be `end` or `error`.
fn events(pieces: BoxStream<'static, Bytes>) -> Messages {
    let parsed = stream::unfold(Some((pieces, BytesMut::new())), async |state| {
        let (mut pieces, mut buffer) = state?;
        let end = loop {
            match buffer.array_windows().position(|pair| pair == b"\n\n") {
                Some(end) => break end + 2,
                None => buffer.extend(pieces.next().await.expect("a last event")),
            }
        };
        let event = buffer.split_to(end);
        let (name, data) = str::from_utf8(&event).unwrap().split_once("data: ").unwrap();
        let data = serde_json::from_str(data).unwrap();
        match name {
            "" => Some((Ok(data), Some((pieces, buffer)))),
            "event: error\n" => Some((Err(data), None)),
            "event: end\n" => None,
            other => panic!("{other}"),
        }
    });
    parsed.boxed()
}
