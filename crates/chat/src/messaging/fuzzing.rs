//! Fuzz targets for tokens and for the plaintext of encrypted content.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_crypto::SecretBytes;
use eunoe_types::fuzzing::{Bytes, Form, text};
use eunoe_types::{DecodeError, Encoder};

use super::tokens::{
    MessagesPage, Position, decode_conversation, decode_number, encode_conversation, encode_number,
};
use crate::storage::content::{
    Naming, decode_reference, decode_section, encode_reference, encode_section, split_row,
};

/// Tokens that callers hold.
pub const TOKENS: &[Form] = &[
    ("position", |token| {
        Ok(accepted(Position::decode(text(token)?, "position"))?
            .encode()
            .into())
    }),
    ("messages page", |token| {
        Ok(accepted(MessagesPage::decode(text(token)?))?.encode().into())
    }),
    ("conversation page", |token| {
        Ok(encode_conversation(accepted(decode_conversation(text(token)?))?).into())
    }),
    ("numbered page", |token| {
        Ok(encode_number(accepted(decode_number(text(token)?))?).into())
    }),
];

/// Plaintext encodings inside envelopes.
pub const CONTENTS: &[Form] = &[
    ("section", |bytes| {
        let mut parts = Vec::new();
        decode_section(&bytes[..], |index, part| parts.push((index, part)))?;
        let parts: Vec<_> = parts.iter().map(|(index, part)| (*index, part)).collect();
        Ok(encode_section(&parts).expose().to_vec().into())
    }),
    ("naming", |bytes| {
        let naming = Naming::decode(&SecretBytes::from(&bytes[..]))?;
        Ok(naming.encode().to_vec().into())
    }),
    ("reference", |bytes| {
        let subject = decode_reference(&SecretBytes::from(&bytes[..]))?;
        Ok(encode_reference(&subject).to_vec().into())
    }),
    ("sealed row", |bytes| {
        let (refs, envelope) = split_row(bytes)?;
        let mut e = Encoder::new();
        refs.encode(&mut e);
        e.bytes(envelope);
        Ok(Bytes::from(e.finish()))
    }),
];

/// Converts an API error, asserting that it names a field.
fn accepted<T>(result: ApiResult<T>) -> Result<T, DecodeError> {
    result.map_err(|ApiError { field, .. }| {
        assert!(field.is_some(), "the error names no field");
        DecodeError::Range
    })
}
