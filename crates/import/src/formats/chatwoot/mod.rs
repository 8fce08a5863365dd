//! Chatwoot: conversations, pages of messages and single messages, from its API or its webhooks.

mod accounts;
mod content;

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use serde_json::Value;

use super::{fields, texts};
use crate::chat::{Chat, Turn};
use crate::keys;
use crate::place::{Malformed, malformed};
use crate::settings::Settings;
pub(super) use accounts::Accounts;

const CONTACT: &str = "chatwoot/contact";
const BOT: &str = "chatwoot/bot";
const EXCERPT: &str = "may come from Chatwoot's list of conversations, which has only the last message; the \
                       file must also have the pages of messages";

pub(super) fn recognises(record: &Value) -> bool {
    let is_conversation = record["messages"].is_array() && record.get("inbox_id").is_some();
    let candidates = [record, &record["messages"][0], &record["payload"][0]];
    let is_page = record["payload"].is_array() && record["meta"].get("contact").is_some();
    is_conversation || is_page || candidates.into_iter().any(is_message)
}

fn is_message(record: &Value) -> bool {
    record.get("message_type").is_some()
}

/// Returns the id of the conversation's contact, if the record has it.
fn contact(record: &Value) -> &Value {
    let paths = [
        "/meta/sender/id",
        "/meta/contact/id",
        "/meta/contact/payload/0/id",
        "/conversation/meta/sender/id",
    ];
    let found = paths.into_iter().find_map(|path| record.pointer(path));
    found.unwrap_or(&Value::Null)
}

pub(super) fn fill(record: &Value, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    let contact = fields::subject(CONTACT, contact(record), "meta")?;
    let contact = (!contact.is_empty()).then(|| input::participant(ParticipantKind::Visitor, contact));
    chat.participants.extend(contact);
    if is_message(record) {
        return add_message(record, chat, settings);
    }
    let key = if record.get("payload").is_some() {
        "payload"
    } else {
        "messages"
    };
    let messages = fields::list(record.get(key).ok_or_else(|| fields::missing(key))?, key)?;
    for (index, message) in messages.iter().enumerate() {
        add_message(message, chat, settings).map_err(|reason| reason.within(&format!("{key}[{index}]")))?;
    }
    if key == "payload" {
        return Ok(());
    }
    if messages.len() == 1 && record.get("last_non_activity_message").is_some() {
        chat.warn("messages", EXCERPT);
    }
    let activity = fields::time(&record["timestamp"], "timestamp", chat, settings)?;
    let created = fields::time(&record["created_at"], "created_at", chat, settings)?;
    chat.created_at = created
        .or(chat.turns.iter().filter_map(|turn| turn.time).min())
        .or(activity);
    texts::count_unstored(record, &["custom_attributes"], chat);
    chat.updated_at = activity;
    chat.is_closed = record["status"] == "resolved";
    chat.closed_at = activity.filter(|_| chat.is_closed);
    Ok(())
}

fn add_message(message: &Value, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    let sender_type = message["sender"]["type"]
        .as_str()
        .or(message["sender_type"].as_str());
    let is_bot = sender_type
        .is_some_and(|name| matches!(keys::simplified(name).as_str(), "agentbot" | "captainassistant"));
    let sender = message["sender"].get("id").unwrap_or(&message["sender_id"]);
    let message_type = &message["message_type"];
    let is_staff = is_bot || sender_type.is_some_and(|name| name.eq_ignore_ascii_case("user"));
    let (is_incoming, is_template, is_known) = match (message_type.as_u64(), message_type.as_str()) {
        (Some(0), _) | (_, Some("incoming")) => (true, false, true),
        (Some(1), _) | (_, Some("outgoing")) => (false, false, true),
        (Some(3), _) | (_, Some("template")) => (false, true, true),
        (Some(2), _) | (_, Some("activity")) => {
            texts::count_event(&"activity".into(), chat);
            return Ok(());
        }
        _ if is_staff => (false, false, false),
        _ => {
            return Err(malformed(
                "message_type",
                "is not incoming, outgoing, activity or template",
            ));
        }
    };
    let (kind, prefix) = match is_incoming {
        true => (ParticipantKind::Visitor, CONTACT),
        false if is_bot || (is_template && sender.is_null()) => (ParticipantKind::Bot, BOT),
        false => (ParticipantKind::Agent, "chatwoot/user"),
    };
    let mut turn = Turn::new(kind, fields::subject(prefix, sender, "sender.id")?);
    turn.key = fields::required_id(message)?;
    turn.time = Some(fields::required_time(message, "created_at", chat, settings)?);
    turn.is_private = keys::is_set(&message["private"]);
    if !is_known {
        let name = message_type
            .as_str()
            .map_or_else(|| format!("type {message_type}"), str::to_owned);
        texts::keep_private(&mut turn, "message_type", &name, chat);
    }
    content::add(message, turn, chat)
}
