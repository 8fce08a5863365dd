//! Handles the keys that the import format does not define. Most are counted. A key is refused if ignoring it
//! would show a private note to the visitor or file a conversation under the wrong person.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::place::{Malformed, malformed};

/// Maximum number of distinct keys that are named.
const NAMES_MAX: usize = 100;
const NAME_BYTES_MAX: usize = 64;
/// Stands for the keys that are not named.
const OTHER: &str = "(other)";
/// Endings with which a key still identifies the visitor, as in `visitor_id`.
const VISITOR_SUFFIXES: [&str; 8] = ["", "id", "uuid", "ref", "reference", "key", "email", "name"];
const PRIVATE_NOTE: &str =
    "marks a private note, which the visitor could read if it were imported: remove the note";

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
fn name(key: &str) -> &str {
    let is_plain = key.starts_with(|c: char| !c.is_numeric())
        && key.chars().all(|c| c.is_alphanumeric() || "_-. $".contains(c));
    if is_plain && key.len() <= NAME_BYTES_MAX {
        key
    } else {
        OTHER
    }
}

/// Lowercases a word and drops its punctuation, so that `is_private` equals `isPrivate`.
fn simplified(word: &str) -> String {
    let letters = word.chars().filter(|c| c.is_alphanumeric()).take(NAME_BYTES_MAX);
    letters.flat_map(char::to_lowercase).collect()
}

/// Refuses a line without `visitor` if another key appears to name the visitor.
pub(super) fn refuse_misspelt_visitor(line: &Map<String, Value>) -> Result<(), Malformed> {
    let problem = "looks like a misspelling of visitor: rename the key, or add visitor";
    refuse(line, "", problem, |key, value| {
        let mut stems = VISITOR_SUFFIXES
            .iter()
            .filter_map(|suffix| key.strip_suffix(*suffix));
        !value.is_null() && stems.any(|stem| strsim::osa_distance(stem, "visitor") <= 1)
    })
}

/// Refuses a line that has a private note in addition to its turns.
pub(super) fn refuse_private_note(line: &Map<String, Value>) -> Result<(), Malformed> {
    let problem = "is a private note, which cannot be imported: remove the note";
    refuse(line, "", problem, |key, value| is_note(key) && is_set(value))
}

/// Refuses a turn that is marked as a private note.
pub(super) fn refuse_private_turn(index: usize, turn: &Map<String, Value>) -> Result<(), Malformed> {
    let is_private =
        |word: &str| is_note(word) || matches!(word, "private" | "internal" | "note" | "whisper");
    refuse(
        turn,
        &format!("turns[{index}]."),
        PRIVATE_NOTE,
        |key, value| match key.strip_prefix("is").unwrap_or(key) {
            "public" => !value.is_null() && !is_set(value),
            "type" | "kind" | "visibility" | "messagetype" | "parttype" => {
                value.as_str().is_some_and(|word| is_private(&simplified(word)))
            }
            key => is_private(key) && is_set(value),
        },
    )
}

/// Refuses the first key for which `is_refused` holds. It receives the simplified key.
fn refuse(
    object: &Map<String, Value>,
    prefix: &str,
    problem: &str,
    is_refused: impl Fn(&str, &Value) -> bool,
) -> Result<(), Malformed> {
    match object
        .iter()
        .find(|(key, value)| is_refused(&simplified(key), value))
    {
        Some((key, _)) => Err(malformed(format!("{prefix}{}", name(key)), problem)),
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
fn is_set(value: &Value) -> bool {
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
}
