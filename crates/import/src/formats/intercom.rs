//! Intercom: conversations with their parts, as its API returns them one by one.

use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use eunoe_types::limits;
use serde_json::Value;

use super::texts::{self, Texts};
use super::{fields, html};
use crate::chat::{Chat, Millis, Turn};
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

const CONTACT: &str = "intercom/contact";
/// Without `page`, the API returns only the most recent parts.
const PARTS_MAX: usize = 500;
const PARTS: &str = "conversation_parts";
/// The types of parts whose text the contact sees. A reply also opens, closes or assigns a conversation.
const PUBLIC_TYPES: [&str; 8] = [
    "comment",
    "quick_reply",
    "open",
    "close",
    "assignment",
    "away_mode_assignment",
    "assign_and_reopen",
    "assign_and_unsnooze",
];
const FIRST: &str = "first";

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
        let added = add_part(&record[key], FIRST.to_owned(), created, is_alone, chat);
        added.map_err(|reason| reason.within(key))?;
    }
    let parts = fields::list(list.get(PARTS).unwrap_or(list), PARTS)?;
    if let Some(page) = list["pages"]["page"].as_u64() {
        let with_next = page.saturating_add(u64::from(!list["pages"]["next"].is_null()));
        chat.pages.insert(page);
        chat.pages_total = list["pages"]["total_pages"].as_u64().unwrap_or(with_next);
    } else if parts.len() >= PARTS_MAX || list["total_count"].as_u64() > Some(parts.len() as u64) {
        chat.warn(
            PARTS,
            "may be incomplete, because Intercom returns at most 500 parts unless you ask for its pages",
        );
    }
    for (index, part) in parts.iter().enumerate() {
        let within = |reason: Malformed| reason.within(&format!("{PARTS}[{index}]"));
        let id = fields::required_id(part).map_err(within)?;
        let time = fields::required_time(part, "created_at", chat, settings).map_err(within)?;
        add_part(part, id, time, is_alone, chat).map_err(within)?;
    }
    texts::count_unstored(record, &["custom_attributes"], chat);
    chat.updated_at = fields::time(&record["updated_at"], "updated_at", chat, settings).unwrap_or_default();
    add_rating(&record["conversation_rating"], is_alone, chat, settings)
        .map_err(|reason| reason.within("conversation_rating"))
}

fn add_rating(rating: &Value, is_alone: bool, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    let time = fields::time(&rating["created_at"], "created_at", chat, settings)?;
    let last = chat.turns.last().and_then(|turn| turn.time);
    let mut turn = texts::visitors_turn("rating".to_owned(), time.or(last).or(chat.created_at));
    if !is_alone {
        turn.author.subject = fields::subject(CONTACT, &rating["contact"]["id"], "contact.id")?;
    }
    texts::rating(&rating["rating"], &rating["remark"]).store(turn, chat)
}

/// The API returns HTML unless it is asked for plain text.
fn plain(text: &str) -> String {
    match html::is_markup(text) {
        true => html::to_text(text),
        false => text.trim().to_owned(),
    }
}

/// Returns the title or else the email's subject, cut to the limit.
fn title(title: Option<&str>, subject: Option<&str>) -> String {
    let title = title.filter(|title| !title.is_empty());
    let mut title = title.map_or_else(|| plain(subject.unwrap_or_default()), str::to_owned);
    title.truncate(title.floor_char_boundary(limits::TITLE_BYTES_MAX));
    title
}

/// `is_alone` states that the conversation has one contact.
fn add_part(
    part: &Value,
    key: String,
    time: Millis,
    is_alone: bool,
    chat: &mut Chat,
) -> Result<(), Malformed> {
    if part["redacted"] == true {
        texts::count_deleted(key, chat);
        return Ok(());
    }
    let mut texts = Texts::default();
    let subject = part["subject"]
        .as_str()
        .or(part["email_message_metadata"]["subject"].as_str());
    let subject = plain(subject.unwrap_or_default());
    let body = fields::text(&part["body"], "body")?;
    let files = fields::list(&part["attachments"], "attachments")?;
    // A reply repeats the subject after a prefix such as `Re:`.
    let is_title = !chat.title.is_empty() && subject.ends_with(&chat.title);
    if !is_title || (body.is_empty() && files.is_empty()) {
        texts.add_subject(&subject);
    }
    texts.replace(html::to_text(body), plain(body));
    for file in files {
        let [name, url] = ["name", "url"].map(|key| file[key].as_str().unwrap_or_default());
        texts.push(fields::link(name, url, chat));
    }
    texts::count_unstored(part, &["reply_options"], chat);
    if texts.is_empty() {
        texts::count_event(&part["part_type"], chat);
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
    match fields::text(&part["part_type"], "part_type")? {
        // Besides `note`, there are types such as `note_and_reopen`.
        kind if kind.contains("note") => turn.is_private = true,
        kind if key == FIRST || PUBLIC_TYPES.contains(&kind) => {}
        kind => texts::keep_private(&mut turn, "part_type", kind, chat),
    }
    turn.key = key;
    turn.time = Some(time);
    texts.store(turn, chat)
}
