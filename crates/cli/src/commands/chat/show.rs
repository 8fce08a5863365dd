//! Formats conversations and messages as JSON and as text. The JSON is a stable interface: fields may be
//! added, but never changed.

use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Attachment, ContentState, Conversation, ConversationState, Message, Part, Participant, ParticipantKind,
    Profile, Redaction, Timestamp,
};
use serde_json::{Map, Value, json};

use crate::common::encoding::hex;
use crate::common::json::{insert_text, insert_time, short};
use crate::common::output::printable;

/// `OK`, `ERASED`, `PARTLY_ERASED`, `REDACTED` or `WITHHELD`.
pub(super) fn content_state(state: ContentState) -> &'static str {
    short(state.as_str_name(), "CONTENT_STATE_")
}

/// `WITHDRAWN`, `SENSITIVE`, `ABUSE` or `OTHER`.
pub(super) fn redaction_reason(redaction: &Redaction) -> &'static str {
    short(redaction.reason().as_str_name(), "REDACTION_REASON_")
}

fn kind(participant: &Participant) -> String {
    short(participant.kind().as_str_name(), "PARTICIPANT_KIND_").to_lowercase()
}

/// Formats a participant as `{"subject"?,"kind","state"}`. The subject is omitted once it is erased.
pub(super) fn participant_json(participant: &Participant) -> Value {
    let mut object = Map::new();
    insert_text(&mut object, "subject", &participant.subject);
    object.insert("kind".to_owned(), kind(participant).into());
    object.insert("state".to_owned(), content_state(participant.state()).into());
    object.into()
}

/// Formats a conversation as JSON, without its messages.
pub(super) fn conversation_json(conversation: &Conversation) -> Map<String, Value> {
    let participants: Vec<Value> = conversation.participants.iter().map(participant_json).collect();
    let mut object = Map::new();
    object.insert("id".to_owned(), conversation.id.clone().into());
    insert_text(&mut object, "ref", &conversation.external_ref);
    insert_text(&mut object, "title", &conversation.title);
    let profile = Profile::try_from(conversation.profile).unwrap_or_default();
    object.insert(
        "profile".to_owned(),
        short(profile.as_str_name(), "PROFILE_").into(),
    );
    object.insert("state".to_owned(), state_name(conversation).into());
    object.insert("participants".to_owned(), participants.into());
    object.insert("purposes".to_owned(), conversation.purposes.clone().into());
    insert_text(&mut object, "retention_class", &conversation.retention_class);
    object.insert("head_seq".to_owned(), conversation.head_seq.into());
    let content = content_state(conversation.content_state());
    object.insert("content_state".to_owned(), content.into());
    insert_time(&mut object, "create_time_ms", conversation.create_time.as_ref());
    insert_time(&mut object, "close_time_ms", conversation.close_time.as_ref());
    object
}

fn state_name(conversation: &Conversation) -> &'static str {
    let state = ConversationState::try_from(conversation.state).unwrap_or_default();
    short(state.as_str_name(), "CONVERSATION_STATE_")
}

/// Formats a conversation as one line of text.
pub(super) fn conversation_text(conversation: &Conversation) -> String {
    let participants: Vec<String> = conversation
        .participants
        .iter()
        .map(|participant| participant_text(participant, &participant.subject))
        .collect();
    let reference = match conversation.external_ref.as_str() {
        "" => "-".to_owned(),
        reference => printable(reference),
    };
    format!(
        "{}  {reference}  {}  {} messages  {}",
        conversation.id,
        state_name(conversation),
        conversation.head_seq,
        participants.join(", ")
    )
}

fn participant_text(participant: &Participant, subject: &str) -> String {
    match subject {
        "" => kind(participant),
        subject => format!("{} ({})", printable(subject), kind(participant)),
    }
}

/// Formats a message as JSON. `text` is present only if the whole message is readable. `parts` is present if
/// the message is partly erased, or has a data part or a quotation.
pub(super) fn message_json(message: &Message) -> Map<String, Value> {
    let mut object = Map::new();
    object.insert("seq".to_owned(), message.seq.into());
    object.insert("id".to_owned(), message.id.clone().into());
    insert_time(&mut object, "time_ms", message.time.as_ref());
    let author = message.author.clone().unwrap_or_default();
    if author.kind() != ParticipantKind::Unspecified {
        object.insert("from".to_owned(), kind(&author).into());
    }
    insert_text(&mut object, "author", &author.subject);
    object.insert("state".to_owned(), content_state(message.state()).into());
    if message.edits > 0 {
        object.insert("edits".to_owned(), message.edits.into());
        insert_time(&mut object, "edit_time_ms", message.edit_time.as_ref());
    }
    if let Some(redaction) = &message.redaction {
        object.insert("reason".to_owned(), redaction_reason(redaction).into());
        insert_time(&mut object, "redact_time_ms", redaction.time.as_ref());
    }
    if message.state() == ContentState::Ok {
        object.insert("text".to_owned(), text_of(message).into());
        let data: Vec<Value> = message
            .parts
            .iter()
            .filter_map(|part| match &part.content {
                Some(Content::Data(data)) => {
                    Some(json!({"content_type": data.content_type, "bytes": data.value.len()}))
                }
                _ => None,
            })
            .collect();
        if !data.is_empty() {
            object.insert("data".to_owned(), data.into());
        }
        let attachments: Vec<Value> = attachments(message).map(attachment_json).collect();
        if !attachments.is_empty() {
            object.insert("attachments".to_owned(), attachments.into());
        }
    }
    let is_plain = |part: &Part| matches!(part.content, Some(Content::Text(_) | Content::Attachment(_)));
    if !readable_parts(message).iter().all(is_plain) {
        let parts: Vec<Value> = message.parts.iter().map(part_json).collect();
        object.insert("parts".to_owned(), parts.into());
    }
    object
}

/// Returns the parts if at least one of them is readable. An erased part has no content.
fn readable_parts(message: &Message) -> &[Part] {
    match message.state() {
        ContentState::Ok | ContentState::PartlyErased => &message.parts,
        ContentState::Unspecified
        | ContentState::Erased
        | ContentState::Redacted
        | ContentState::Withheld => &[],
    }
}

/// Returns why a part has no content.
fn missing_state(part: &Part) -> &'static str {
    match part.state() == ContentState::Withheld {
        true => "WITHHELD",
        false => "ERASED",
    }
}

fn part_json(part: &Part) -> Value {
    match &part.content {
        None => json!({"state": missing_state(part)}),
        Some(Content::Text(text)) => json!({"state": "OK", "text": text}),
        Some(Content::Data(data)) => {
            let mut fields = json!({"content_type": data.content_type, "bytes": data.value.len()});
            match std::str::from_utf8(&data.value) {
                Ok(text) => fields["text"] = text.into(),
                Err(_) => fields["hex"] = hex(&data.value).into(),
            }
            json!({"state": "OK", "data": fields})
        }
        Some(Content::QuotedMessageId(id)) => json!({"state": "OK", "quoted_message_id": id}),
        Some(Content::Attachment(file)) => json!({"state": "OK", "attachment": attachment_json(file)}),
    }
}

fn part_text(part: &Part) -> String {
    match &part.content {
        None => format!("[{}]", missing_state(part)),
        Some(Content::Text(text)) => text.clone(),
        Some(Content::Data(data)) => {
            let text = std::str::from_utf8(&data.value).ok();
            let text = text.map(|text| format!(": {text}")).unwrap_or_default();
            format!("[{}, {} bytes{text}]", data.content_type, data.value.len())
        }
        Some(Content::QuotedMessageId(id)) => format!("[quotes {id}]"),
        Some(Content::Attachment(file)) => format!("[{}, {} bytes, {}]", file.name, file.size, file.id),
    }
}

fn attachment_json(attachment: &Attachment) -> Value {
    json!({
        "id": attachment.id,
        "name": attachment.name,
        "content_type": attachment.content_type,
        "bytes": attachment.size,
    })
}

fn attachments(message: &Message) -> impl Iterator<Item = &Attachment> {
    message.parts.iter().filter_map(|part| match &part.content {
        Some(Content::Attachment(attachment)) => Some(attachment),
        _ => None,
    })
}

/// Joins the text parts with newlines.
fn text_of(message: &Message) -> String {
    let texts = message.parts.iter().filter_map(|part| match &part.content {
        Some(Content::Text(text)) => Some(text.as_str()),
        _ => None,
    });
    texts.collect::<Vec<_>>().join("\n")
}

/// Formats a message as one line of text.
pub(super) fn message_text(message: &Message) -> String {
    let author = message.author.clone().unwrap_or_default();
    let time = message
        .time
        .as_ref()
        .map(Timestamp::to_string)
        .unwrap_or_default();
    let state =
        (message.state() != ContentState::Ok).then(|| format!("[{}]", content_state(message.state())));
    let parts = readable_parts(message).iter().map(part_text);
    let pieces: Vec<String> = state
        .into_iter()
        .chain(parts)
        .filter(|piece| !piece.is_empty())
        .collect();
    let content = printable(&pieces.join(" "));
    let author = participant_text(&author, &author.subject);
    let edited = if message.edits > 0 { "  (edited)" } else { "" };
    format!("{:>6}  {time}  {author}: {content}{edited}", message.seq)
}

#[cfg(test)]
mod tests {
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
            Content::Data(eunoe_client::types::Data {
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
}
