//! Intercom: conversations with their parts, as its API returns them one by one.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use eunoe_types::limits;
use serde_json::Value;

use super::{fields, html};
use crate::chat::{Chat, Millis, Turn};
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

const CONTACT: &str = "intercom/contact";
/// The API returns only the most recent parts.
const PARTS_MAX: usize = 500;
const PARTS: &str = "conversation_parts";

pub(super) fn recognises(record: &Value) -> bool {
    record.get(PARTS).is_some() || (record["type"] == "conversation" && record[first_key(record)].is_object())
}

/// Returns the key of the first message, which is not among the parts.
fn first_key(record: &Value) -> &'static str {
    if record["conversation_message"].is_object() {
        "conversation_message"
    } else {
        "source"
    }
}

pub(super) fn reference(record: &Value) -> Result<String, Malformed> {
    Ok(format!("intercom/{}", fields::required_id(record)?))
}

pub(super) fn fill(record: &Value, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    let Some(list) = record.get(PARTS) else {
        let problem = "is missing, as in Intercom's list of conversations: retrieve each conversation";
        return Err(malformed(PARTS, problem));
    };
    let contacts = record["contacts"]["contacts"]
        .as_array()
        .or(record["customers"].as_array());
    let contact = contacts
        .and_then(|contacts| contacts.first())
        .unwrap_or(&record["user"]);
    let contact = fields::subject(CONTACT, &contact["id"], "contacts")?;
    let is_alone = !contact.is_empty() && contacts.is_none_or(|contacts| contacts.len() <= 1);
    if !contact.is_empty() {
        chat.participants
            .push(input::participant(ParticipantKind::Visitor, contact));
    }
    let created = fields::required_time(record, "created_at", chat, settings)?;
    chat.created_at = Some(created);
    chat.is_closed = record["state"] == "closed" || record["open"] == false;
    if chat.is_closed {
        chat.closed_at = fields::time(
            &record["statistics"]["last_close_at"],
            "statistics.last_close_at",
            chat,
            settings,
        )?;
    }
    let key = first_key(record);
    chat.title = title(record["title"].as_str(), record[key]["subject"].as_str());
    if record[key].is_object() {
        let added = add_part(&record[key], ("first".to_owned(), created), is_alone, chat);
        added.map_err(|reason| reason.within(key))?;
    }
    let parts = fields::list(list.get(PARTS).unwrap_or(list), PARTS)?;
    if parts.len() >= PARTS_MAX || list["total_count"].as_u64() > Some(parts.len() as u64) {
        chat.warn(
            PARTS,
            "may be incomplete, because Intercom returns at most 500 parts",
        );
    }
    for (index, part) in parts.iter().enumerate() {
        let within = |reason: Malformed| reason.within(&format!("{PARTS}[{index}]"));
        let id = fields::required_id(part).map_err(within)?;
        let time = fields::required_time(part, "created_at", chat, settings).map_err(within)?;
        add_part(part, (id, time), is_alone, chat).map_err(within)?;
    }
    Ok(())
}

/// Returns the title or else the email's subject, cut to the limit.
fn title(title: Option<&str>, subject: Option<&str>) -> String {
    let title = title.filter(|title| !title.is_empty());
    let mut title = title.map_or_else(|| html::to_text(subject.unwrap_or_default()), str::to_owned);
    while title.len() > limits::TITLE_BYTES_MAX {
        title.pop();
    }
    title
}

/// `is_alone` states that the conversation has one contact.
fn add_part(
    part: &Value,
    (key, time): (String, Millis),
    is_alone: bool,
    chat: &mut Chat,
) -> Result<(), Malformed> {
    let mut texts = vec![html::to_text(fields::text(&part["body"], "body")?)];
    for file in fields::list(&part["attachments"], "attachments")? {
        let [name, url] = ["name", "url"].map(|key| file[key].as_str().unwrap_or_default());
        texts.push(fields::link(name, url, chat));
    }
    if texts.iter().all(String::is_empty) {
        chat.warn("line", fields::EVENT);
        return Ok(());
    }
    let subject = |prefix: &str| fields::subject(prefix, &part["author"]["id"], "author.id");
    let mut turn = match part["author"]["type"].as_str() {
        // A lead who signs up gets another id, but is the same person.
        Some("lead") if is_alone => Turn::new(ParticipantKind::Visitor, String::new()),
        Some("user" | "lead" | "contact") => Turn::new(ParticipantKind::Visitor, subject(CONTACT)?),
        Some("admin" | "team") => Turn::new(ParticipantKind::Agent, subject("intercom/admin")?),
        Some("bot") => Turn::new(ParticipantKind::Bot, subject("intercom/bot")?),
        Some(_) | None => {
            return Err(malformed(
                "author.type",
                "is not user, lead, contact, admin, team or bot",
            ));
        }
    };
    (turn.key, turn.time) = (key, Some(time));
    // Besides `note`, there are types such as `note_and_reopen`.
    turn.is_private = fields::text(&part["part_type"], "part_type")?.contains("note");
    fields::add_turn(chat, turn, texts)
}
