//! Formats breaches, the people whom they affect and unusual readers.

mod report;
mod revocation;

use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::output::{list, printable};
use eunoe_client::accountability_types::{AffectedPerson, Breach, BreachRisk, BreachScope, UnusualReader};
use serde_json::{Map, Value};

use crate::accesses::{accessor_json, accessor_text};
pub use revocation::Revocation;

/// Returns the name of the risk, or `None` if it is not assessed.
fn risk(breach: &Breach) -> Option<&'static str> {
    let risk = breach.risk();
    (risk != BreachRisk::Unspecified).then(|| short(risk.as_str_name(), "BREACH_RISK_"))
}

/// Formats a breach as JSON. `reader` is as for [`Revocation::of`].
pub fn breach_json(breach: &Breach, reader: Option<&str>) -> Map<String, Value> {
    let mut json = object([
        ("breach", breach.id.clone().into()),
        (
            "scope",
            short(breach.scope().as_str_name(), "BREACH_SCOPE_").into(),
        ),
        ("awaits_notification", breach.awaits_notification.into()),
        ("overdue", breach.overdue.into()),
    ]);
    if let Some(revocation) = Revocation::of(breach, reader) {
        json.insert("revocation".to_owned(), revocation.json());
    }
    if let Some(reader) = &breach.reader {
        json.insert("reader".to_owned(), accessor_json(reader).into());
    }
    if breach.node_id != 0 {
        json.insert("node".to_owned(), breach.node_id.into());
    }
    insert_text(&mut json, "risk", risk(breach).unwrap_or_default());
    for (key, text) in [
        ("recipient", &breach.recipient),
        ("description", &breach.description),
        ("consequences", &breach.consequences),
        ("measures", &breach.measures),
        ("assessment", &breach.assessment),
        ("delay_reason", &breach.delay_reason),
    ] {
        insert_text(&mut json, key, text);
    }
    for (key, time) in [
        ("since_at_ms", breach.since_time),
        ("until_at_ms", breach.until_time),
        ("aware_at_ms", breach.aware_time),
        ("due_at_ms", breach.due_time),
        ("authority_notified_at_ms", breach.authority_time),
        ("people_notified_at_ms", breach.people_time),
    ] {
        insert_time(&mut json, key, time.as_ref());
    }
    json
}

/// Describes what was compromised.
pub fn scope_text(breach: &Breach) -> String {
    let reader = breach.reader.as_ref().map(accessor_text).unwrap_or_default();
    match (breach.scope(), breach.node_id) {
        (BreachScope::Reader, _) => format!("reader {reader}"),
        (BreachScope::Role, _) => format!("credential {reader}"),
        (BreachScope::Recipient, _) => format!("recipient {}", breach.recipient),
        (BreachScope::Node, id) => format!("node {id}"),
        (BreachScope::Storage, 0) => "storage".to_owned(),
        (BreachScope::Storage, id) => format!("storage of node {id}"),
        (BreachScope::Unspecified, _) => "unknown scope".to_owned(),
    }
}

/// Formats a breach for a terminal.
pub fn breach_text(breach: &Breach) -> String {
    let scope = scope_text(breach);
    let due = time_text(breach.due_time.as_ref());
    let state = match breach.authority_time {
        Some(time) => format!("authority notified {time}"),
        None if breach.overdue => format!("notify the authority by {due} (OVERDUE)"),
        None if breach.awaits_notification => format!("notify the authority by {due}"),
        None => "no notification required".to_owned(),
    };
    let risk = risk(breach).map_or_else(|| "not assessed".to_owned(), spelling);
    let line = format!(
        "{}  {scope}  risk {risk}  {state}  {}",
        breach.id, breach.description
    );
    printable(line.trim_end())
}

/// Formats an affected person as JSON.
pub fn person_json(person: &AffectedPerson) -> Value {
    let mut json = object([
        ("conversations", person.conversation_ids.clone().into()),
        ("changed", person.changed.into()),
    ]);
    insert_text(&mut json, "subject", &person.subject);
    json.into()
}

/// Formats an affected person for a terminal.
pub fn person_text(person: &AffectedPerson) -> String {
    let mut line = match person.subject.as_str() {
        "" => "a person who is only named in messages".to_owned(),
        subject => format!("subject {subject}"),
    };
    if !person.conversation_ids.is_empty() {
        line.push_str(&format!("  conversations {}", list(&person.conversation_ids)));
    }
    if person.changed {
        line.push_str("  data changed");
    }
    printable(&line)
}

/// Formats an unusual reader as JSON.
pub fn reader_json(unusual: &UnusualReader) -> Value {
    let reader = unusual.reader.as_ref().map(accessor_json).unwrap_or_default();
    let mut json = object([
        ("reader", reader.into()),
        ("people", unusual.people.into()),
        ("usual_people", unusual.usual_people.into()),
        ("node", unusual.node_id.into()),
    ]);
    insert_time(&mut json, "hour_at_ms", unusual.hour_time.as_ref());
    json.into()
}

/// Formats an unusual reader for a terminal.
pub fn reader_text(unusual: &UnusualReader) -> String {
    printable(&format!(
        "{}  {}  read the data of {} people in one hour on node {}, usually {}",
        time_text(unusual.hour_time.as_ref()),
        unusual.reader.as_ref().map(accessor_text).unwrap_or_default(),
        unusual.people,
        unusual.node_id,
        unusual.usual_people
    ))
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::Timestamp;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_breach_prints_its_id_scope_and_deadline_on_one_line() {
        let breach = Breach {
            id: "0d".to_owned(),
            scope: BreachScope::Node.into(),
            node_id: 2,
            node_key_sha256: "ab".to_owned(),
            due_time: Some(Timestamp { seconds: 2, nanos: 0 }),
            description: "a\nb".to_owned(),
            awaits_notification: true,
            overdue: true,
            ..Default::default()
        };
        assert_eq!(
            Value::from(breach_json(&breach, None)),
            json!({
                "breach": "0d", "scope": "NODE", "node": 2, "due_at_ms": 2000, "description": "a\nb",
                "awaits_notification": true, "overdue": true,
                "revocation": {
                    "command": "eunoe cluster revoke --key-sha256 ab",
                    "note": "This is the key that the node had when the breach was opened.",
                },
            })
        );
        assert_eq!(
            breach_text(&breach),
            "0d  node 2  risk not assessed  notify the authority by 1970-01-01T00:00:02Z (OVERDUE)  a\\nb"
        );
    }
}
