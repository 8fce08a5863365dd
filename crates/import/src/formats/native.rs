//! Eunoe's own format: one JSON object per conversation. The whole object is validated before any of it is
//! sent.

#[cfg(test)]
mod tests;

use eunoe_client::input;
use eunoe_client::types::{Participant, ParticipantKind, Profile};
use eunoe_types::limits;
use serde_json::Value;

use super::parts::{self, Object};
use super::{desk, fields, parents};
use crate::chat::{Chat, DEFAULT_AGENT, DEFAULT_BOT, Piece, Turn, default_visitor, is_visitor};
use crate::keys;
use crate::place::{Malformed, Place, malformed};
use crate::settings::Settings;

const UNNAMED_VISITOR: &str = "is missing although a visitor's turn has an author; erasing that author \
                               leaves the agents' turns";

/// The authors of turns that name none.
struct Defaults {
    visitor: String,
    agent: String,
}

/// Parses a line.
pub(super) fn parse(place: Place, text: &str, settings: &Settings) -> Result<Chat, Malformed> {
    let value = fields::parse(text).map_err(|reason| other_format(text).unwrap_or(reason))?;
    keys::refuse_repeated(text, &value)?;
    let mut line = Object::of(value).map_err(|reason| reason.within("line"))?;
    keys::refuse_wrapper(&line.0)?;
    let external_ref = line.reference("id")?.ok_or_else(|| fields::missing("id"))?;
    let mut chat = Chat::new(place, external_ref);
    // Topics are not stored, but any other value indicates a malformed line.
    line.list("topics", usize::MAX, |topic| {
        topic
            .as_str()
            .map(drop)
            .ok_or_else(|| malformed("", "is not text"))
    })?;
    read_properties(&mut line, &mut chat, settings)?;
    let defaults = read_people(&mut line, &mut chat)?;
    let former = line.list("former_participants", limits::PARTICIPANTS_MAX, |value| {
        participant(value, &mut chat)
    })?;
    desk::read_people(&mut line, former, &mut chat)?;
    desk::read_details(&mut line, &mut chat)?;
    desk::read_purposes(&mut line, &mut chat)?;
    desk::read_links(&mut line, &mut chat)?;
    match line.0.get("turns") {
        Some(Value::Array(_)) => {}
        Some(_) => return Err(malformed("turns", "is not a list")),
        None => return Err(fields::missing("turns")),
    }
    let mut turns = line.list("turns", usize::MAX, |value| {
        turn(value, &defaults, &mut chat, settings)
    })?;
    check_quotes(&turns)?;
    parents::check(&mut turns)?;
    chat.turns = turns;
    chat.unknown_keys.count("", &line.0);
    chat.unknown_keys.refuse(&settings.options.file.ignore)?;
    chat.complete()?;
    Ok(chat)
}

/// A quoted message needs an id, which it gets only when it is stored.
fn check_quotes(turns: &[Turn]) -> Result<(), Malformed> {
    for (index, turn) in turns.iter().enumerate() {
        let is_ahead = |piece: &Piece| matches!(piece, Piece::Quote { number, .. } if *number > index);
        if turn.pieces.iter().any(is_ahead) {
            let field = format!("turns[{index}].parts");
            return Err(malformed(
                field,
                "has a quote that is not the index of an earlier turn",
            ));
        }
    }
    Ok(())
}

fn read_properties(line: &mut Object, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    chat.profile = match word(&line.take("profile")).as_deref() {
        Some("" | "support") => Profile::Support,
        Some("peer") => Profile::Peer,
        Some(_) | None => return Err(malformed("profile", "is not support or peer")),
    };
    chat.title = line.label("title", limits::TITLE_BYTES_MAX)?.unwrap_or_default();
    chat.retention_class = line
        .label("retention_class", limits::RETENTION_CLASS_BYTES_MAX)?
        .unwrap_or_default();
    chat.purposes = line.list("purposes", limits::PURPOSES_MAX, |purpose| {
        fields::label(&purpose, "", limits::PURPOSE_BYTES_MAX)?.ok_or_else(|| malformed("", "is empty"))
    })?;
    chat.created_at = fields::time(&line.take("created_at"), "created_at", chat, settings)?;
    let closed_at = fields::time(&line.take("closed_at"), "closed_at", chat, settings)?;
    chat.is_closed = match word(&line.take("status")).as_deref() {
        Some("") => closed_at.is_some(),
        Some("closed" | "resolved" | "solved") => true,
        Some("open" | "new" | "pending" | "snoozed") => false,
        Some(_) | None => return Err(malformed("status", "is not open or closed")),
    };
    // A conversation that was reopened may still have the time of its last closing.
    chat.closed_at = closed_at.filter(|_| chat.is_closed);
    Ok(())
}

/// Sets the participants from `visitor`, `participants` and `agent`, in that order.
fn read_people(line: &mut Object, chat: &mut Chat) -> Result<Defaults, Malformed> {
    let visitor = line.reference("visitor")?;
    let agent = line.reference("agent")?;
    let listed = line.list("participants", limits::PARTICIPANTS_MAX, |value| {
        participant(value, chat)
    })?;
    let turns = line
        .0
        .get("turns")
        .and_then(Value::as_array)
        .map_or(&[][..], Vec::as_slice);
    let has_author = |role: &str| {
        let mut turns = turns.iter();
        turns.any(|turn| !turn["author"].is_null() && word(&turn["from"]).as_deref() == Some(role))
    };
    let is_implicit = listed.is_empty() && chat.profile == Profile::Support;
    let visitor = match visitor {
        None if is_implicit => {
            if has_author("visitor") {
                chat.warn("visitor", UNNAMED_VISITOR);
            }
            Some(default_visitor(&chat.external_ref)?)
        }
        visitor => visitor,
    };
    let agent = agent.or_else(|| (is_implicit && !has_author("agent")).then(|| DEFAULT_AGENT.to_owned()));
    let first = visitor.map(|subject| input::participant(ParticipantKind::Visitor, subject));
    let last = agent
        .as_deref()
        .map(|subject| input::participant(ParticipantKind::Agent, subject));
    for who in first.into_iter().chain(listed).chain(last) {
        if !chat.participants.contains(&who) {
            chat.participants.push(who);
        }
    }
    let visitor = chat.participants.iter().find(|who| is_visitor(who));
    Ok(Defaults {
        visitor: visitor.map(|who| who.subject.clone()).unwrap_or_default(),
        agent: agent.unwrap_or_else(|| DEFAULT_AGENT.to_owned()),
    })
}

fn participant(value: Value, chat: &mut Chat) -> Result<Participant, Malformed> {
    let mut object = Object::of(value)?;
    let subject = object
        .reference("subject")?
        .ok_or_else(|| fields::missing("subject"))?;
    let kind = role(&mut object, "kind")?;
    chat.unknown_keys.count("participants[].", &object.0);
    Ok(input::participant(kind, subject))
}

fn turn(value: Value, defaults: &Defaults, chat: &mut Chat, settings: &Settings) -> Result<Turn, Malformed> {
    let mut object = Object::of(value)?;
    let kind = role(&mut object, "from")?;
    let default_author = match kind {
        ParticipantKind::Visitor => defaults.visitor.as_str(),
        ParticipantKind::Agent | ParticipantKind::Unspecified => defaults.agent.as_str(),
        ParticipantKind::Bot => DEFAULT_BOT,
    };
    let author = object.reference("author")?;
    let mut turn = Turn::new(kind, author.unwrap_or_else(|| default_author.to_owned()));
    turn.time = fields::time(&object.take("time"), "time", chat, settings)?;
    turn.is_private = keys::is_set(&object.take("private"));

    turn.purpose = object.label("purpose", limits::PURPOSE_BYTES_MAX)?;
    if turn
        .purpose
        .as_ref()
        .is_some_and(|purpose| !chat.purposes.is_empty() && !chat.purposes.contains(purpose))
    {
        return Err(malformed("purpose", "is not one of the conversation's purposes"));
    }
    let text = object.0.remove("text");
    let text = text.as_ref().map(|text| fields::text(text, "text")).transpose()?;
    let mut pieces = object.list("parts", limits::PARTS_MAX, |value| {
        parts::part(value, chat, settings)
    })?;
    pieces.extend(object.list("attachments", limits::PARTS_MAX, |value| {
        parts::attachment(value, Vec::new(), chat, settings)
    })?);
    parents::read(&mut object, &mut turn, chat)?;
    match text {
        None if pieces.is_empty() && turn.annotation.is_some() => {}
        Some(_) | None if turn.annotation.is_some() => {
            return Err(malformed(
                "annotation",
                "is set together with text, parts or attachments",
            ));
        }
        None if pieces.is_empty() => return Err(fields::missing("text")),
        Some(text) if !text.is_empty() || pieces.is_empty() => turn.add_text(text),
        Some(_) | None => {}
    }
    turn.pieces.extend(pieces);
    if !turn.is_private {
        let text = text.filter(|_| !default_author.is_empty());
        turn.plain = text.map(|text| (input::participant(kind, default_author), text.to_owned()));
    }
    chat.unknown_keys.count("turns[].", &object.0);
    turn.checked()
}

fn role(object: &mut Object, key: &str) -> Result<ParticipantKind, Malformed> {
    let value = object.0.remove(key).ok_or_else(|| fields::missing(key))?;
    match word(&value).as_deref() {
        Some("visitor") => Ok(ParticipantKind::Visitor),
        Some("agent") => Ok(ParticipantKind::Agent),
        Some("bot") => Ok(ParticipantKind::Bot),
        Some(_) | None => Err(malformed(key, "is not visitor, agent or bot")),
    }
}

/// Returns text in lower case and without surrounding space. `null` counts as empty.
fn word(value: &Value) -> Option<String> {
    fields::text(value, "")
        .ok()
        .map(|text| text.trim().to_ascii_lowercase())
}

/// Describes text that is in no format that was recognised.
fn other_format(text: &str) -> Option<Malformed> {
    let format = if text.starts_with(['{', '[']) {
        None
    } else if text.starts_with('<') {
        Some("XML or HTML")
    } else {
        text.contains([',', ';', '\t'])
            .then_some("CSV with unknown columns (see --columns)")
    };
    let problem = format!(
        "looks like {}; expected JSON Lines or a JSON array, with one object per conversation that has the \
         keys id and turns, or another format that --format lists",
        format?
    );
    Some(malformed("line", problem))
}
