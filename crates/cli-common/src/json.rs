//! Shared helpers for JSON output: enum names, timestamps and optional fields.

use eunoe_client::types::Timestamp;

pub use eunoe_verifier::text::spelling;
use serde_json::{Map, Value};

/// Strips the protobuf prefix from the name of an enum value.
pub fn short<'a>(name: &'a str, prefix: &str) -> &'a str {
    name.trim_prefix(prefix)
}

/// Converts a timestamp to milliseconds since the Unix epoch.
pub fn millis(time: &Timestamp) -> i64 {
    time.seconds
        .saturating_mul(1_000)
        .saturating_add(i64::from(time.nanos) / 1_000_000)
}

/// Inserts a string unless it is empty.
pub fn insert_text(object: &mut Map<String, Value>, name: &str, text: &str) {
    if !text.is_empty() {
        object.insert(name.to_owned(), text.into());
    }
}

/// Inserts a time in milliseconds if it is set.
pub fn insert_time(object: &mut Map<String, Value>, name: &str, time: Option<&Timestamp>) {
    if let Some(time) = time {
        object.insert(name.to_owned(), millis(time).into());
    }
}

/// Builds a JSON object.
pub fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>) -> Map<String, Value> {
    let fields = fields.into_iter();
    fields.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Formats a time as RFC 3339, or as nothing if it is not set.
pub fn time_text(time: Option<&Timestamp>) -> String {
    time.map(Timestamp::to_string).unwrap_or_default()
}
