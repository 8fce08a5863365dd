//! Handles the keys that the import format does not define. Most are counted. A key is refused if ignoring it
//! would show a private note to the visitor or file a conversation under the wrong person.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::place::{Malformed, malformed};

/// Maximum number of distinct keys that are named.
const NAMES_MAX: usize = 100;
const NAME_BYTES_MAX: usize = 64;
/// Stands for the keys that are not named.
const OTHER: &str = "(other)";
/// Endings with which a key still identifies the visitor, as in `visitor_id`.
const VISITOR_SUFFIXES: [&str; 8] = ["", "id", "uuid", "ref", "reference", "key", "email", "name"];
/// Keys under which exports group the properties of a turn.
const TURN_DETAILS: [&str; 6] = ["meta", "metadata", "attributes", "properties", "flags", "extra"];
const PRIVATE_NOTE: &str =
    "marks a private note, which the visitor could read if it were imported: use private instead";
const PRIVATE_CONTENT: &str =
    "marks content as private, which only a whole turn can be: set private on the turn";

/// How often each unknown key occurs.
#[derive(Default)]
pub(super) struct Unknown(BTreeMap<String, u64>);

impl Unknown {
    /// Counts the keys that remain in `object` after the known ones were removed.
    pub(super) fn count(&mut self, prefix: &str, object: &Map<String, Value>) {
        for key in object.keys() {
            self.add(&format!("{prefix}{}", name(key)), 1);
        }
    }

    /// Adds the counts of `other`.
    pub(super) fn merge(&mut self, other: &Self) {
        for (name, count) in &other.0 {
            self.add(name, *count);
        }
    }

    /// Returns the counts by name.
    pub(super) fn counts(&self) -> &BTreeMap<String, u64> {
        &self.0
    }

    fn add(&mut self, name: &str, count: u64) {
        let fits = self.0.len() < NAMES_MAX || self.0.contains_key(name);
        let name = if fits { name } else { OTHER };
        *self.0.entry(name.to_owned()).or_default() += count;
    }
}

/// Returns the key if it looks like a field name. Any other key could be data, such as an email address.
pub(super) fn name(key: &str) -> &str {
    let is_plain = key.starts_with(|c: char| !c.is_numeric())
        && key.chars().all(|c| c.is_alphanumeric() || "_-. $".contains(c));
    if is_plain && key.len() <= NAME_BYTES_MAX {
        key
    } else {
        OTHER
    }
}

/// Lowercases a word and drops its punctuation, so that `is_private` equals `isPrivate`.
pub(super) fn simplified(word: &str) -> String {
    let letters = word.chars().filter(|c| c.is_alphanumeric()).take(NAME_BYTES_MAX);
    letters.flat_map(char::to_lowercase).collect()
}

/// Refuses a line without `visitor` if another key appears to name the visitor.
pub(super) fn refuse_misspelt_visitor(line: &Map<String, Value>) -> Result<(), Malformed> {
    let problem = "looks like a misspelling of visitor: rename the key, or add visitor";
    refuse(line, problem, |key, value| {
        let mut stems = VISITOR_SUFFIXES
            .iter()
            .filter_map(|suffix| key.strip_suffix(*suffix));
        !value.is_null() && stems.any(|stem| strsim::osa_distance(stem, "visitor") <= 1)
    })
}

/// Refuses a line that has a private note in addition to its turns.
pub(super) fn refuse_private_note(line: &Map<String, Value>) -> Result<(), Malformed> {
    let problem = "is a private note outside the turns: make it a turn with private";
    refuse(line, problem, |key, value| is_note(key) && is_set(value))
}

/// Refuses a turn that a key other than `private` marks as a private note.
pub(super) fn refuse_private_turn(turn: &Map<String, Value>) -> Result<(), Malformed> {
    refuse(turn, PRIVATE_NOTE, |key, value| {
        // Other nested objects, such as an author or an attachment, do not describe the turn.
        let nested = value.as_object().filter(|_| TURN_DETAILS.contains(&key));
        let mut nested = nested.into_iter().flatten();
        marks_private(key, value) || nested.any(|(key, value)| marks_private(&simplified(key), value))
    })
}

/// Refuses a turn that is not private, if its annotation, a part or an attachment is marked as private.
pub(super) fn refuse_private_content(turn: &Map<String, Value>) -> Result<(), Malformed> {
    for key in ["annotation", "parts", "attachments", "attachment"] {
        let items = match turn.get(key) {
            Some(Value::Array(items)) => &items[..],
            Some(item) => std::slice::from_ref(item),
            None => &[],
        };
        for item in items.iter().filter_map(Value::as_object) {
            let refused = refuse_private_turn(item).and_then(|()| refuse_private_content(item));
            refused.map_err(|reason| malformed(format!("{key}.{}", reason.field), PRIVATE_CONTENT))?;
        }
    }
    Ok(())
}

/// Refuses a line that is marked as being for staff only. Other marks, such as `"public": false`, are true of every chat.
pub(super) fn refuse_private_conversation(line: &Map<String, Value>) -> Result<(), Malformed> {
    let problem = "marks the conversation as private, but its visitor could read it: mark its turns with private, \
                   or remove the key";
    refuse(line, problem, |key, value| {
        matches!(key.trim_prefix("is"), "private" | "internal") && is_set(value)
    })
}

/// Returns whether a simplified key and its value mark a turn as private.
fn marks_private(key: &str, value: &Value) -> bool {
    let is_private =
        |word: &str| is_note(word) || matches!(word, "private" | "internal" | "note" | "whisper");
    match key.trim_prefix("is") {
        "public" => !value.is_null() && !is_set(value),
        "type" | "kind" | "visibility" | "messagetype" | "parttype" => {
            value.as_str().is_some_and(|word| is_private(&simplified(word)))
        }
        key => is_private(key) && is_set(value),
    }
}

/// Refuses a line in which an object has a key twice, because the parser keeps only the last value. `value`
/// is the parsed `text`.
pub(super) fn refuse_repeated(text: &str, value: &Value) -> Result<(), Malformed> {
    // Outside strings, JSON has one colon per key.
    let mut colons = 0;
    let mut in_string = false;
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => in_string = !in_string,
            b':' if !in_string => colons += 1,
            _ => {}
        }
    }
    if key_count(value) < colons {
        return Err(malformed(
            "line",
            "has the same key twice in one object: remove one",
        ));
    }
    Ok(())
}

/// Counts the keys at every depth. The parser limits the depth.
fn key_count(value: &Value) -> usize {
    match value {
        Value::Object(fields) => fields.len() + fields.values().map(key_count).sum::<usize>(),
        Value::Array(items) => items.iter().map(key_count).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
    }
}

/// Refuses an object that is no conversation but has a list of them, as in `{"chats": […]}`.
pub(super) fn refuse_wrapper(line: &Map<String, Value>) -> Result<(), Malformed> {
    let problem = "is a list of conversations inside an object: import only the list, for example with jq";
    refuse(line, problem, |_, value| {
        !line.contains_key("turns") && value.pointer("/0/turns").is_some()
    })
}

/// Refuses the first key for which `is_refused` holds. It receives the simplified key.
fn refuse(
    object: &Map<String, Value>,
    problem: &str,
    is_refused: impl Fn(&str, &Value) -> bool,
) -> Result<(), Malformed> {
    match object
        .iter()
        .find(|(key, value)| is_refused(&simplified(key), value))
    {
        Some((key, _)) => Err(malformed(name(key), problem)),
        None => Ok(()),
    }
}

fn is_note(word: &str) -> bool {
    matches!(
        word,
        "privatenote" | "privatenotes" | "internalnote" | "internalnotes"
    )
}

/// Returns whether a value is neither empty nor a spelling of false.
pub(super) fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(set) => *set,
        Value::Number(number) => number.as_f64() != Some(0.0),
        Value::String(text) => !matches!(simplified(text).as_str(), "" | "false" | "no" | "0"),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_limited_and_data_is_not_named() {
        let mut unknown = Unknown::default();
        unknown.count("", &Map::from_iter([("ada@example.org".to_owned(), Value::Null)]));
        assert_eq!(unknown.counts().keys().collect::<Vec<_>>(), [OTHER]);
        unknown.count("", &(0..300).map(|n| (format!("k{n}"), Value::Null)).collect());
        assert_eq!(unknown.counts().len(), NAMES_MAX);
        assert_eq!(unknown.counts().values().sum::<u64>(), 301);
    }

    #[test]
    fn a_private_mark_is_found_in_the_details_of_a_turn() {
        let field = |text: &str| {
            let turn: Map<String, Value> = serde_json::from_str(text).unwrap();
            refuse_private_turn(&turn).err().map(|malformed| malformed.field)
        };
        assert_eq!(field(r#"{"metadata":{"isPrivate":true}}"#).unwrap(), "metadata");
        assert_eq!(field(r#"{"metadata":{"private":false}}"#), None);
        assert_eq!(field(r#"{"author":{"type":"internal"}}"#), None);
    }

    #[test]
    fn only_a_key_that_one_object_has_twice_is_refused() {
        for (text, is_refused) in [
            (r#"{"visitor":"a","visitor":"b"}"#, true),
            (r#"{"turns":[{"text":"a","text":"b"}]}"#, true),
            (r#"{"a:":"\":\\","turns":[{"text":":"},{"text":":"}]}"#, false),
        ] {
            let value: Value = serde_json::from_str(text).unwrap();
            assert_eq!(refuse_repeated(text, &value).is_err(), is_refused, "{text}");
        }
    }

    #[test]
    fn a_list_of_conversations_inside_an_object_is_named() {
        let line: Map<String, Value> = serde_json::from_str(r#"{"chats":[{"id":1,"turns":[]}]}"#).unwrap();
        assert_eq!(refuse_wrapper(&line).unwrap_err().field, "chats");
    }
}
