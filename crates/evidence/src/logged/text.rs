//! Encodings of fields. Canonical JSON is ASCII without escapes, so text is percent-encoded.

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use super::LoggedError;
use crate::json::Object;

/// The ASCII characters that are encoded.
const ENCODED: &AsciiSet = &CONTROLS.add(b'"').add(b'\\').add(b'%').add(b'<').add(b'>');

pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}

pub(super) fn decode(object: &Object<'_>, name: &str) -> Result<String, LoggedError> {
    let text = percent_decode_str(object.text(name)?).decode_utf8();
    text.map(Into::into).map_err(|_| LoggedError::Field)
}

/// Reads a field of hex digits.
pub(super) fn hex<const N: usize>(object: &Object<'_>, name: &str) -> Result<[u8; N], LoggedError> {
    let mut bytes = [0; N];
    hex::decode_to_slice(object.text(name)?, &mut bytes).map_err(|_| LoggedError::Field)?;
    Ok(bytes)
}
