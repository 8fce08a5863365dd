//! Converts one message between canonical protobuf JSON and the binary encoding. Errors name fields, but never
//! quote a value.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use prost::Message as _;
use prost_reflect::{DynamicMessage, MessageDescriptor};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_path_to_error::Track;

use super::error::{malformed, too_large};

/// Several times the depth of the deepest request.
const DEPTH_MAX: usize = 32;
/// A value takes far more memory than its text, so their number has a limit of its own.
const VALUES_MAX: usize = 200_000;
/// The longest name and path that an error repeats.
const NAME_BYTES_MAX: usize = 64;
const PATH_BYTES_MAX: usize = 200;

/// Converts a request. Text that is empty is the empty message.
pub(super) fn from_json(json: &[u8], descriptor: MessageDescriptor) -> ApiResult<Vec<u8>> {
    let json = json.trim_prefix("\u{feff}".as_bytes());
    match json.trim_ascii_start().first() {
        None => return Ok(Vec::new()),
        Some(b'{') => check_shape(json)?,
        Some(_) => return Err(malformed("the body must be a JSON object in UTF-8".to_owned())),
    }
    let mut text = serde_json::Deserializer::from_slice(json);
    let mut track = Track::new();
    match DynamicMessage::deserialize(
        descriptor,
        serde_path_to_error::Deserializer::new(&mut text, &mut track),
    ) {
        Ok(message) => Ok(message.encode_to_vec()),
        Err(error) => Err(invalid_field(&track.path().to_string(), &error)),
    }
}

/// Converts a response.
pub(super) fn to_json(message: &[u8], descriptor: MessageDescriptor) -> ApiResult<Vec<u8>> {
    let message = DynamicMessage::decode(descriptor, message).ok();
    let json = message.and_then(|message| serde_json::to_vec(&message).ok());
    json.ok_or_else(|| ApiError::internal("the response has no JSON form").after_the_effect())
}

/// The error's text without its position.
fn cause(error: &serde_json::Error) -> String {
    let text = error.to_string();
    text.rsplit_once(" at line ")
        .map_or(&*text, |(cause, _)| cause)
        .to_owned()
}

fn invalid_field(path: &str, error: &serde_json::Error) -> ApiError {
    let cause = cause(error);
    let mut path = path.trim_matches(['.', '?']).to_owned();
    let quoted = |prefix: &str| cause.strip_prefix(prefix).map(|rest| rest.trim_matches('\''));
    let is_name = |name: &&str| {
        name.len() <= NAME_BYTES_MAX
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    let problem = if let Some(name) = quoted("unrecognized field name ") {
        let name = Some(name).filter(is_name).unwrap_or("?");
        path = format!("{path}.{name}").trim_start_matches('.').to_owned();
        "is an unknown field".to_owned()
    } else if let Some(name) = quoted("multiple fields provided for oneof ") {
        format!("must have only one of the alternatives for `{name}`")
    } else if cause.starts_with("unrecognized enum value") {
        "is not a value of its enum; give the full name, with its prefix".to_owned()
    } else if cause.starts_with("invalid base64") {
        "must be base64".to_owned()
    } else if let Some((_, expected)) = cause
        .rsplit_once(", expected ")
        .filter(|_| cause.starts_with("invalid "))
    {
        format!("must be {}", expected.replace("a map", "an object"))
    } else {
        "has an invalid value; a number must be in its type's range, and a time in RFC 3339".to_owned()
    };
    // The keys of a map are part of the path.
    let path: String = path
        .chars()
        .filter(char::is_ascii_graphic)
        .take(PATH_BYTES_MAX)
        .collect();
    let subject = if path.is_empty() { "the request" } else { &path };
    ApiError {
        field: Some(path.clone()).filter(|path| !path.is_empty()),
        ..malformed(format!("{subject} {problem}"))
    }
}

/// Checks the syntax and the limits before any message is built. A repeated key is refused, because one of its
/// values would be lost.
fn check_shape(json: &[u8]) -> ApiResult<()> {
    let mut text = serde_json::Deserializer::from_slice(json);
    let values = Cell::new(0);
    let shape = Shape {
        depth: 0,
        values: &values,
    };
    shape
        .deserialize(&mut text)
        .and_then(|()| text.end())
        .map_err(|error| match values.get() > VALUES_MAX {
            true => too_large("a JSON request must not have more than 200,000 values"),
            // Neither the errors of syntax nor those below quote the text.
            false => malformed(format!("the body is not acceptable JSON: {error}")),
        })
}

#[derive(Clone, Copy)]
struct Shape<'a> {
    depth: usize,
    values: &'a Cell<usize>,
}

impl<'de> DeserializeSeed<'de> for Shape<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(mut self, text: D) -> Result<(), D::Error> {
        self.values.set(self.values.get() + 1);
        self.depth += 1;
        if self.values.get() > VALUES_MAX {
            return Err(de::Error::custom("too many values"));
        }
        if self.depth > DEPTH_MAX {
            return Err(de::Error::custom("it is nested more than 32 levels deep"));
        }
        text.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Shape<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any JSON value")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<(), A::Error> {
        let mut keys = BTreeSet::new();
        while let Some(key) = entries.next_key::<String>()? {
            if !keys.insert(key) {
                return Err(de::Error::custom("a key is repeated"));
            }
            entries.next_value_seed(self)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use eunoe_proto::chat::AppendMessageRequest;

    use super::*;
    use crate::descriptors::POOL;

    fn append(json: &str) -> ApiResult<Vec<u8>> {
        let descriptor = POOL.get_message_by_name("eunoe.chat.v1.AppendMessageRequest");
        from_json(json.as_bytes(), descriptor.unwrap())
    }

    #[test]
    fn both_spellings_of_a_field_and_a_byte_order_mark_are_accepted() {
        for json in [
            r#"{"message":{"requestId":"ä"}}"#,
            "\u{feff}{\r\n\"message\": {\"request_id\": \"ä\", \"parts\": null}}\r\n",
        ] {
            let request = AppendMessageRequest::decode(&append(json).unwrap()[..]).unwrap();
            assert_eq!(request.message.unwrap().request_id, "ä");
        }
        assert!(append(" ").unwrap().is_empty());
    }

    #[test]
    fn an_error_names_the_field_and_the_cause_but_no_value() {
        let deep = format!(r#"{{"tenant":{}"#, "[".repeat(100_000));
        for (json, expected) in [
            (r#"{"tennant":"secret"}"#, "tennant is an unknown field"),
            (
                r#"{"message":{"parts":[{},{"txt":"secret"}]}}"#,
                "message.parts[1].txt is an unknown field",
            ),
            (r#"{"secret@example.eu":1}"#, "? is an unknown field"),
            (
                r#"{"message":"secret, expected secret"}"#,
                "message must be an object",
            ),
            (r#"{"tenant":7}"#, "tenant must be a string"),
            (
                r#"{"message":{"author":{"kind":"secret"}}}"#,
                "message.author.kind is not a value of its enum",
            ),
            (
                r#"{"tenant":"secret","tenant":"b"}"#,
                "a key is repeated at line 1",
            ),
            (r#"{"tenant":"secret"} {}"#, "trailing characters"),
            (r#"{"tenant":"secret"#, "EOF while parsing"),
            (r#"["secret"]"#, "must be a JSON object"),
            (&deep, "nested more than 32 levels"),
        ] {
            let error = append(json).unwrap_err();
            assert_eq!(error.reason, "REQUEST_MALFORMED");
            assert!(error.message.contains(expected), "{}", error.message);
            assert!(!format!("{error:?}").contains("secret"), "{error:?}");
        }
        let wide = format!(r#"{{"message":{{"parts":[{}{{}}]}}}}"#, "{},".repeat(VALUES_MAX));
        assert_eq!(append(&wide).unwrap_err().reason, "REQUEST_TOO_LARGE");
    }
}
