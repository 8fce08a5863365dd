//! Handles the keys and columns that a format does not define. Any of them could mark a private note or a withdrawal,
//! so one with a value is refused unless `--ignore` names it.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::place::{Malformed, malformed};

/// Maximum number of keys that an error names.
const NAMES_MAX: usize = 100;
const NAME_BYTES_MAX: usize = 64;
/// Stands for the keys that are not named.
const OTHER: &str = "(other)";

/// How often each unknown key has a value, by the path to its object and its name.
#[derive(Default)]
pub(super) struct Unknown(BTreeMap<(&'static str, String), u64>);

impl Unknown {
    /// Counts the keys that remain in `object` after the known ones were removed.
    pub(super) fn count(&mut self, prefix: &'static str, object: &Map<String, Value>) {
        for (key, value) in object {
            self.add(prefix, key, has_content(value));
        }
    }

    pub(super) fn add(&mut self, prefix: &'static str, key: &str, has_value: bool) {
        *self.0.entry((prefix, key.to_owned())).or_default() += u64::from(has_value);
    }

    /// Adds the counts of `other`.
    pub(super) fn merge(&mut self, other: &Self) {
        for (key, count) in other.0.iter().filter(|(_, count)| **count > 0) {
            *self.0.entry(key.clone()).or_default() += count;
        }
    }

    /// Returns the counts by name.
    pub(super) fn counts(&self) -> BTreeMap<String, u64> {
        let mut counts = BTreeMap::new();
        for ((prefix, key), count) in &self.0 {
            *counts.entry(format!("{prefix}{}", name(key))).or_default() += count;
        }
        counts
    }

    /// Refuses the first key that has a value and is not ignored, and lists all that `--ignore` lacks.
    pub(super) fn refuse(&self, ignored: &[String]) -> Result<(), Malformed> {
        let is_ignored = |key: &str| ignored.iter().any(|it| simplified(it) == simplified(key));
        let unknown = self.0.iter().filter(|((_, key), _)| !is_ignored(key));
        let Some(((prefix, first), _)) = unknown.clone().find(|(_, count)| **count > 0) else {
            return Ok(());
        };
        let names = Vec::from_iter(unknown.map(|((_, key), _)| name(key)).take(NAMES_MAX)).join(",");
        let problem = format!(
            "is unknown, and may change what the line means: give it a known name, or leave it out with --ignore '{names}'"
        );
        Err(malformed(format!("{prefix}{}", name(first)), problem))
    }
}

/// Whether a value is neither `null` nor empty. `false` has content, as in `"public": false`.
pub(super) fn has_content(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(_) | Value::Number(_) => true,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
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
    match line.iter().find(|(_, value)| value.pointer("/0/turns").is_some()) {
        Some((key, _)) if !line.contains_key("turns") => Err(malformed(name(key), problem)),
        Some(_) | None => Ok(()),
    }
}

/// Returns whether a value is neither empty nor a spelling of false.
pub(super) fn is_set(value: &Value) -> bool {
    match value {
        Value::Bool(set) => *set,
        Value::Number(number) => number.as_f64() != Some(0.0),
        Value::String(text) => !matches!(simplified(text).as_str(), "" | "false" | "no" | "0"),
        Value::Null | Value::Array(_) | Value::Object(_) => has_content(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_lists_what_to_ignore_but_no_data() {
        let mut unknown = Unknown::default();
        unknown.add("", "ada@example.org", false);
        unknown.add("", "channel", true);
        unknown.add("turns[].", "is_vip", true);
        let refusal = unknown.refuse(&["Channel".to_owned()]).unwrap_err();
        assert_eq!(refusal.field, "turns[].is_vip");
        assert!(
            refusal.problem.ends_with("--ignore '(other),is_vip'"),
            "{refusal:?}"
        );
        assert_eq!(
            unknown.refuse(&["channel".to_owned(), "isVip".to_owned()]),
            Ok(())
        );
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
