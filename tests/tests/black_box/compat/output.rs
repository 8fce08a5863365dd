//! Compares the JSON that this build's CLI prints with a release's.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::Value;

/// The path of every key in a JSON value. The items of a list have the same path.
pub(super) fn key_paths(value: &Value, prefix: &str) -> BTreeSet<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(map) => map
            .iter()
            .map(|(key, child)| (format!("{prefix}.{key}"), child))
            .collect(),
        Value::Array(items) => items.iter().map(|item| (format!("{prefix}[]"), item)).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    };
    let nested = children.iter().flat_map(|(path, child)| key_paths(child, path));
    nested.chain([prefix.to_owned()]).collect()
}

fn retain(value: &mut Value, prefix: &str, known: &BTreeSet<String>) {
    match value {
        Value::Object(map) => map.retain(|key, child| {
            let path = format!("{prefix}.{key}");
            retain(child, &path, known);
            known.contains(&path)
        }),
        Value::Array(items) => {
            for item in items {
                retain(item, &format!("{prefix}[]"), known);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Asserts that this build prints what the release did, apart from the keys that later releases have added. A key that
/// the release printed for any item of a list counts in all of them, so that an erased message's text is noticed.
#[track_caller]
pub(super) fn assert_same(read: &impl Serialize, released: &impl Serialize) {
    let released = serde_json::to_value(released).unwrap();
    let mut read = serde_json::to_value(read).unwrap();
    retain(&mut read, "", &key_paths(&released, ""));
    assert_eq!(read, released);
}
