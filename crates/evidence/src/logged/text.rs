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
    let digits = object.text(name)?;
    let mut bytes = [0; N];
    for (at, byte) in bytes.iter_mut().enumerate() {
        let pair = digits.get(2 * at..2 * at + 2).ok_or(LoggedError::Field)?;
        *byte = u8::from_str_radix(pair, 16).map_err(|_| LoggedError::Field)?;
    }
    Ok(bytes)
}
