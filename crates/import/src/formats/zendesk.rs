//! Zendesk Chat: chats and offline messages, from its API or its incremental export.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use serde_json::Value;

use super::fields;
use crate::chat::{Chat, Turn};
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

pub(super) fn recognises(record: &Value) -> bool {
    record["visitor"].is_object() && (record["history"].is_array() || record["type"] == "offline_msg")
}

pub(super) fn reference(record: &Value) -> Result<String, Malformed> {
    Ok(format!("zendesk/{}", fields::required_id(record)?))
}

pub(super) fn fill(record: &Value, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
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
    if is_offline {
        let mut turn = Turn::new(ParticipantKind::Visitor, String::new());
        (turn.key, turn.time) = ("offline".to_owned(), chat.created_at);
        let text = fields::text(&record["message"], "message")?;
        return fields::add_turn(chat, turn, vec![text.to_owned()]);
    }
    for (index, entry) in fields::list(&record["history"], "history")?.iter().enumerate() {
        let added = add_entry(record, (index, entry), chat, settings);
        added.map_err(|reason| reason.within(&format!("history[{index}]")))?;
    }
    Ok(())
}

fn add_entry(
    record: &Value,
    (index, entry): (usize, &Value),
    chat: &mut Chat,
    settings: &Settings,
) -> Result<(), Malformed> {
    let key = if entry["type"] == "chat.comment" {
        "new_comment"
    } else {
        "msg"
    };
    let mut texts = vec![fields::text(&entry[key], key)?.to_owned()];
    if entry["attachment"].is_object() {
        let [name, url] = ["name", "url"].map(|key| entry["attachment"][key].as_str().unwrap_or_default());
        texts.push(fields::link(name, url, chat));
    }
    if texts.iter().all(String::is_empty) {
        chat.warn("line", fields::EVENT);
        return Ok(());
    }
    let mut turn = author(record, entry)?;
    // `msg_id` may be null, and a chat that is exported again repeats its history from the start.
    turn.key = index.to_string();
    turn.time = Some(fields::required_time(entry, "timestamp", chat, settings)?);
    fields::add_turn(chat, turn, texts)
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
            None => Err(malformed("nick", "names neither the visitor nor an agent")),
        },
    }
}
