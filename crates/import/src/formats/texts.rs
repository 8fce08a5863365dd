//! Turns the texts of a vendor's message into a turn, and counts what is left out.

use eunoe_client::types::ParticipantKind;
use eunoe_types::limits;
use serde_json::Value;

use super::fields::EVENT;
use crate::chat::{Chat, Millis, Problem, Turn, is_visitor};
use crate::keys::has_content;
use crate::place::Malformed;

const UNKNOWN_KIND: &str = "is not known to be public, so the message is stored as a private note";

/// The texts of one message.
#[derive(Default)]
pub(super) struct Texts {
    all: Vec<String>,
    /// Those that earlier releases store. A repeated import must recognise their messages.
    former: Vec<String>,
}

impl Texts {
    /// Adds a text that every release stores.
    pub(super) fn push(&mut self, text: String) {
        self.replace(text.clone(), text);
    }

    /// Adds a text that earlier releases leave out.
    pub(super) fn add(&mut self, text: impl Into<String>) {
        self.replace(String::new(), text.into());
    }

    /// Adds a text that earlier releases store as `former`.
    pub(super) fn replace(&mut self, former: String, text: String) {
        self.former.extend((!former.is_empty()).then_some(former));
        self.all.extend((!text.is_empty()).then_some(text));
    }

    /// Adds the subject of an email.
    pub(super) fn add_subject(&mut self, subject: &str) {
        if !subject.trim().is_empty() {
            self.add(format!("Subject: {subject}"));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Adds the message to its conversation, unless it has no content.
    pub(super) fn store(mut self, mut turn: Turn, chat: &mut Chat) -> Result<(), Malformed> {
        if self.all.len() > limits::PARTS_MAX {
            let rest = self.all.split_off(limits::PARTS_MAX - 1);
            self.all.push(rest.join("\n"));
        }
        turn.former_texts = (self.former != self.all).then_some(self.former);
        self.all.into_iter().for_each(|text| turn.add_text(text));
        if !turn.pieces.is_empty() {
            chat.turns.push(turn.checked()?);
        }
        Ok(())
    }
}

/// Returns a turn of the conversation's visitor.
pub(super) fn visitors_turn(key: String, time: Option<Millis>) -> Turn {
    Turn {
        key,
        time,
        ..Turn::new(ParticipantKind::Visitor, String::new())
    }
}

/// Returns a rating and its comment.
pub(super) fn rating(score: &Value, comment: &Value) -> Texts {
    let mut texts = Texts::default();
    if let Some(score) = scalar(score) {
        texts.add(format!("Rating: {score}"));
    }
    texts.add(scalar(comment).unwrap_or_default());
    texts
}

/// Returns text that is not empty, a number or a boolean as text.
pub(super) fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => (!text.is_empty()).then(|| text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Makes the turn of an agent or a bot private, because the visitor may never have seen a message of its kind.
pub(super) fn keep_private(turn: &mut Turn, field: &'static str, kind: &str, chat: &mut Chat) {
    if !is_visitor(&turn.author) {
        turn.is_private = true;
        chat.warn(field, Problem::of_kind(UNKNOWN_KIND, kind));
    }
}

/// Counts a record without content. `kind` is the vendor's name for it.
pub(super) fn count_event(kind: &Value, chat: &mut Chat) {
    chat.warn("line", Problem::of_kind(EVENT, kind.as_str().unwrap_or_default()));
}

/// Counts a message that was deleted, and keeps other records from adding it.
pub(super) fn count_deleted(key: String, chat: &mut Chat) {
    chat.warn("line", "has a deleted message, which was left out");
    chat.deleted_keys.push(key);
}

/// Counts each of the `keys` under which an object has content.
pub(super) fn count_unstored(object: &Value, keys: &[&'static str], chat: &mut Chat) {
    for key in keys.iter().filter(|key| has_content(&object[**key])) {
        chat.warn(key, "is not stored");
    }
}
