//! Zendesk Chat: chats and offline messages, from its API, its bulk response or its incremental export.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use serde_json::Value;

use super::fields;
use super::texts::{self, Texts, scalar};
use crate::chat::{Chat, Turn};
use crate::keys;
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

/// The types of entries whose text the visitor sees. An entry without a type is a message.
const PUBLIC_TYPES: [&str; 6] = [
    "",
    "chat.msg",
    "chat.file",
    "chat.attachment",
    "chat.comment",
    "chat.rating",
];

pub(super) fn recognises(record: &Value) -> bool {
    let is_typed = record["type"] == "chat" || record["type"] == "offline_msg";
    (record["visitor"].is_object() && (record["history"].is_array() || is_typed))
        || (is_typed && record["deleted"] == true)
}

pub(super) fn reference(record: &Value) -> Result<String, Malformed> {
    Ok(format!("zendesk/{}", fields::required_id(record)?))
}

pub(super) fn fill(record: &Value, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    chat.is_deleted = keys::is_set(&record["deleted"]);
    if chat.is_deleted {
        return Ok(());
    }
    let is_offline = record["type"] == "offline_msg";
    if !is_offline && !record["history"].is_array() {
        return Err(malformed("history", "is missing: export with fields=chats(*)"));
    }
    let visitor = fields::subject("zendesk/visitor", &record["visitor"]["id"], "visitor.id")?;
    if !visitor.is_empty() {
        chat.participants
            .push(input::participant(ParticipantKind::Visitor, visitor));
    }
    chat.created_at = Some(fields::required_time(record, "timestamp", chat, settings)?);
    let end = fields::time(&record["end_timestamp"], "end_timestamp", chat, settings)?;
    let left = fields::time(&record["session"]["end_date"], "session.end_date", chat, settings)?;
    chat.closed_at = end.or(left);
    chat.is_closed = chat.closed_at.is_some();
    chat.updated_at =
        fields::time(&record["update_timestamp"], "update_timestamp", chat, settings).unwrap_or_default();
    texts::count_unstored(&record["visitor"], &["notes"], chat);
    let mut first = Texts::default();
    if is_offline {
        first.push(fields::text(&record["message"], "message")?.to_owned());
        return first.store(texts::visitors_turn("offline".to_owned(), chat.created_at), chat);
    }
    // The chat's own fields mostly repeat entries of its history.
    let history = fields::list(&record["history"], "history")?;
    let unless_in =
        |key: &str, entry_key: &str| match history.iter().any(|entry| entry[entry_key] == record[key]) {
            true => &Value::Null,
            false => &record[key],
        };
    first.add(scalar(unless_in("message", "msg")).unwrap_or_default());
    first.store(texts::visitors_turn("message".to_owned(), chat.created_at), chat)?;
    for (index, entry) in history.iter().enumerate() {
        let added = add_entry(record, index, entry, chat, settings);
        added.map_err(|reason| reason.within(&format!("history[{index}]")))?;
    }
    let last = chat.turns.last().and_then(|turn| turn.time);
    let rating = texts::rating(
        unless_in("rating", "new_rating"),
        unless_in("comment", "new_comment"),
    );
    rating.store(
        texts::visitors_turn("rating".to_owned(), last.max(end).or(chat.created_at)),
        chat,
    )
}

fn add_entry(
    record: &Value,
    index: usize,
    entry: &Value,
    chat: &mut Chat,
    settings: &Settings,
) -> Result<(), Malformed> {
    let kind = entry["type"].as_str().unwrap_or_default();
    let key = if kind == "chat.comment" {
        "new_comment"
    } else {
        "msg"
    };
    let mut texts = texts::rating(&entry["new_rating"], &Value::Null);
    texts.push(fields::text(&entry[key], key)?.to_owned());
    if entry["attachment"].is_object() {
        let [name, url] = ["name", "url"].map(|key| entry["attachment"][key].as_str().unwrap_or_default());
        texts.push(fields::link(name, url, chat));
    }
    let options = entry["options"]
        .as_array()
        .map(|items| Vec::from_iter(items.iter().filter_map(scalar)).join("/"));
    texts.add(options.or(scalar(&entry["options"])).unwrap_or_default());
    texts::count_unstored(entry, &["structured_msg"], chat);
    if texts.is_empty() {
        texts::count_event(&entry["type"], chat);
        return Ok(());
    }
    let mut turn = match kind {
        "chat.rating" => Turn::new(ParticipantKind::Visitor, String::new()),
        _ => author(record, entry)?,
    };
    if !PUBLIC_TYPES.contains(&kind) {
        texts::keep_private(&mut turn, "type", kind, chat);
    }
    // `msg_id` may be null, and a chat that is exported again repeats its history from the start.
    turn.key = index.to_string();
    turn.time = Some(fields::required_time(entry, "timestamp", chat, settings)?);
    texts.store(turn, chat)
}

fn author(record: &Value, entry: &Value) -> Result<Turn, Malformed> {
    let [nick, role] =
        ["nick", "sender_type"].map(|key| entry[key].as_str().unwrap_or_default().to_ascii_lowercase());
    let agent = |id: &Value| {
        let subject = fields::subject("zendesk/agent", id, "nick");
        subject.map(|subject| Turn::new(ParticipantKind::Agent, subject))
    };
    let name = &entry["name"];
    let names = fields::list(&record["agent_names"], "agent_names")?;
    match nick.split_once("agent:") {
        Some((_, "trigger" | "system")) => Ok(Turn::new(ParticipantKind::Bot, String::new())),
        _ if role == "trigger" => Ok(Turn::new(ParticipantKind::Bot, String::new())),
        Some((_, id)) => agent(&Value::from(id)),
        None if role == "agent" => agent(&entry["agent_id"]),
        None if role == "visitor"
            || nick.starts_with("visitor")
            || (name.is_string() && *name == record["visitor"]["name"]) =>
        {
            Ok(Turn::new(ParticipantKind::Visitor, String::new()))
        }
        None => match names.iter().position(|other| other == name) {
            Some(index) => agent(&record["agent_ids"][index]),
            None if first_name(record) == Some(name) => {
                Ok(Turn::new(ParticipantKind::Visitor, String::new()))
            }
            None => Err(malformed(
                if nick.is_empty() { "name" } else { "nick" },
                "names neither the visitor nor an agent",
            )),
        },
    }
}

/// Returns the name under which a visitor started the chat. They may give another one later.
fn first_name(record: &Value) -> Option<&Value> {
    let history = record["history"]
        .as_array()
        .filter(|_| record["started_by"] == "visitor")?;
    history
        .iter()
        .find(|entry| entry["type"] == "chat.memberjoin")?
        .get("name")
}
