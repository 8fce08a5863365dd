//! Formats conversations and messages as JSON and as text. The JSON is a stable interface: fields may be
//! added, but never changed.

#[cfg(test)]
mod tests;

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::json::{insert_text, insert_time, short};
use eunoe_cli_common::output::{labelled, printable};
use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Annotation, Attachment, ContentState, Conversation, ConversationState, Data, Message, Part, Participant,
    ParticipantKind, Profile, Redaction, Timestamp,
};
use eunoe_types::content_type::{EVENT, REACTION};
use serde_json::{Map, Value, json};

/// `OK`, `ERASED`, `PARTLY_ERASED`, `REDACTED` or `WITHHELD`.
pub(super) fn content_state(state: ContentState) -> &'static str {
    short(state.as_str_name(), "CONTENT_STATE_")
}

/// `WITHDRAWN`, `SENSITIVE`, `ABUSE` or `OTHER`.
pub(super) fn redaction_reason(redaction: &Redaction) -> &'static str {
    short(redaction.reason().as_str_name(), "REDACTION_REASON_")
}

/// `visitor`, `agent` or `bot`.
pub(super) fn kind(participant: &Participant) -> String {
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
    insert_text(&mut object, "assignee", &assignee(conversation));
    let former = conversation.former_participants.iter().map(participant_json);
    let markers = conversation.read_markers.iter().map(|marker| {
        let mut json = participant_json(&marker.participant.clone().unwrap_or_default());
        json["seq"] = marker.seq.into();
        json
    });
    for (name, value) in [
        ("labels", json!(conversation.labels)),
        ("fields", json!(conversation.fields)),
        ("former_participants", former.collect::<Value>()),
        ("read_markers", markers.collect::<Value>()),
    ] {
        if value != json!([]) && value != json!({}) {
            object.insert(name.to_owned(), value);
        }
    }
    object
}

fn assignee(conversation: &Conversation) -> String {
    conversation.assignee.clone().unwrap_or_default().subject
}

/// Formats what a support desk has set as further columns.
fn desk_text(conversation: &Conversation) -> String {
    let fields = conversation.fields.iter();
    let fields = Vec::from_iter(fields.map(|(name, value)| format!("{name}={value}")));
    let former = conversation.former_participants.iter();
    let former = Vec::from_iter(former.map(|who| participant_text(who, &who.subject)));
    let markers = Vec::from_iter(conversation.read_markers.iter().map(|marker| {
        let who = marker.participant.clone().unwrap_or_default();
        format!("{} up to {}", participant_text(&who, &who.subject), marker.seq)
    }));
    labelled(&[
        ("assignee", &assignee(conversation)),
        ("labels", &conversation.labels.join(", ")),
        ("fields", &fields.join(", ")),
        ("formerly", &former.join(", ")),
        ("read by", &markers.join(", ")),
    ])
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
        "{}  {reference}  {}  {} messages  {}{}",
        conversation.id,
        state_name(conversation),
        conversation.head_seq,
        participants.join(", "),
        desk_text(conversation)
    )
}

/// Formats a participant as a reference and a role.
pub(super) fn participant_text(participant: &Participant, subject: &str) -> String {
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
    insert_meanings(&mut object, message);
    insert_family(&mut object, message);
    let is_plain = |part: &Part| matches!(part.content, Some(Content::Text(_) | Content::Attachment(_)));
    if !readable_parts(message).iter().all(is_plain) {
        let parts: Vec<Value> = message.parts.iter().map(part_json).collect();
        object.insert("parts".to_owned(), parts.into());
    }
    object
}

/// Inserts the message's parent, and what it has under it.
fn insert_family(object: &mut Map<String, Value>, message: &Message) {
    insert_text(object, "parent", &message.parent_message_id);
    let annotation_json = |it: &Annotation| {
        let author = it.author.clone().unwrap_or_default();
        let mut json = json!({"name": it.name, "value": it.value, "from": kind(&author), "seq": it.seq, "private": it.private});
        if !author.subject.is_empty() {
            json["author"] = author.subject.into();
        }
        json
    };
    for (name, value) in [
        ("annotation", message.annotation.as_ref().map(annotation_json)),
        ("replies", (message.replies > 0).then(|| message.replies.into())),
        (
            "annotations",
            (!message.annotations.is_empty())
                .then(|| message.annotations.iter().map(annotation_json).collect()),
        ),
        (
            "more_annotations",
            message.more_annotations.then_some(true.into()),
        ),
    ] {
        object.extend(value.map(|value| (name.to_owned(), value)));
    }
}

/// Inserts `private`, and `reply_to`, `reaction` and `event` from the first part of each kind.
fn insert_meanings(object: &mut Map<String, Value>, message: &Message) {
    if message.private {
        object.insert("private".to_owned(), true.into());
    }
    for part in readable_parts(message) {
        let meaning = match &part.content {
            Some(Content::QuotedMessageId(id)) => Some(("reply_to", id.as_str())),
            Some(Content::Data(data)) => meaning_of(data),
            Some(Content::Text(_) | Content::Attachment(_)) | None => None,
        };
        if let Some((name, value)) = meaning {
            object.entry(name).or_insert_with(|| value.into());
        }
    }
}

/// Returns whether data is a `reaction` or an `event`, with its value.
fn meaning_of(data: &Data) -> Option<(&'static str, &str)> {
    let name = match data.content_type.as_str() {
        REACTION => "reaction",
        EVENT => "event",
        _ => return None,
    };
    Some((name, std::str::from_utf8(&data.value).ok()?))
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
            if let Some((name, value)) = meaning_of(data) {
                return format!("[{name} {value}]");
            }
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

/// Describes the message's parent. For an annotation, that replaces its part.
fn parent_text(message: &Message) -> Option<String> {
    let parent = Some(&message.parent_message_id).filter(|id| !id.is_empty())?;
    Some(match &message.annotation {
        None => format!("[reply to {parent}]"),
        Some(it) if it.name.is_empty() => format!("[annotates {parent}]"),
        Some(it) if it.value.is_empty() => format!("[annotates {parent}: takes back {}]", it.name),
        Some(it) => format!("[annotates {parent}: {}={}]", it.name, it.value),
    })
}

/// Formats what a message has under it as further columns.
fn children_text(message: &Message) -> String {
    let annotations = message.annotations.iter().map(|it| {
        let author = it.author.clone().unwrap_or_default();
        let note = if it.private { " (private)" } else { "" };
        format!(
            "{}={} by {}{note}",
            it.name,
            it.value,
            participant_text(&author, &author.subject)
        )
    });
    let annotations =
        Vec::from_iter(annotations.chain(message.more_annotations.then(|| "and older ones".to_owned())));
    let replies = (message.replies > 0).then(|| format!("{} in --thread {}", message.replies, message.id));
    labelled(&[
        ("replies", &replies.unwrap_or_default()),
        ("annotations", &annotations.join(", ")),
    ])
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
    let parts = readable_parts(message)
        .iter()
        .filter(|_| message.annotation.is_none())
        .map(part_text);
    let note = message.private.then(|| "[private note]".to_owned());
    let pieces: Vec<String> = note
        .into_iter()
        .chain(parent_text(message))
        .chain(state)
        .chain(parts)
        .filter(|piece| !piece.is_empty())
        .collect();
    let content = printable(&pieces.join(" "));
    let author = participant_text(&author, &author.subject);
    let edited = if message.edits > 0 { "  (edited)" } else { "" };
    format!(
        "{:>6}  {time}  {author}: {content}{edited}{}",
        message.seq,
        children_text(message)
    )
}
