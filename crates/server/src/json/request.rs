//! Splits a request's body into messages, and passes them on as the body of a gRPC request.

use std::io::Read as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use flate2::read::MultiGzDecoder;
use http_body::{Body as _, Frame};
use http_body_util::{BodyExt as _, StreamBody};
use prost_reflect::{MessageDescriptor, MethodDescriptor};
use tonic::body::Body;

use super::error::{self, malformed, too_large};
use super::message;
use super::protocol::{Call, Codec};

/// Space for the largest request, with its bytes in base64.
const MESSAGE_BYTES_MAX: usize = 8 << 20;
/// The flag and the length before a message, in both gRPC and Connect.
pub(super) const PREFIX_BYTES: usize = 5;
const COMPRESSED: u8 = 1;
/// How long the rest of a refused body is discarded.
const DISCARD_TIME: Duration = Duration::from_secs(2);

/// A request's body. If it is dropped unread, it is discarded for a while, because many clients read the
/// response only after they have sent everything.
pub(super) struct Upload(Option<Body>);

impl Upload {
    pub(super) fn new(body: Body) -> Self {
        Self(Some(body).filter(|body| !body.is_end_stream()))
    }

    async fn next(&mut self) -> ApiResult<Option<Bytes>> {
        while let Some(body) = &mut self.0 {
            match body.frame().await.map(|frame| frame.map(Frame::into_data)) {
                Some(Ok(Ok(data))) => return Ok(Some(data)),
                Some(Ok(Err(_trailers))) => {}
                Some(Err(_)) => return Err(incomplete()),
                None => self.0 = None,
            }
        }
        Ok(None)
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let (Some(mut body), Ok(runtime)) = (self.0.take(), tokio::runtime::Handle::try_current()) {
            runtime.spawn(async move {
                let discard = async { while let Some(Ok(_)) = body.frame().await {} };
                tokio::time::timeout(DISCARD_TIME, discard).await
            });
        }
    }
}

fn incomplete() -> ApiError {
    malformed("the body ends within a message".to_owned())
}

fn check_size(bytes: usize) -> ApiResult<()> {
    match bytes <= MESSAGE_BYTES_MAX {
        true => Ok(()),
        false => Err(too_large(
            "a request must not exceed 8 MiB as JSON, or 5 MiB as protobuf",
        )),
    }
}

fn decompress(compressed: &[u8]) -> ApiResult<Bytes> {
    let mut plain = Vec::new();
    let read = MultiGzDecoder::new(compressed)
        .take(MESSAGE_BYTES_MAX as u64 + 1)
        .read_to_end(&mut plain);
    check_size(read.map_err(|_| malformed("the body is not valid gzip".to_owned()))?)?;
    Ok(plain.into())
}

/// Returns the body of the gRPC request.
pub(super) fn translate(upload: Upload, call: Arc<Call>, method: &MethodDescriptor) -> Body {
    let reader = Reader {
        upload,
        call,
        input: method.input(),
        is_stream: method.is_client_streaming(),
        buffer: BytesMut::new(),
        count: 0,
    };
    let frames = futures::stream::try_unfold(reader, async |mut reader| match reader.next().await {
        Ok(frame) => Ok(frame.map(|frame| (Frame::data(frame), reader))),
        Err(refusal) => Err(reader
            .call
            .refusal
            .get_or_init(|| error::status(&refusal))
            .clone()),
    });
    Body::new(StreamBody::new(futures::StreamExt::fuse(frames)))
}

struct Reader {
    upload: Upload,
    call: Arc<Call>,
    input: MessageDescriptor,
    is_stream: bool,
    buffer: BytesMut,
    /// The number of messages so far.
    count: usize,
}

impl Reader {
    /// Returns the next message in gRPC's framing.
    async fn next(&mut self) -> ApiResult<Option<Bytes>> {
        let text = match (self.call.has_envelopes, self.is_stream) {
            (true, _) => self.envelope().await?,
            (false, true) => self.object().await?,
            (false, false) if self.count == 0 => Some(self.whole().await?),
            (false, false) => None,
        };
        let Some(text) = text else { return Ok(None) };
        self.count += 1;
        let message = match self.call.codec {
            Codec::Json => message::from_json(&text, self.input.clone())?.into(),
            Codec::Proto => text,
        };
        Ok(Some(framed(0, &message)))
    }

    /// Reads until the buffer has this many bytes. Returns whether it has.
    async fn fill(&mut self, bytes: usize) -> ApiResult<bool> {
        while self.buffer.len() < bytes {
            match self.upload.next().await? {
                Some(data) => self.buffer.put(data),
                None => return Ok(false),
            }
        }
        Ok(true)
    }

    async fn whole(&mut self) -> ApiResult<Bytes> {
        check_size(usize::try_from(self.call.length.unwrap_or(0)).unwrap_or(usize::MAX))?;
        self.fill(MESSAGE_BYTES_MAX + 1).await?;
        check_size(self.buffer.len())?;
        let body = self.buffer.split().freeze();
        if self.call.is_gzip && !body.is_empty() {
            decompress(&body)
        } else {
            Ok(body)
        }
    }

    async fn envelope(&mut self) -> ApiResult<Option<Bytes>> {
        if !self.fill(PREFIX_BYTES).await? {
            return if self.buffer.is_empty() {
                Ok(None)
            } else {
                Err(incomplete())
            };
        }
        let flags = self.buffer.get_u8();
        let length = self.buffer.get_u32() as usize;
        if flags != 0 && !(flags == COMPRESSED && self.call.is_gzip) {
            return Err(malformed("a message has no valid Connect envelope".to_owned()));
        }
        check_size(length)?;
        if !self.fill(length).await? {
            return Err(incomplete());
        }
        let message = self.buffer.split_to(length).freeze();
        if flags == COMPRESSED {
            decompress(&message).map(Some)
        } else {
            Ok(Some(message))
        }
    }

    /// Returns the next of several JSON objects, which follow each other or are the items of an array.
    async fn object(&mut self) -> ApiResult<Option<Bytes>> {
        if self.call.is_gzip && self.count == 0 {
            self.buffer = self.whole().await?.into();
        }
        let mut start = None;
        let mut length = 0;
        let mut scanner = Scanner::default();
        while self.fill(length + 1).await? {
            for byte in &self.buffer[length..] {
                if start.is_none() && !b" \t\r\n[,]\xef\xbb\xbf".contains(byte) {
                    start = Some(length);
                }
                length += 1;
                if let Some(start) = start
                    && scanner.ends_with(*byte)
                {
                    return Ok(Some(self.buffer.split_to(length).freeze().slice(start..)));
                }
            }
            check_size(length)?;
        }
        start.map_or(Ok(None), |_| Err(incomplete()))
    }
}

/// Returns a message after its flags and length.
pub(super) fn framed(flags: u8, message: &[u8]) -> Bytes {
    let mut frame = BytesMut::with_capacity(PREFIX_BYTES + message.len());
    frame.put_u8(flags);
    frame.put_u32(u32::try_from(message.len()).unwrap_or(u32::MAX));
    frame.put(message);
    frame.freeze()
}

/// Finds the end of a JSON object in text that arrives in pieces. The parser checks the text afterwards.
#[derive(Default)]
struct Scanner {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Scanner {
    fn ends_with(&mut self, byte: u8) -> bool {
        match (self.is_in_string, byte) {
            (true, _) if self.is_escaped => self.is_escaped = false,
            (true, b'\\') => self.is_escaped = true,
            (_, b'"') => self.is_in_string = !self.is_in_string,
            (false, b'{') => self.depth += 1,
            (false, b'}') => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        self.depth == 0
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::io::Write as _;

    use eunoe_proto::chat::StreamAppendRequest;
    use prost::Message as _;
    use tonic::codegen::http::Request;
    use tonic_types::StatusExt as _;

    use super::*;

    /// The tenant of each message in a body that arrives in pieces, or the reason of its refusal.
    async fn tenants(headers: &[(&str, &str)], body: &[u8], piece: usize) -> Result<Vec<String>, String> {
        let head = Request::post("/eunoe.chat.v1.ChatService/StreamAppend");
        let head = headers
            .iter()
            .fold(head, |head, (name, value)| head.header(*name, *value));
        let call = Arc::new(Call::of(&head.body(()).unwrap().into_parts().0).unwrap());
        let pieces = body
            .chunks(piece)
            .map(|piece| Ok::<_, Infallible>(Frame::data(Bytes::copy_from_slice(piece))));
        let body = Body::new(StreamBody::new(futures::stream::iter(Vec::from_iter(pieces))));
        let mut body = translate(
            Upload::new(body),
            Arc::clone(&call),
            call.method.as_ref().unwrap(),
        );
        let mut tenants = Vec::new();
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|status| status.get_details_error_info().unwrap().reason)?;
            let message = frame.into_data().unwrap().slice(PREFIX_BYTES..);
            tenants.push(StreamAppendRequest::decode(message).unwrap().tenant);
        }
        Ok(tenants)
    }

    fn gzip(plain: &[u8]) -> Vec<u8> {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(plain).unwrap();
        encoder.finish().unwrap()
    }

    const JSON: (&str, &str) = ("content-type", "application/json");
    const CONNECT: (&str, &str) = ("content-type", "application/connect+json");
    const GZIP: (&str, &str) = ("content-encoding", "gzip");

    #[tokio::test]
    async fn a_stream_is_split_wherever_its_pieces_end() {
        let first = r#"{"tenant":"}\"\\"}"#;
        let second = "{\n \"tenant\": \"{\"\n}";
        let lines = format!("\u{feff}{first}\r\n{second}\n");
        let envelopes = [
            framed(0, first.as_bytes()),
            framed(COMPRESSED, &gzip(second.as_bytes())),
        ];
        for (headers, body) in [
            (&[JSON][..], lines.clone().into_bytes()),
            (&[JSON], format!("[{first}, {second}]").into_bytes()),
            (&[JSON, GZIP], gzip(lines.as_bytes())),
            (
                &[CONNECT, ("connect-content-encoding", "gzip")],
                envelopes.concat(),
            ),
        ] {
            for piece in [1, 7, 1_000] {
                assert_eq!(tenants(headers, &body, piece).await.unwrap(), ["}\"\\", "{"]);
            }
        }
    }

    #[tokio::test]
    async fn a_message_that_is_cut_off_or_too_large_is_refused() {
        let huge = format!("{{\"tenant\":\"{}", "a".repeat(MESSAGE_BYTES_MAX)).into_bytes();
        for (headers, body, reason) in [
            (&[JSON][..], b"{}{\"tenant\"".to_vec(), "REQUEST_MALFORMED"),
            (&[JSON], b"{} text".to_vec(), "REQUEST_MALFORMED"),
            (&[CONNECT], framed(0, b"{}")[..6].to_vec(), "REQUEST_MALFORMED"),
            (&[CONNECT], b"{\"tenant\":\"a\"}".to_vec(), "REQUEST_MALFORMED"),
            (&[CONNECT], vec![0, 1, 0, 0, 0], "REQUEST_TOO_LARGE"),
            (&[JSON, GZIP], gzip(&huge), "REQUEST_TOO_LARGE"),
            (&[JSON], huge, "REQUEST_TOO_LARGE"),
        ] {
            assert_eq!(tenants(headers, &body, 1 << 16).await.unwrap_err(), reason);
        }
    }
}
