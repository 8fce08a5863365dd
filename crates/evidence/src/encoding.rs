//! The encodings of numbers, hashes and base64 that all formats share. Non-canonical encodings are rejected.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_merkle::Hash;

/// The maximum tree size, leaf index and time, limited by the signed 64-bit integers of other
/// implementations.
pub const SIZE_MAX: u64 = i64::MAX.unsigned_abs();

/// Parses a decimal without sign or leading zeros, up to [`SIZE_MAX`].
pub(crate) fn decimal(text: &str) -> Option<u64> {
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !digits || (text.len() > 1 && text.starts_with('0')) {
        return None;
    }
    text.parse().ok().filter(|number| *number <= SIZE_MAX)
}

/// Decodes padded standard base64 (RFC 4648 §4). The engine rejects missing padding and non-zero trailing
/// bits, so no other text decodes to the same bytes.
pub(crate) fn decode_base64(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(text).ok()
}

pub(crate) fn encode_base64(bytes: &[u8]) -> String {
    STANDARD.encode(bytes)
}

pub(crate) fn decode_hash(text: &str) -> Option<Hash> {
    decode_base64(text)?.try_into().ok()
}

/// Parses the realm from a log's origin, which is `eunoe/` followed by 32 lower-case hexadecimal digits.
/// Restored data continues in a new log, whose origin ends with `/` and the incarnation number, starting at
/// 2.
pub(crate) fn decode_realm(origin: &str) -> Option<[u8; 16]> {
    decode_origin(origin).map(|(realm, _)| realm)
}

/// Parses the realm and the incarnation from a log's origin.
pub(crate) fn decode_origin(origin: &str) -> Option<([u8; 16], u64)> {
    let name = origin.strip_prefix("eunoe/")?;
    let (digits, incarnation) = match name.split_once('/') {
        None => (name, 1),
        Some((digits, incarnation)) => (
            digits,
            decimal(incarnation).filter(|incarnation| *incarnation > 1)?,
        ),
    };
    let realm = u128::from_str_radix(digits, 16).ok()?.to_be_bytes();
    // Compared as text, so that only the canonical encoding is accepted.
    (hex::encode(realm) == digits).then_some((realm, incarnation))
}

/// Whether the text contains a control character that signed notes forbid: any below U+0020 except newline.
pub(crate) fn has_controls(text: &str) -> bool {
    text.bytes().any(|byte| byte < b' ' && byte != b'\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_canonical_decimals_parse() {
        for (text, number) in [("0", 0), ("7", 7), ("9223372036854775807", SIZE_MAX)] {
            assert_eq!(decimal(text), Some(number));
        }
        for text in [
            "",
            "00",
            "01",
            "+1",
            "-1",
            " 1",
            "1 ",
            "1_0",
            "9223372036854775808",
            "٣",
            "1e3",
        ] {
            assert_eq!(decimal(text), None, "{text:?}");
        }
    }

    #[test]
    fn origin_encodes_realm_and_incarnation() {
        let realm = "0a".repeat(16);
        for valid in [
            format!("eunoe/{realm}"),
            format!("eunoe/{realm}/2"),
            format!("eunoe/{realm}/17"),
        ] {
            assert_eq!(decode_realm(&valid), Some([10; 16]), "{valid}");
        }
        for bad in ["", "/", "/0", "/1", "/02", "/2/3", "/x", "/node-2", "0"] {
            assert_eq!(
                decode_realm(&format!("eunoe/{realm}{bad}")).is_some(),
                bad.is_empty(),
                "{bad}"
            );
        }
        assert_eq!(decode_realm(&format!("eunoe/{}", realm.to_uppercase())), None);
    }

    #[test]
    fn only_canonical_base64_decodes() {
        assert_eq!(decode_base64("AAE="), Some(vec![0, 1]));
        // Trailing bits, padding, alphabet, whitespace.
        for text in ["AAF=", "AAE", "AAE==", "AA-_", "AAE=\n", " AAE=", "A", "AAE=AAE="] {
            assert_eq!(decode_base64(text), None, "{text:?}");
        }
    }
}
