//! The content of a Chatwoot message, much of which is outside its `content`.

use serde_json::Value;

use crate::chat::{Chat, Turn};
use crate::formats::texts::{self, Texts, scalar};
use crate::formats::{fields, html};
use crate::keys;
use crate::place::Malformed;

/// Adds a message, and the visitor's answer that Chatwoot stores in it.
pub(super) fn add(message: &Value, mut turn: Turn, chat: &mut Chat) -> Result<(), Malformed> {
    let details = &message["content_attributes"];
    // Some versions return the object as a string.
    let parsed = details.as_str().and_then(|text| fields::parse(text).ok());
    let details = parsed.as_ref().unwrap_or(details);
    if keys::is_set(&details["deleted"]) {
        texts::count_deleted(turn.key, chat);
        return Ok(());
    }
    // An agent has sent it to someone else, and Chatwoot never shows it to the contact.
    if keys::is_set(&details["forwarded_message_id"]) {
        texts::keep_private(&mut turn, "content_attributes", "forwarded_message_id", chat);
    }
    let mut texts = Texts::default();
    let email = &details["email"];
    texts.add_subject(email["subject"].as_str().unwrap_or_default());
    match fields::text(&message["content"], "content")? {
        "" => {
            let [plain, html] = ["text_content", "html_content"].map(|key| scalar(&email[key]["full"]));
            texts.add(
                plain
                    .or(html.map(|html| html::to_text(&html)))
                    .unwrap_or_default(),
            );
        }
        content => texts.push(content.to_owned()),
    }
    for file in fields::list(&message["attachments"], "attachments")? {
        add_attachment(file, &mut texts, chat);
    }
    texts::count_unstored(details, &["items"], chat);
    let answer = answer(message, details);
    if texts.is_empty() && answer.is_empty() {
        texts::count_event(&message["content_type"], chat);
    }
    let answering = texts::visitors_turn(format!("{}-answer", turn.key), turn.time);
    texts.store(turn, chat)?;
    answer.store(answering, chat)
}

fn add_attachment(file: &Value, texts: &mut Texts, chat: &mut Chat) {
    let name = file["fallback_title"].as_str().or(file["file_type"].as_str());
    let name = name.unwrap_or_default();
    texts.push(match file["data_url"].as_str().unwrap_or_default() {
        "" => name.to_owned(),
        url => fields::link(name, url, chat),
    });
    if file["file_type"] == "location"
        && let [Some(north), Some(east)] =
            ["coordinates_lat", "coordinates_long"].map(|key| scalar(&file[key]))
    {
        texts.add(format!("geo:{north},{east}"));
    }
    if file["file_type"] == "contact" {
        texts.add(lines("", &file["meta"]).join("\n"));
    }
    texts.add(scalar(&file["transcribed_text"]).unwrap_or_default());
}

/// Returns what the visitor entered in a form, a list of options or a survey.
fn answer(message: &Value, details: &Value) -> Texts {
    let values = &details["submitted_values"];
    let surveys = [&values["csat_survey_response"], &message["csat_survey_response"]];
    if let Some(survey) = surveys.into_iter().find(|survey| survey.is_object()) {
        return texts::rating(&survey["rating"], &survey["feedback_message"]);
    }
    let mut texts = Texts::default();
    texts.add(scalar(&details["submitted_email"]).unwrap_or_default());
    texts.add(lines("", values).join("\n"));
    texts
}

/// Returns a line for each value. The parser limits the depth.
fn lines(name: &str, value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(|item| lines(name, item)).collect(),
        Value::Object(item) => match (scalar(&value["title"]), value["name"].as_str(), item.get("value")) {
            (Some(title), None, Some(_)) => lines(name, &title.into()),
            (_, Some(name), Some(value)) => lines(name, value),
            _ => item.iter().flat_map(|(name, value)| lines(name, value)).collect(),
        },
        Value::Null | Value::String(_) | Value::Number(_) | Value::Bool(_) => {
            let named = |text| {
                if name.is_empty() {
                    text
                } else {
                    format!("{name}: {text}")
                }
            };
            Vec::from_iter(scalar(value).map(named))
        }
    }
}
