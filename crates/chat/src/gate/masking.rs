//! Masks new values as the [inventory](crate::inventory) states, if their purpose has that option
//! (docs/dpo/policy.md#masking). It is pure.

use super::json_numbers;
use super::numbers::{mask, mask_unfinished};
use super::permit::Rules;
use crate::inventory::{Duty, Mask, Value};
use crate::storage::content::{PartContent, PartInput};

/// Whether new values are masked.
#[derive(Clone, Copy)]
pub struct Masking(bool);

impl Masking {
    /// For a value that is stored for all of these purposes.
    pub fn of<'a>(rules: &Rules, purposes: impl IntoIterator<Item = &'a str>) -> Self {
        let masks = |name| rules.purpose(name).is_some_and(|it| it.masking);
        Self(purposes.into_iter().any(masks))
    }

    /// Masks a text, and returns how many numbers it masked.
    pub fn text(self, value: Value, text: &mut String) -> u32 {
        match self.0 && value.duties().mask == Duty::By(Mask::Text) {
            true => mask(text),
            false => 0,
        }
    }

    /// Like [`text`](Self::text), for a message.
    pub(crate) fn parts(self, parts: &mut [PartInput]) -> u32 {
        let parts = parts.iter_mut().filter(|_| self.0);
        parts.map(|part| mask_content(&mut part.content)).sum()
    }

    /// Masks the text of a draft, and holds back an end that may become a number.
    pub(crate) fn draft(self, parts: &mut [PartInput]) {
        for part in parts.iter_mut().filter(|_| self.0) {
            if let PartContent::Text(text) = &mut part.content {
                mask_unfinished(text);
            }
        }
    }
}

fn mask_content(content: &mut PartContent) -> u32 {
    let Some(kind) = content.value() else { return 0 };
    match content {
        PartContent::Text(text) | PartContent::Attachment { name: text, .. } => {
            Masking(true).text(kind, text)
        }
        PartContent::Data { value, content_type } => {
            let mut bytes = value.to_vec();
            let is_json = kind.duties().mask == Duty::By(Mask::JsonStrings) || is_json(&bytes);
            let mut count = match is_json {
                true => json_numbers::mask(&mut bytes),
                false => mask_if_text(&mut bytes),
            };
            if is_declared_text(content_type) && (bytes.contains(&0) || str::from_utf8(&bytes).is_err()) {
                count += json_numbers::mask_in_any_encoding(&mut bytes);
            }
            *value = bytes.into();
            count
        }
        PartContent::Quote(_) => 0,
    }
}

fn is_declared_text(content_type: &str) -> bool {
    let content_type = content_type.to_ascii_lowercase();
    content_type.starts_with("text/") || content_type.contains("charset=")
}

/// A number alone counts as text.
fn is_json(bytes: &[u8]) -> bool {
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'[' | b'"'))
        && serde_json::from_slice::<serde::de::IgnoredAny>(bytes).is_ok()
}

/// A text may contain JSON, as JSON Lines do, whose escapes would hide a number.
fn mask_if_text(bytes: &mut Vec<u8>) -> u32 {
    let Ok(mut text) = str::from_utf8(bytes).map(str::to_owned) else {
        return 0;
    };
    let count = mask(&mut text);
    *bytes = text.into_bytes();
    count + json_numbers::mask(bytes)
}

/// Whether one part is the masked form of the other. A retry may be masked differently from its first attempt,
/// if the policy has changed in between.
pub(crate) fn differ_by_masking(one: &PartContent, other: &PartContent) -> bool {
    let is_masked = |plain: &PartContent, masked: &PartContent| {
        let mut copy = plain.clone();
        mask_content(&mut copy) > 0 && copy.is_same(masked)
    };
    one.size() == other.size() && (is_masked(one, other) || is_masked(other, one))
}

/// Whether a part has a number to mask.
pub(crate) fn has_number(content: &PartContent) -> bool {
    mask_content(&mut content.clone()) > 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::content::AGENT_ITEM;

    #[test]
    fn a_retry_matches_only_its_own_masked_form() {
        let [plain, other, masked] = ["4111111111111111", "4000000000061111", "************1111"]
            .map(|it| PartContent::Text(it.into()));
        assert!(differ_by_masking(&plain, &masked) && differ_by_masking(&masked, &plain));
        assert!(!differ_by_masking(&plain, &other));
    }

    #[test]
    fn data_is_masked_as_json_or_text_whatever_its_type() {
        for (plain, masked) in [
            (
                r#"{"n":4111111111111111,"s":"4111111111111111"}"#,
                r#"{"n":4111111111111111,"s":"************1111"}"#,
            ),
            ("[card] 4111111111111111", "[card] ************1111"),
            (
                r#"{} {"s":"a\n4111111111111111"}"#,
                r#"{} {"s":"a\n************1111"}"#,
            ),
        ] {
            let data = |text: &str| PartContent::Data {
                content_type: "application/octet-stream".into(),
                value: text.as_bytes().to_vec().into(),
            };
            let mut content = data(plain);
            assert_eq!(mask_content(&mut content), 1);
            assert!(content.is_same(&data(masked)));
        }
    }

    #[test]
    fn declared_text_is_masked_in_any_encoding() {
        let encodings: [fn(&str) -> Vec<u8>; 3] = [
            |text| text.chars().map(|c| c as u8).collect(),
            |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];
        for encode in encodings {
            let data = |content_type: &str, text| PartContent::Data {
                content_type: content_type.into(),
                value: encode(text).into(),
            };
            let mut content = data("text/plain", "Grüße 4111 1111 1111 1111");
            assert_eq!(mask_content(&mut content), 1);
            assert!(content == data("text/plain", "Grüße **** **** **** 1111"));
            assert!(!has_number(&data("image/png", "Grüße 4111 1111 1111 1111")));
        }
    }

    #[test]
    fn only_the_strings_of_an_agents_item_are_masked() {
        let data = |content_type: &str, json: &str| PartContent::Data {
            content_type: content_type.into(),
            value: [json.as_bytes(), b"\xed\xa0\x80"].concat().into(),
        };
        let plain = r#"{"n":4111111111111111,"ü\\":"\"a\n4111111111111111\u00e95555 5555 5555 4444"}"#;
        let masked = r#"{"n":4111111111111111,"ü\\":"\"a\n************1111\u00e9**** **** **** 4444"}"#;
        let mut item = data(AGENT_ITEM, plain);
        assert_eq!(mask_content(&mut item), 2);
        assert!(item == data(AGENT_ITEM, masked));
        assert!(!has_number(&data("application/json", plain)));
    }
}
