//! Chatwoot: conversations, pages of messages and single messages, from its API or its webhooks.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use serde_json::Value;

use super::fields;
use crate::chat::{Chat, Turn};
use crate::keys;
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

const CONTACT: &str = "chatwoot/contact";
const BOT: &str = "chatwoot/bot";
const EXCERPT: &str = "may come from Chatwoot's list of conversations, which has only the last message; the \
                       file must also have the pages of messages";

pub(super) fn recognises(record: &Value) -> bool {
    let is_conversation = record["messages"].is_array() && record.get("inbox_id").is_some();
    let candidates = [record, &record["messages"][0], &record["payload"][0]];
    is_conversation || candidates.into_iter().any(is_message)
}

fn is_message(record: &Value) -> bool {
    record.get("message_type").is_some()
}

/// Each account numbers its conversations from 1. A page of messages may not name its account, and then
/// belongs to `account`, the last one that the file named.
pub(super) fn reference(record: &Value, account: &mut Option<String>) -> Result<String, Malformed> {
    let message = record.pointer("/payload/0").unwrap_or(record);
    let named = [
        &message["account_id"],
        &message["account"]["id"],
        &record["messages"][0]["account_id"],
    ];
    if let Some(named) = named.into_iter().find(|id| !id.is_null()) {
        *account = fields::id(named, "account_id")?;
    }
    let id = if is_message(message) {
        let id = message
            .get("conversation_id")
            .unwrap_or(&message["conversation"]["id"]);
        fields::id(id, "conversation_id")?.ok_or_else(|| fields::missing("conversation_id"))?
    } else if record["payload"].as_array().is_some_and(Vec::is_empty) {
        // Paging ends with an empty page, which is left out as a conversation without messages.
        "empty".to_owned()
    } else {
        fields::required_id(record)?
    };
    Ok(match account {
        Some(account) => format!("chatwoot/{account}/{id}"),
        None => format!("chatwoot/{id}"),
    })
}

pub(super) fn fill(record: &Value, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    let contacts = [
        "/meta/sender/id",
        "/meta/contact/id",
        "/meta/contact/payload/0/id",
        "/conversation/meta/sender/id",
    ];
    if let Some(id) = contacts.into_iter().find_map(|path| record.pointer(path)) {
        let contact = fields::subject(CONTACT, id, "meta")?;
        let contact = (!contact.is_empty()).then(|| input::participant(ParticipantKind::Visitor, contact));
        chat.participants.extend(contact);
    }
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
    let (kind, prefix) = match (message_type.as_u64(), message_type.as_str()) {
        (Some(0), _) | (_, Some("incoming")) => (ParticipantKind::Visitor, CONTACT),
        (Some(1 | 3), _) | (_, Some("outgoing" | "template")) if is_bot => (ParticipantKind::Bot, BOT),
        (Some(3), _) | (_, Some("template")) if sender.is_null() => (ParticipantKind::Bot, BOT),
        (Some(1 | 3), _) | (_, Some("outgoing" | "template")) => (ParticipantKind::Agent, "chatwoot/user"),
        (Some(2), _) | (_, Some("activity")) => {
            chat.warn("line", fields::EVENT);
            return Ok(());
        }
        _ => {
            return Err(malformed(
                "message_type",
                "is not incoming, outgoing, activity or template",
            ));
        }
    };
    let mut turn = Turn::new(kind, fields::subject(prefix, sender, "sender.id")?);
    turn.key = fields::required_id(message)?;
    turn.time = Some(fields::required_time(message, "created_at", chat, settings)?);
    turn.is_private = keys::is_set(&message["private"]);
    let mut texts = vec![fields::text(&message["content"], "content")?.to_owned()];
    for file in fields::list(&message["attachments"], "attachments")? {
        let name = file["fallback_title"].as_str().or(file["file_type"].as_str());
        let url = file["data_url"].as_str().unwrap_or_default();
        texts.push(fields::link(name.unwrap_or_default(), url, chat));
    }
    fields::add_turn(chat, turn, texts)
}
