//! Replies and annotations in the native format.

use eunoe_client::types::Annotation;
use eunoe_types::limits;

use super::fields;
use super::parts::Object;
use crate::chat::{Chat, Turn};
use crate::place::{Malformed, malformed};

/// Reads `parent_turn`, and with it `annotation`. Other files use that key for other things, so alone it stays unknown.
pub(super) fn read(object: &mut Object, turn: &mut Turn, chat: &mut Chat) -> Result<(), Malformed> {
    let index = object.take("parent_turn");
    if index.is_null() {
        return Ok(());
    }
    turn.parent = Some(fields::turn_number(&index, "parent_turn")?);
    let given = object.take("annotation");
    if !given.is_null() {
        let read = Object::of(given).and_then(|mut given| annotation(&mut given, chat));
        turn.annotation = Some(read.map_err(|reason| reason.within("annotation"))?);
    }
    Ok(())
}

fn annotation(given: &mut Object, chat: &mut Chat) -> Result<Annotation, Malformed> {
    // A misspelt key must not take a value back.
    if !given.0.contains_key("value") {
        return Err(fields::missing("value"));
    }
    let name = given.label("name", limits::ANNOTATION_NAME_BYTES_MAX)?;
    let value = match given.0["value"].is_number() {
        true => given.reference("value")?,
        false => given.label("value", limits::ANNOTATION_VALUE_BYTES_MAX)?,
    };
    chat.unknown_keys.count("turns[].annotation.", &given.0);
    Ok(Annotation {
        name: name.ok_or_else(|| fields::missing("name"))?,
        value: value.unwrap_or_default(),
        ..Annotation::default()
    })
}

/// Refuses the parents that the cluster would refuse, and gives each annotation its parent's purpose.
pub(super) fn check(turns: &mut [Turn]) -> Result<(), Malformed> {
    for index in 0..turns.len() {
        let (earlier, later) = turns.split_at_mut(index);
        let turn = &mut later[0];
        let Some(number) = turn.parent else { continue };
        let is_annotation = turn.annotation.is_some();
        let problem = match earlier.get(number - 1) {
            None => "is not the index of an earlier turn",
            Some(parent) if parent.annotation.is_some() => "is an annotation",
            Some(parent) if parent.parent.is_some() && !is_annotation => {
                "is a reply itself, but a thread has one level"
            }
            Some(parent) if parent.is_private && !turn.is_private => {
                "is a private note, but this turn is not private"
            }
            Some(parent) if is_annotation && turn.purpose.is_some() && turn.purpose != parent.purpose => {
                "does not name the annotation's purpose"
            }
            Some(parent) => {
                if is_annotation {
                    turn.purpose.clone_from(&parent.purpose);
                }
                continue;
            }
        };
        return Err(malformed(format!("turns[{index}].parent_turn"), problem));
    }
    Ok(())
}
