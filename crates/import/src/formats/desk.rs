//! The assignee, former participants, labels, custom fields and links in the native format.
//!
//! Files from other systems use the same keys for other structures. A value of another type therefore stays
//! an unknown key.

use eunoe_client::input;
use eunoe_client::types::{Participant, ParticipantKind};
use eunoe_types::limits;
use serde_json::Value;

use super::fields;
use super::parts::Object;
use crate::chat::{Chat, Details};
use crate::keys;
use crate::place::{Malformed, malformed};

/// Maximum number of labels, and of fields.
const ITEMS_MAX: usize = 32;
/// Maximum length of a label or of a field's name.
const NAME_BYTES_MAX: usize = 64;
const VALUE_BYTES_MAX: usize = 1_024;
/// Maximum number of links in a line.
const LINKS_MAX: usize = 10_000;

/// Sets the assignee and the former participants, and adds them to the participants.
pub(super) fn read_people(
    line: &mut Object,
    former: Vec<Participant>,
    chat: &mut Chat,
) -> Result<(), Malformed> {
    for who in former {
        if chat.participants.iter().any(|other| other.subject == who.subject) {
            return Err(malformed(
                "former_participants",
                "has a person who is already listed",
            ));
        }
        chat.desk.former.push(who.subject.clone());
        chat.participants.push(who);
    }
    if chat
        .principal()
        .is_some_and(|who| chat.desk.former.contains(&who.subject))
    {
        return Err(malformed(
            "former_participants",
            "has the person whom the conversation is about",
        ));
    }
    let is_reference = |value: &Value| {
        value.is_null() || value.is_number() || value.as_str().is_some_and(|text| !text.is_empty())
    };
    if !line.0.get("assignee").is_some_and(is_reference) {
        return Ok(());
    }
    let Some(subject) = line.reference("assignee")? else {
        return Ok(());
    };
    let listed = chat.participants.iter().find(|who| who.subject == subject);
    match listed.map(Participant::kind) {
        None => chat
            .participants
            .push(input::participant(ParticipantKind::Agent, &subject)),
        Some(ParticipantKind::Agent) if !chat.desk.former.contains(&subject) => {}
        Some(_) => {
            return Err(malformed(
                "assignee",
                "is a visitor, a bot or a former participant",
            ));
        }
    }
    chat.desk.assignee = Some(subject);
    Ok(())
}

/// Sets the labels and the custom fields.
pub(super) fn read_details(line: &mut Object, chat: &mut Chat) -> Result<(), Malformed> {
    let labels = line.0.get("labels").and_then(Value::as_array);
    if labels.is_some_and(|labels| labels.iter().all(Value::is_string)) {
        chat.desk.labels = line.list("labels", ITEMS_MAX, |label| {
            fields::label(&label, "", NAME_BYTES_MAX)?.ok_or_else(|| malformed("", "is empty"))
        })?;
    }
    let values = line.0.get("fields").and_then(Value::as_object);
    if !values.is_some_and(|values| values.values().all(Value::is_string)) {
        return Ok(());
    }
    let values = Object::of(line.take("fields"))?.0;
    if values.len() > ITEMS_MAX {
        return Err(malformed("fields", format!("has more than {ITEMS_MAX} items")));
    }
    for (name, value) in values {
        if name.is_empty() || name.len() > NAME_BYTES_MAX {
            let problem = format!("has a name that is empty or longer than {NAME_BYTES_MAX} bytes");
            return Err(malformed("fields", problem));
        }
        if let Some(value) = fields::label(&value, "fields", VALUE_BYTES_MAX)? {
            chat.desk.fields.insert(name, value);
        }
    }
    Ok(())
}

/// Moves the labels, fields and title whose purposes the line names to those purposes.
pub(super) fn read_purposes(line: &mut Object, chat: &mut Chat) -> Result<(), Malformed> {
    let all = line.list("detail_purposes", limits::PURPOSES_MAX, |value| {
        let mut object = Object::of(value)?;
        let purpose = object.label("purpose", limits::PURPOSE_BYTES_MAX)?;
        let purpose = purpose.filter(|it| chat.purposes.contains(it));
        let name = |name: Value| Ok(fields::label(&name, "", NAME_BYTES_MAX)?.unwrap_or_default());
        let labels = object.list("labels", ITEMS_MAX, name)?;
        let names = object.list("fields", ITEMS_MAX, name)?;
        let desk = &chat.desk;
        let has_title = keys::is_set(&object.take("title"));
        // What the line does not have was removed from it deliberately.
        let details = Details {
            purpose: purpose
                .ok_or_else(|| malformed("purpose", "is not one of the conversation's purposes"))?,
            labels: labels.into_iter().filter(|it| desk.labels.contains(it)).collect(),
            fields: desk
                .fields
                .clone()
                .into_iter()
                .filter(|(name, _)| names.contains(name))
                .collect(),
            title: Some(chat.title.clone()).filter(|it| has_title && !it.is_empty()),
        };
        chat.unknown_keys.count("detail_purposes[].", &object.0);
        Ok(details)
    })?;
    for (at, details) in all.iter().enumerate() {
        if all[..at].iter().any(|it| it.purpose == details.purpose) {
            return Err(malformed("detail_purposes", "names a purpose twice"));
        }
        chat.desk.labels.retain(|it| !details.labels.contains(it));
        chat.desk
            .fields
            .retain(|name, _| !details.fields.contains_key(name));
        if details.title.is_some() {
            chat.title.clear();
        }
    }
    chat.desk.by_purpose = all;
    Ok(())
}

/// Sets the links of visitors to known people.
pub(super) fn read_links(line: &mut Object, chat: &mut Chat) -> Result<(), Malformed> {
    let links = line.0.get("links").and_then(Value::as_array);
    if links.is_some_and(|links| links.iter().any(|it| it.get("visitor").is_some())) {
        chat.links = line.list("links", LINKS_MAX, |value| {
            let mut object = Object::of(value)?;
            let mut reference = |key| object.reference(key)?.ok_or_else(|| fields::missing(key));
            let link = (reference("visitor")?, reference("person")?);
            chat.unknown_keys.count("links[].", &object.0);
            Ok(link)
        })?;
    }
    Ok(())
}
