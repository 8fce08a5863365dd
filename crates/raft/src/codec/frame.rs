//! The frames of a link, which carry the messages of all groups between two nodes.

use bytes::Bytes;
use eunoe_types::{DecodeError, Decoder, GroupId};

use super::{version, versioned};
use crate::CallKind;

/// Maximum parts in one frame.
pub(crate) const PARTS_MAX: usize = 4_096;

/// The kind of an append request. Calls have their own numbers.
const APPEND: u8 = 0;

/// A request in a frame.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RequestPart {
    /// The number of a call, or of an append stream. A group's later stream has a higher one.
    pub(crate) id: u64,
    pub(crate) group: GroupId,
    /// `None` for the next request of an append stream.
    pub(crate) call: Option<CallKind>,
    pub(crate) body: Bytes,
}

/// A response in a frame. Those of one append stream are in request order.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ResponsePart {
    /// The id of the request.
    pub(crate) id: u64,
    /// `None` if the request was refused, which also ends its append stream.
    pub(crate) body: Option<Bytes>,
}

/// Encodes a frame of requests.
pub(crate) fn encode_requests(parts: &[RequestPart]) -> Bytes {
    let mut encoder = versioned(4 + parts.iter().map(|part| part.body.len() + 16).sum::<usize>());
    encoder.varint(parts.len() as u64);
    for part in parts {
        encoder.varint(part.id).varint(part.group.0.into());
        encoder
            .u8(part.call.map_or(APPEND, CallKind::number))
            .bytes(&part.body);
    }
    encoder.finish().into()
}

/// Decodes a frame of requests. Their bodies share the memory of `frame`.
pub(crate) fn decode_requests(frame: &Bytes) -> Result<Vec<RequestPart>, DecodeError> {
    decode_parts(frame, |decoder| {
        Ok(RequestPart {
            id: decoder.varint()?,
            group: GroupId(decoder.varint_u32()?),
            call: match decoder.u8()? {
                APPEND => None,
                number => Some(CallKind::from_number(number).ok_or(DecodeError::UnknownTag(number))?),
            },
            body: Decoder::share(frame, decoder.bytes()?),
        })
    })
}

/// Encodes a frame of responses.
pub(crate) fn encode_responses(parts: &[ResponsePart]) -> Bytes {
    let mut encoder = versioned(4 + 24 * parts.len());
    encoder.varint(parts.len() as u64);
    for part in parts {
        encoder.varint(part.id).u8(u8::from(part.body.is_some()));
        if let Some(body) = &part.body {
            encoder.bytes(body);
        }
    }
    encoder.finish().into()
}

/// Decodes a frame of responses.
pub(crate) fn decode_responses(frame: &Bytes) -> Result<Vec<ResponsePart>, DecodeError> {
    decode_parts(frame, |decoder| {
        Ok(ResponsePart {
            id: decoder.varint()?,
            body: match decoder.flag()? {
                true => Some(Decoder::share(frame, decoder.bytes()?)),
                false => None,
            },
        })
    })
}

fn decode_parts<T>(
    frame: &[u8],
    part: impl FnMut(&mut Decoder<'_>) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    let mut decoder = Decoder::new(frame);
    version(&mut decoder)?;
    let parts = decoder.list(PARTS_MAX, part)?;
    decoder.finish()?;
    Ok(parts)
}
