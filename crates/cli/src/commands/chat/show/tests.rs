//! Tests of the JSON and the text of conversations and messages.

use eunoe_client::input;

use super::*;

fn message() -> Message {
    let mut author = input::participant(ParticipantKind::Visitor, "visitor/7");
    author.set_state(ContentState::Ok);
    let mut message = Message {
        id: "0a".repeat(16),
        seq: 3,
        time: Some(Timestamp {
            seconds: 1_700_000_000,
            nanos: 250_000_000,
        }),
        author: Some(author),
        parts: vec![input::text("Where is my parcel?")],
        ..Default::default()
    };
    message.set_state(ContentState::Ok);
    message
}

fn line(message: &Message) -> String {
    Value::from(message_json(message)).to_string()
}

#[test]
fn a_message_is_one_object() {
    assert_eq!(
        line(&message()),
        r#"{"author":"visitor/7","from":"visitor","id":"0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a","seq":3,"state":"OK","text":"Where is my parcel?","time_ms":1700000000250}"#
    );
    assert_eq!(
        message_text(&message()),
        "     3  2023-11-14T22:13:20.250Z  visitor/7 (visitor): Where is my parcel?"
    );
}

#[test]
fn an_erased_message_keeps_its_position_and_has_no_text() {
    let mut message = message();
    message.set_state(ContentState::Erased);
    message.author = Some(input::participant(ParticipantKind::Visitor, ""));
    message.parts.clear();
    assert_eq!(
        line(&message),
        r#"{"from":"visitor","id":"0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a0a","seq":3,"state":"ERASED","time_ms":1700000000250}"#
    );
    assert_eq!(
        message_text(&message),
        "     3  2023-11-14T22:13:20.250Z  visitor: [ERASED]"
    );
}

#[test]
fn edits_are_marked_and_redactions_show_their_reason() {
    let time = Timestamp { seconds: 2, nanos: 0 };
    let edited = Message {
        edits: 2,
        edit_time: Some(time),
        ..message()
    };
    assert!(line(&edited).contains(r#""edit_time_ms":2000,"edits":2"#));
    assert!(message_text(&edited).ends_with("Where is my parcel?  (edited)"));
    let mut redaction = Redaction {
        time: Some(time),
        ..Default::default()
    };
    redaction.set_reason(eunoe_client::types::RedactionReason::Sensitive);
    let mut redacted = Message {
        parts: Vec::new(),
        redaction: Some(redaction),
        ..message()
    };
    redacted.set_state(ContentState::Redacted);
    let json = line(&redacted);
    assert!(json.contains(r#""reason":"SENSITIVE","redact_time_ms":2000"#) && !json.contains("text"));
    assert!(message_text(&redacted).ends_with("visitor/7 (visitor): [REDACTED]"));
}

#[test]
fn a_partly_erased_message_shows_its_readable_parts() {
    let mut message = message();
    message.parts.push(Part::default());
    message.set_state(ContentState::PartlyErased);
    let json = message_json(&message);
    assert_eq!(json["state"], "PARTLY_ERASED");
    assert!(!json.contains_key("text"));
    assert_eq!(
        json["parts"],
        json!([{"state": "OK", "text": "Where is my parcel?"}, {"state": "ERASED"}])
    );
    assert!(message_text(&message).ends_with(": [PARTLY_ERASED] Where is my parcel? [ERASED]"));
}

#[test]
fn withheld_content_has_no_text_and_is_not_shown_as_erased() {
    let mut message = message();
    message.parts.push(Part {
        state: ContentState::Withheld.into(),
        ..Default::default()
    });
    message.set_state(ContentState::PartlyErased);
    assert_eq!(message_json(&message)["parts"][1], json!({"state": "WITHHELD"}));
    message.set_state(ContentState::Withheld);
    let json = message_json(&message);
    assert_eq!(json["state"], "WITHHELD");
    assert!(!json.contains_key("text") && !json.contains_key("parts"));
    assert!(message_text(&message).ends_with("(visitor): [WITHHELD]"));
}

#[test]
fn data_parts_and_quotations_are_shown() {
    let data = |content_type: &str, value: &'static [u8]| {
        Content::Data(Data {
            content_type: content_type.to_owned(),
            value: value.into(),
        })
    };
    let contents = [
        Content::QuotedMessageId("0c".to_owned()),
        data("text/csv", b"a\nb"),
        data("image/png", b"\x89P"),
    ];
    let parts = contents.map(|content| Part {
        content: Some(content),
        ..Default::default()
    });
    let message = Message {
        parts: parts.to_vec(),
        ..message()
    };
    assert_eq!(
        message_json(&message)["parts"],
        json!([
            {"state": "OK", "quoted_message_id": "0c"},
            {"state": "OK", "data": {"content_type": "text/csv", "bytes": 3, "text": "a\nb"}},
            {"state": "OK", "data": {"content_type": "image/png", "bytes": 2, "hex": "8950"}},
        ])
    );
    let expected = r": [quotes 0c] [text/csv, 3 bytes: a\nb] [image/png, 2 bytes]";
    assert!(message_text(&message).ends_with(expected));
}

#[test]
fn a_conversation_is_one_object() {
    let mut visitor = input::participant(ParticipantKind::Visitor, "visitor/7");
    visitor.set_state(ContentState::Ok);
    let conversation = Conversation {
        id: "0b".repeat(16),
        profile: Profile::Support.into(),
        external_ref: "t-7".to_owned(),
        participants: vec![visitor],
        state: ConversationState::Open.into(),
        purposes: vec!["support".to_owned()],
        head_seq: 2,
        content_state: ContentState::Ok.into(),
        ..Default::default()
    };
    assert_eq!(
        Value::from(conversation_json(&conversation)).to_string(),
        r#"{"content_state":"OK","head_seq":2,"id":"0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b","participants":[{"kind":"visitor","state":"OK","subject":"visitor/7"}],"profile":"SUPPORT","purposes":["support"],"ref":"t-7","state":"OPEN"}"#
    );
    assert_eq!(
        conversation_text(&conversation),
        "0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b0b  t-7  OPEN  2 messages  visitor/7 (visitor)"
    );
}

#[test]
fn notes_reactions_and_events_are_marked() {
    let author = Participant::default;
    let reaction = Message {
        parts: input::reaction("c", author(), "p", "0c", "+1").parts,
        private: true,
        ..message()
    };
    let json = Value::from(message_json(&reaction));
    assert_eq!(
        json!([json["private"], json["reaction"], json["reply_to"]]),
        json!([true, "+1", "0c"])
    );
    assert!(message_text(&reaction).ends_with(": [private note] [quotes 0c] [reaction +1]"));
    let event = Message {
        parts: input::event("c", author(), "p", "transfer", Some("To billing".to_owned())).parts,
        ..message()
    };
    assert_eq!(message_json(&event)["event"], "transfer");
    assert!(message_text(&event).ends_with(": [event transfer] To billing"));
}
