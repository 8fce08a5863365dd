//! Reads the fields that JSON formats have in common. No error quotes a value.

use eunoe_types::limits;
use serde_json::Value;

use crate::chat::{Chat, Millis, too_long};
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

/// 2^53. From here on, a floating-point number may be the result of rounding another integer.
const EXACT_FLOAT_LIMIT: f64 = 9_007_199_254_740_992.0;
/// Maximum length of another system's id, which leaves space for a prefix in a reference or a request id.
const ID_BYTES_MAX: usize = 48;
/// The warning for a join, an assignment or the like.
pub(super) const EVENT: &str = "has an event that is not a message, which was left out";

/// Parses a record. The parser's own message could quote it.
pub(super) fn parse(text: &str) -> Result<Value, Malformed> {
    serde_json::from_str(text).map_err(|error| {
        let problem = match error.line() {
            0 | 1 => format!("is not JSON (column {})", error.column()),
            line => format!(
                "is not JSON (line {line} of the object, column {})",
                error.column()
            ),
        };
        let hint = "; it is incomplete, or continues in a line that starts with { and is not indented";
        malformed("line", problem + if error.is_eof() { hint } else { "" })
    })
}

/// Reads an optional reference: text of 1 to 128 bytes, or an integer.
pub(super) fn reference(value: &Value, field: &str) -> Result<Option<String>, Malformed> {
    match value {
        Value::String(text) if text.is_empty() => Err(malformed(field, "is empty")),
        Value::Number(number) if !number.is_f64() => Ok(Some(number.to_string())),
        Value::Number(number) => match number.as_f64() {
            // Data frames write the integers of a column with missing values as `7.0`.
            Some(float) if float.fract() == 0.0 && float.abs() < EXACT_FLOAT_LIMIT => {
                Ok(Some(format!("{float:.0}")))
            }
            Some(_) | None => Err(malformed(
                field,
                "is a fraction or too large a number: put it in quotes",
            )),
        },
        Value::Null | Value::String(_) | Value::Bool(_) | Value::Array(_) | Value::Object(_) => {
            label(value, field, limits::REFERENCE_BYTES_MAX)
        }
    }
}

/// Reads the index of a turn, spelt in any way that a reference may be, and returns the turn's number.
pub(super) fn turn_number(value: &Value, field: &str) -> Result<usize, Malformed> {
    let index = reference(value, field).ok().flatten();
    let number = index.and_then(|index| index.parse::<usize>().ok()?.checked_add(1));
    number.ok_or_else(|| malformed(field, "is not the index of a turn"))
}

/// Reads optional text with a limit. Empty text counts as absent.
pub(super) fn label(value: &Value, field: &str, bytes_max: usize) -> Result<Option<String>, Malformed> {
    match text(value, field)? {
        "" => Ok(None),
        text if text.len() > bytes_max => Err(too_long(field, bytes_max)),
        text => Ok(Some(text.to_owned())),
    }
}

/// Reads text. `null` counts as empty.
pub(super) fn text<'a>(value: &'a Value, field: &str) -> Result<&'a str, Malformed> {
    let text = value.as_str().or(value.is_null().then_some(""));
    text.ok_or_else(|| malformed(field, "is not text"))
}

/// Reads a list. `null` counts as empty.
pub(super) fn list<'a>(value: &'a Value, field: &str) -> Result<&'a [Value], Malformed> {
    match value.as_array() {
        Some(items) => Ok(items),
        None if value.is_null() => Ok(&[]),
        None => Err(malformed(field, "is not a list")),
    }
}

/// Reads another system's optional id.
pub(super) fn id(value: &Value, field: &str) -> Result<Option<String>, Malformed> {
    if value.as_str() == Some("") {
        return Ok(None);
    }
    match reference(value, field)? {
        Some(id) if id.len() > ID_BYTES_MAX => Err(too_long(field, ID_BYTES_MAX)),
        id => Ok(id),
    }
}

/// Reads the `id` of an object.
pub(super) fn required_id(object: &Value) -> Result<String, Malformed> {
    id(&object["id"], "id")?.ok_or_else(|| missing("id"))
}

/// Returns the reference of a person in another system, or an empty one if there is no id.
pub(super) fn subject(prefix: &str, value: &Value, field: &str) -> Result<String, Malformed> {
    Ok(id(value, field)?
        .map(|id| format!("{prefix}/{id}"))
        .unwrap_or_default())
}

/// Reads an optional time.
pub(super) fn time(
    value: &Value,
    field: &str,
    chat: &mut Chat,
    settings: &Settings,
) -> Result<Option<Millis>, Malformed> {
    if let Some(number) = value.as_f64() {
        return settings.calendar.read_number(number, field).map(Some);
    }
    match text(value, field)? {
        "" => Ok(None),
        text => settings.calendar.read(text, field, chat).map(Some),
    }
}

/// Reads the time under a key of an object.
pub(super) fn required_time(
    object: &Value,
    key: &str,
    chat: &mut Chat,
    settings: &Settings,
) -> Result<Millis, Malformed> {
    time(&object[key], key, chat, settings)?.ok_or_else(|| missing(key))
}

/// Returns the reason for rejecting a record without a field.
pub(super) fn missing(field: &str) -> Malformed {
    malformed(field, "is missing")
}

/// Returns the text that stands for an attachment whose content is not in the file.
pub(super) fn link(name: &str, url: &str, chat: &mut Chat) -> String {
    chat.warn(
        "attachments",
        "is only a URL, which is not fetched; its name and URL are stored as text",
    );
    match (name, url) {
        ("", only) | (only, "") => only.to_owned(),
        (name, url) => format!("{name} <{url}>"),
    }
}
