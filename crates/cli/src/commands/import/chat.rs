//! Parses one line of an import file: a conversation and its turns. The whole line is validated before any of
//! it is sent.

use eunoe_client::input;
use eunoe_client::types::{CreateConversationRequest, MessageInput, Participant, ParticipantKind};
use eunoe_types::limits;
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

use super::keys;
use super::place::{Malformed, Place, malformed};
use crate::common::encoding::hex;

/// The agent to use if the line names none.
const DEFAULT_AGENT: &str = "agent/desk";
/// The author of every turn from a bot.
const BOT: &str = "bot/desk";
/// 2^53. From here on, a floating-point number may be the result of rounding another integer.
const EXACT_FLOAT_LIMIT: f64 = 9_007_199_254_740_992.0;

/// A conversation to import.
pub(super) struct Chat {
    /// Where it starts in the file.
    pub(super) place: Place,
    /// The tenant's own reference.
    pub(super) external_ref: String,
    /// The data subject's reference.
    pub(super) visitor: String,
    /// The agent's reference.
    pub(super) agent: String,
    /// The keys whose values are not stored.
    pub(super) unknown_keys: keys::Unknown,
    /// Identifies the file and the record. The reader of the file sets it.
    pub(super) origin: [u8; 32],
    turns: Vec<Turn>,
}

struct Turn {
    from: ParticipantKind,
    text: String,
}

impl Chat {
    /// Parses a line.
    pub(super) fn parse(place: Place, text: &str) -> Result<Self, Malformed> {
        let value: Value = serde_json::from_str(text).map_err(|error| not_json(text, &error))?;
        keys::refuse_repeated(text, &value)?;
        let Value::Object(mut object) = value else {
            return Err(malformed("line", "is not an object"));
        };
        keys::refuse_wrapper(&object)?;
        let external_ref = reference(&mut object, "id")?.ok_or_else(|| malformed("id", "is missing"))?;
        check_topics(object.remove("topics"))?;
        let visitor = match reference(&mut object, "visitor")? {
            Some(visitor) => visitor,
            None => {
                keys::refuse_misspelt_visitor(&object)?;
                default_visitor(&external_ref)?
            }
        };
        let agent = reference(&mut object, "agent")?.unwrap_or_else(|| DEFAULT_AGENT.to_owned());
        let turns = match object.remove("turns") {
            Some(Value::Array(turns)) => turns,
            Some(_) => return Err(malformed("turns", "is not a list")),
            None => return Err(malformed("turns", "is missing")),
        };
        keys::refuse_private_note(&object)?;
        let mut unknown_keys = keys::Unknown::default();
        unknown_keys.count("", &object);
        let turns = turns.into_iter().enumerate();
        let turns = turns
            .map(|(index, turn)| Turn::parse(index, turn, &mut unknown_keys))
            .collect::<Result<_, _>>()?;
        Ok(Self {
            place,
            external_ref,
            visitor,
            agent,
            unknown_keys,
            origin: [0; 32],
            turns,
        })
    }

    /// Attributes the agent's turns to the default agent.
    pub(super) fn replace_agent(&mut self) {
        DEFAULT_AGENT.clone_into(&mut self.agent);
    }

    /// Builds the request that creates the conversation. The external reference makes it idempotent.
    pub(super) fn create_request(&self, purpose: &str) -> CreateConversationRequest {
        let visitor = self.participant(ParticipantKind::Visitor);
        let mut request = input::support(&self.external_ref, visitor, purpose);
        request.origin = self.origin.to_vec().into();
        request
            .participants
            .push(self.participant(ParticipantKind::Agent));
        request
    }

    /// Returns the messages in order. Their request ids are deterministic, so importing the line again adds
    /// nothing.
    pub(super) fn into_messages(mut self, conversation_id: &str, purpose: &str) -> Vec<MessageInput> {
        let prefix = request_id_prefix(&self.external_ref);
        let turns = std::mem::take(&mut self.turns).into_iter().enumerate();
        turns
            .map(|(index, turn)| {
                let author = self.participant(turn.from);
                let mut message = input::text_message(conversation_id, author, purpose, turn.text);
                message.request_id = format!("{prefix}-{}", index + 1);
                message
            })
            .collect()
    }

    fn participant(&self, kind: ParticipantKind) -> Participant {
        let subject = match kind {
            ParticipantKind::Visitor => self.visitor.as_str(),
            ParticipantKind::Agent | ParticipantKind::Unspecified => self.agent.as_str(),
            ParticipantKind::Bot => BOT,
        };
        input::participant(kind, subject)
    }
}

impl Turn {
    fn parse(index: usize, value: Value, unknown_keys: &mut keys::Unknown) -> Result<Self, Malformed> {
        let field = |name: &str| format!("turns[{index}].{name}");
        let Value::Object(mut object) = value else {
            return Err(malformed(format!("turns[{index}]"), "is not an object"));
        };
        let role = |value: Value| value.as_str().map(|role| role.trim().to_ascii_lowercase());
        let role = object.remove("from").map(role);
        let from = match role.as_ref().map(Option::as_deref) {
            Some(Some("visitor")) => ParticipantKind::Visitor,
            Some(Some("agent")) => ParticipantKind::Agent,
            Some(Some("bot")) => ParticipantKind::Bot,
            Some(_) => return Err(malformed(field("from"), "is not visitor, agent or bot")),
            None => return Err(malformed(field("from"), "is missing")),
        };
        let text = match object.remove("text") {
            Some(Value::String(text)) => text,
            Some(Value::Null) => String::new(),
            Some(_) => return Err(malformed(field("text"), "is not text")),
            None => return Err(malformed(field("text"), "is missing")),
        };
        if text.len() > limits::MESSAGE_BYTES_MAX {
            let problem = format!("is longer than {} bytes", limits::MESSAGE_BYTES_MAX);
            return Err(malformed(field("text"), problem));
        }
        keys::refuse_private_turn(index, &object)?;
        unknown_keys.count("turns[].", &object);
        Ok(Self { from, text })
    }
}

/// Describes text that is not JSON. The parser's own message could quote the line.
fn not_json(text: &str, error: &serde_json::Error) -> Malformed {
    let format = if text.starts_with(['{', '[']) {
        None
    } else if text.starts_with("PK\u{3}\u{4}") {
        Some("a ZIP archive or a spreadsheet")
    } else if text.contains('\0') {
        Some("binary data or UTF-32")
    } else if text.starts_with('<') {
        Some("XML or HTML")
    } else {
        text.contains([',', ';', '\t']).then_some("CSV")
    };
    let problem = match (format, error.line()) {
        (Some(format), _) => format!(
            "looks like {format}; expected JSON Lines or a JSON array, with one object per conversation that \
             has the keys id and turns"
        ),
        (None, 0 | 1) => format!("is not JSON (column {})", error.column()),
        (None, line) => format!(
            "is not JSON (line {line} of the object, column {})",
            error.column()
        ),
    };
    malformed("line", problem)
}

/// Takes an optional reference field: text of 1 to 128 bytes, or an integer.
fn reference(object: &mut Map<String, Value>, field: &str) -> Result<Option<String>, Malformed> {
    match object.remove(field) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) if text.is_empty() => Err(malformed(field, "is empty")),
        Some(Value::String(text)) if text.len() > limits::REFERENCE_BYTES_MAX => {
            let problem = format!("is longer than {} bytes", limits::REFERENCE_BYTES_MAX);
            Err(malformed(field, problem))
        }
        Some(Value::String(text)) => Ok(Some(text)),
        Some(Value::Number(number)) if !number.is_f64() => Ok(Some(number.to_string())),
        Some(Value::Number(number)) => match number.as_f64() {
            // Data frames write the integers of a column with missing values as `7.0`.
            Some(float) if float.fract() == 0.0 && float.abs() < EXACT_FLOAT_LIMIT => {
                Ok(Some(format!("{float:.0}")))
            }
            Some(_) | None => Err(malformed(
                field,
                "is a fraction or too large a number: put it in quotes",
            )),
        },
        Some(_) => Err(malformed(field, "is not text")),
    }
}

fn default_visitor(external_ref: &str) -> Result<String, Malformed> {
    let visitor = format!("visitor/{external_ref}");
    if visitor.len() > limits::REFERENCE_BYTES_MAX {
        let problem = "is too long to derive the visitor's reference from it: set the visitor field";
        return Err(malformed("id", problem));
    }
    Ok(visitor)
}

/// Checks that `topics` is a list of strings. Topics are not stored, but any other value indicates a
/// malformed line.
fn check_topics(topics: Option<Value>) -> Result<(), Malformed> {
    match topics {
        None | Some(Value::Null) => Ok(()),
        Some(Value::Array(topics)) => match topics.iter().position(|topic| !topic.is_string()) {
            Some(index) => Err(malformed(format!("topics[{index}]"), "is not text")),
            None => Ok(()),
        },
        Some(_) => Err(malformed("topics", "is not a list")),
    }
}

/// Derives the request id prefix. It hashes the reference, which alone could fill a request id.
fn request_id_prefix(external_ref: &str) -> String {
    let digest = Sha256::new()
        .chain_update(b"eunoe import v1\0")
        .chain_update(external_ref.as_bytes())
        .finalize();
    format!("import-{}", hex(&digest[..16]))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const GOOD: &str = r#"{"id":"t-1","topics":["parcel"],"turns":[{"from":"visitor","text":"Hi"},{"from":"agent","text":"Hello"}]}"#;

    fn parse(text: &str) -> Result<Chat, Malformed> {
        Chat::parse(Place { line: 1, index: None }, text)
    }

    fn refused(text: &str) -> (String, String) {
        let malformed = parse(text).err().unwrap();
        (malformed.field, malformed.problem)
    }

    #[test]
    fn a_line_becomes_a_conversation_with_its_messages_in_order() {
        let chat = parse(GOOD).unwrap();
        let request = chat.create_request("support");
        let subjects: Vec<_> = request
            .participants
            .iter()
            .map(|who| who.subject.as_str())
            .collect();
        assert_eq!(request.external_ref, "t-1");
        assert_eq!(subjects, ["visitor/t-1", "agent/desk"]);
        let messages = chat.into_messages("c", "support");
        let authors: Vec<_> = messages
            .iter()
            .map(|message| message.author.as_ref().unwrap().subject.as_str())
            .collect();
        assert_eq!(authors, ["visitor/t-1", "agent/desk"]);
        let ids: Vec<_> = messages
            .iter()
            .map(|message| message.request_id.as_str())
            .collect();
        let prefix = request_id_prefix("t-1");
        assert_eq!(ids, [format!("{prefix}-1"), format!("{prefix}-2")]);
    }

    #[test]
    fn request_ids_are_stable_across_versions() {
        assert_eq!(
            request_id_prefix("t-1"),
            "import-1d08702eabf1f9e7192a10562eccccb2"
        );
        assert_ne!(request_id_prefix("t-2"), request_id_prefix("t-1"));
    }

    #[test]
    fn visitor_and_agent_may_be_named() {
        let text = r#"{"id":"t","visitor":"v/9","agent":"a/9","turns":[{"from":"agent","text":"x"}]}"#;
        let request = parse(text).unwrap().create_request("support");
        assert_eq!(request.participants[0].subject, "v/9");
        assert_eq!(request.participants[1].subject, "a/9");
    }

    #[test]
    fn a_malformed_line_is_refused_by_its_field() {
        let cases = [
            ("{", "line", "is not JSON (column 1)"),
            ("[]", "line", "is not an object"),
            (r#"{"turns":[]}"#, "id", "is missing"),
            (r#"{"id":"","turns":[]}"#, "id", "is empty"),
            (r#"{"id":true,"turns":[]}"#, "id", "is not text"),
            (r#"{"id":"t"}"#, "turns", "is missing"),
            (r#"{"id":"t","turns":{}}"#, "turns", "is not a list"),
            (
                r#"{"id":"t","topics":[1],"turns":[]}"#,
                "topics[0]",
                "is not text",
            ),
            (r#"{"id":"t","turns":["x"]}"#, "turns[0]", "is not an object"),
            (
                r#"{"id":"t","turns":[{"text":"x"}]}"#,
                "turns[0].from",
                "is missing",
            ),
            (
                r#"{"id":"t","turns":[{"from":"agent","text":"x"},{"from":"me","text":"x"}]}"#,
                "turns[1].from",
                "is not visitor, agent or bot",
            ),
            (
                r#"{"id":"t","turns":[{"from":"agent"}]}"#,
                "turns[0].text",
                "is missing",
            ),
            (
                r#"{"id":"t","turns":[{"from":"agent","text":1}]}"#,
                "turns[0].text",
                "is not text",
            ),
            (r#"{"id":"t","visitor":{},"turns":[]}"#, "visitor", "is not text"),
        ];
        for (text, field, problem) in cases {
            assert_eq!(refused(text), (field.to_owned(), problem.to_owned()), "{text}");
        }
    }

    #[test]
    fn numbers_nulls_bots_and_empty_turns_are_accepted() {
        let text = r#"{"id":4711,"visitor":8.0,"agent":null,"topics":null,"turns":[
            {"from":"bot","text":""},{"from":"agent","text":null}]}"#;
        let chat = parse(text).unwrap();
        assert_eq!(
            [&chat.external_ref, &chat.visitor, &chat.agent],
            ["4711", "8", "agent/desk"]
        );
        let messages = chat.into_messages("c", "support");
        assert!(messages[0].author == Some(input::participant(ParticipantKind::Bot, "bot/desk")));
        assert!(messages[0].parts == [input::text("")]);
        assert!(messages[1].parts == [input::text("")]);
    }

    #[test]
    fn a_role_may_have_capitals_and_spaces() {
        let chat = parse(r#"{"id":"t","turns":[{"from":" Agent ","text":"x"}]}"#).unwrap();
        assert!(chat.turns[0].from == ParticipantKind::Agent);
    }

    #[test]
    fn a_number_that_may_have_been_rounded_is_refused() {
        for id in ["1.5", "123456789012345678901234567890"] {
            assert_eq!(refused(&format!(r#"{{"id":{id},"turns":[]}}"#)).0, "id");
        }
    }

    #[test]
    fn other_formats_are_named() {
        for (text, format) in [
            ("id;from;text", "CSV"),
            (r#""id","text""#, "CSV"),
            ("<?xml", "XML"),
        ] {
            let problem = refused(text).1;
            assert!(problem.starts_with(&format!("looks like {format}")), "{problem}");
            assert!(problem.contains("expected JSON Lines"), "{problem}");
        }
    }

    #[test]
    fn private_notes_are_refused() {
        let line = |key: &str| format!(r#"{{"id":"t","turns":[{{"from":"agent","text":"x",{key}}}]}}"#);
        assert_eq!(refused(&line(r#""private":true"#)).0, "turns[0].private");
        for key in [r#""isInternal":1"#, r#""public":false"#, r#""type":"Note""#] {
            assert!(refused(&line(key)).1.contains("private note"), "{key}");
        }
        for key in [
            r#""private":false"#,
            r#""private":null"#,
            r#""public":true"#,
            r#""type":"chat""#,
        ] {
            assert!(parse(&line(key)).is_ok(), "{key}");
        }
        assert_eq!(
            refused(r#"{"id":"t","private_note":"x","turns":[]}"#).0,
            "private_note"
        );
    }

    #[test]
    fn a_misspelt_visitor_is_refused_unless_the_visitor_is_given() {
        for key in ["Visitor", "visitor_id", "visitorId", "vistor", "visitor "] {
            assert_eq!(refused(&format!(r#"{{"id":"t","{key}":"v","turns":[]}}"#)).0, key);
            assert!(parse(&format!(r#"{{"id":"t","visitor":"v","{key}":"v","turns":[]}}"#)).is_ok());
        }
        assert!(parse(r#"{"id":"t","visits":3,"turns":[]}"#).is_ok());
    }

    #[test]
    fn limits_hold_before_anything_is_sent() {
        let long = |field: &str, bytes: usize| {
            format!(r#"{{"id":"t","{field}":"{}","turns":[]}}"#, "x".repeat(bytes))
        };
        assert!(parse(&long("visitor", 128)).is_ok());
        assert_eq!(refused(&long("visitor", 129)).0, "visitor");
        let id = format!(r#"{{"id":"{}","turns":[]}}"#, "x".repeat(125));
        assert_eq!(refused(&id).0, "id");
        let text = format!(
            r#"{{"id":"t","turns":[{{"from":"agent","text":"{}"}}]}}"#,
            "x".repeat(limits::MESSAGE_BYTES_MAX + 1)
        );
        assert_eq!(refused(&text).0, "turns[0].text");
    }

    proptest! {
        #[test]
        fn the_parser_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = parse(&String::from_utf8_lossy(&bytes));
        }

        #[test]
        fn an_error_does_not_quote_the_line(secret in "[a-z]{12}") {
            let text = format!(r#"{{"id":"t","turns":[{{"from":"{secret}","text":"{secret}"}}]}}"#);
            let malformed = parse(&text).err().unwrap();
            let debug_text = format!("{malformed:?}");
            prop_assert!(!debug_text.contains(&secret));
        }
    }
}
