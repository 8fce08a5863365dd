//! Formats notifications and recipients as JSON and as text. The JSON is a stable interface: fields may be
//! added, but never changed.

use std::collections::BTreeMap;

use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::output::{labelled, printable};
use eunoe_client::accountability_types::{Notification, RecipientStatus, TransferBasis};
use serde_json::{Map, Value, json};

/// Returns the name of a notification's kind, such as `ERASURE`.
pub fn kind(notification: &Notification) -> &'static str {
    short(notification.kind().as_str_name(), "NOTIFICATION_KIND_")
}

/// Formats a notification without its empty fields.
pub fn notification_json(notification: &Notification) -> Map<String, Value> {
    let mut json = object([
        ("id", json!(notification.id)),
        ("kind", json!(kind(notification))),
        ("linked_handles", json!(notification.linked_handles)),
        ("purposes", json!(notification.purposes)),
        ("attributes", json!(notification.attributes)),
        ("seq", json!(notification.seq)),
        ("restricted", json!(notification.restricted)),
    ]);
    let empty = [json!([]), json!({}), json!(0), json!(false)];
    json.retain(|_, value| !empty.contains(value));
    insert_time(&mut json, "at_ms", notification.time.as_ref());
    insert_text(&mut json, "handle", &notification.handle);
    insert_text(&mut json, "conversation", &notification.conversation_id);
    insert_text(&mut json, "erasure", &notification.erasure_id);
    json
}

/// Formats a notification for a terminal.
pub fn notification_text(notification: &Notification) -> String {
    let seq = match notification.seq {
        0 => String::new(),
        seq => seq.to_string(),
    };
    let details = labelled(&[
        ("handle", &notification.handle),
        ("linked", &notification.linked_handles.join(",")),
        ("purposes", &notification.purposes.join(",")),
        ("conversation", &notification.conversation_id),
        ("seq", &seq),
        ("erasure", &notification.erasure_id),
        (
            "attributes",
            &attribute_texts(&notification.attributes).join(", "),
        ),
    ]);
    let kind = spelling(kind(notification));
    let time = time_text(notification.time.as_ref());
    let restricted = if notification.restricted {
        " (RESTRICTED)"
    } else {
        ""
    };
    format!("{}  {time}  {kind}{restricted}{details}", notification.id)
}

/// Formats each attribute as `NAME=VALUE` for a terminal.
pub fn attribute_texts(attributes: &BTreeMap<String, String>) -> Vec<String> {
    let pairs = attributes.iter();
    pairs
        .map(|(name, value)| printable(&format!("{name}={value}")))
        .collect()
}

/// Formats the status as JSON.
pub fn status_json(status: &RecipientStatus) -> Map<String, Value> {
    let basis = short(status.transfer_basis().as_str_name(), "TRANSFER_BASIS_");
    let mut json = object([
        ("recipient", status.name.clone().into()),
        ("country", status.country.clone().into()),
        ("transfer_basis", basis.into()),
        ("pending", status.pending.into()),
    ]);
    insert_time(&mut json, "oldest_at_ms", status.oldest_time.as_ref());
    json
}

/// Formats the status for a terminal.
pub fn status_text(status: &RecipientStatus) -> String {
    let transfer = match status.transfer_basis() {
        TransferBasis::Covered => "EEA or adequacy decision",
        TransferBasis::Instrument => "transfer instrument",
        TransferBasis::None => "TRANSFER BLOCKED",
        TransferBasis::Unspecified => "unknown transfer basis",
    };
    let oldest = labelled(&[("oldest", &time_text(status.oldest_time.as_ref()))]);
    let name = &status.name;
    let country = &status.country;
    let pending = status.pending;
    printable(&format!(
        "{name}  {country}  {transfer}  {pending} pending{oldest}"
    ))
}

#[cfg(test)]
mod tests {
    use eunoe_client::accountability_types::NotificationKind;
    use eunoe_client::types::Timestamp;

    use super::*;

    #[test]
    fn a_notification_is_one_line_without_its_empty_fields() {
        let mut update = Notification {
            id: "A1".to_owned(),
            kind: NotificationKind::Update.into(),
            time: Some(Timestamp { seconds: 2, nanos: 0 }),
            handle: "0a".to_owned(),
            ..Default::default()
        };
        assert_eq!(
            Value::from(notification_json(&update)),
            json!({"id": "A1", "kind": "UPDATE", "at_ms": 2000, "handle": "0a"})
        );
        update.attributes.insert("city".to_owned(), "a\nb".to_owned());
        update.restricted = true;
        let json = notification_json(&update);
        assert_eq!(json["attributes"], json!({"city": "a\nb"}));
        assert_eq!(json["restricted"], true);
        assert_eq!(
            notification_text(&update),
            "A1  1970-01-01T00:00:02Z  update (RESTRICTED)  handle 0a  attributes city=a\\nb"
        );
    }
}
