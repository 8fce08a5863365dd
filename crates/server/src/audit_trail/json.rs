//! The JSON of an event, with the names of the Elastic Common Schema. The transparency log commits to these bytes, so
//! those of a stored event must never change.

use std::collections::BTreeMap;

use eunoe_proto::record::{AuditBatch, AuditEvent, AuditOutcome};
use jiff::Timestamp;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::action;

/// The version of the schema whose fields the second version of an event has.
const ECS_VERSION: &str = "8.11.0";

/// Formats a time, unless it is 0 or beyond the calendar.
pub(super) fn time(ms: u64) -> Option<String> {
    let time = Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()?;
    (ms > 0).then(|| format!("{time:.3}"))
}

/// Returns the keys that the second version adds or replaces.
fn second_version(event: &AuditEvent) -> Vec<(String, Value)> {
    let category = match event.action.as_str() {
        action::AUTHENTICATE | action::HANDSHAKE => "authentication",
        action::GAP => "process",
        action::TRUST => "configuration",
        _ => "api",
    };
    let people = Vec::from_iter(event.people.iter().map(hex::encode));
    let mut keys = vec![
        ("ecs.version", json!(ECS_VERSION)),
        ("eunoe.issuer", json!(event.issuer)),
        ("eunoe.people", json!((!people.is_empty()).then_some(people))),
        ("event.category", json!([category])),
        ("event.kind", json!("event")),
    ];
    if event.action == action::TRUST {
        let kind = if event.reason == "changed" {
            "change"
        } else {
            "info"
        };
        keys.push(("event.type", json!([kind])));
    }
    let values = event.values.iter();
    let values = values.map(|it| (format!("eunoe.values.{}", it.name), json!(it.text)));
    keys.into_iter()
        .map(|(key, value)| (key.to_owned(), value))
        .chain(values)
        .collect()
}

/// What a listing adds to a line. The digest does not cover it.
#[derive(Clone, Copy, Default)]
pub(super) struct Added<'a> {
    pub(super) cursor: &'a str,
    pub(super) user_name: &'a str,
}

/// Returns a batch's event, without the keys that have no value.
pub(super) fn line(batch: &AuditBatch, number: usize, added: Added<'_>) -> String {
    let event = &batch.events[number];
    let (outcome, kind) = match event.outcome() {
        AuditOutcome::Unspecified => ("unknown", "info"),
        AuditOutcome::Success => ("success", "allowed"),
        AuditOutcome::Failure => ("failure", "error"),
        AuditOutcome::Denied => ("failure", "denied"),
    };
    let first_version = [
        ("@timestamp", json!(time(event.time_ms))),
        ("client.geo.country_iso_code", json!(event.country.to_uppercase())),
        ("eunoe.count", json!(event.count)),
        ("eunoe.cursor", json!(added.cursor)),
        ("eunoe.key_sha256", json!(hex::encode(&event.key))),
        ("eunoe.object.id", json!(event.object_id)),
        ("eunoe.object.type", json!(event.object_type)),
        ("eunoe.token_sha256", json!(hex::encode(&event.token))),
        ("event.action", json!(event.action)),
        ("event.dataset", json!("eunoe.audit")),
        ("event.end", json!(time(event.end_ms))),
        (
            "event.id",
            json!(format!("{}-{number}", hex::encode(&batch.salt))),
        ),
        ("event.outcome", json!(outcome)),
        ("event.reason", json!(event.reason)),
        ("event.type", json!([kind])),
        ("organization.id", json!(hex::encode(&event.tenant))),
        ("service.node.name", json!(batch.node_id.to_string())),
        ("user.hash", json!(hex::encode(&event.user))),
        ("user.name", json!(added.user_name)),
        ("user.roles", json!([event.role])),
    ];
    let mut keys = BTreeMap::from(first_version.map(|(key, value)| (key.to_owned(), value)));
    if batch.second_version {
        keys.extend(second_version(event));
    }
    keys.retain(|_, value| !value.is_null() && *value != "" && *value != json!([""]));
    serde_json::to_string(&keys).expect("the keys are strings")
}

/// Returns the SHA-256 of a batch's lines, each with a line feed and without a cursor.
pub(super) fn digest(batch: &AuditBatch) -> [u8; 32] {
    let lines = (0..batch.events.len()).map(|number| line(batch, number, Added::default()) + "\n");
    lines.fold(Sha256::new(), Sha256::chain_update).finalize().into()
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

    #[test]
    fn the_lines_of_a_stored_batch_never_change() {
        let full = "08e80710d10f18022201412803320152 3a0364706f 42026465 4a0101 520102 5a0103 620104 6a046e6f6465 720137";
        let full = full.replace(' ', "");
        let stored = format!("0803 1201ab 1a{:02x}{full} 1a0408011801", full.len() / 2).replace(' ', "");
        let batch = AuditBatch::decode(&hex::decode(stored).unwrap()[..]).unwrap();
        let lines = [
            concat!(
                r#"{"@timestamp":"1970-01-01T00:00:01.000Z","client.geo.country_iso_code":"DE","eunoe.count":2,"#,
                r#""eunoe.key_sha256":"02","eunoe.object.id":"7","eunoe.object.type":"node","eunoe.token_sha256":"04","#,
                r#""event.action":"A","event.dataset":"eunoe.audit","event.end":"1970-01-01T00:00:02.001Z","#,
                r#""event.id":"ab-0","event.outcome":"failure","event.reason":"R","event.type":["denied"],"#,
                r#""organization.id":"01","service.node.name":"3","user.hash":"03","user.roles":["dpo"]}"#,
            ),
            concat!(
                r#"{"@timestamp":"1970-01-01T00:00:00.001Z","eunoe.count":1,"event.dataset":"eunoe.audit","#,
                r#""event.id":"ab-1","event.outcome":"unknown","event.type":["info"],"service.node.name":"3"}"#,
            ),
        ];
        assert_eq!(
            [
                line(&batch, 0, Added::default()),
                line(&batch, 1, Added::default())
            ],
            lines
        );
        assert_eq!(digest(&batch)[..], Sha256::digest(lines.join("\n") + "\n")[..]);
    }

    #[test]
    fn only_a_batch_of_the_second_version_has_its_keys_and_they_never_change() {
        let stored = "0803 1201ab 1a17 0801 1801 220141 7a0149 82010105 8a0106 0a016e 120176 2001";
        let stored = stored.replace(' ', "");
        let mut batch = AuditBatch::decode(&hex::decode(stored).unwrap()[..]).unwrap();
        assert_eq!(
            line(&batch, 0, Added::default()),
            concat!(
                r#"{"@timestamp":"1970-01-01T00:00:00.001Z","ecs.version":"8.11.0","eunoe.count":1,"eunoe.issuer":"I","#,
                r#""eunoe.people":["05"],"eunoe.values.n":"v","event.action":"A","event.category":["api"],"#,
                r#""event.dataset":"eunoe.audit","event.id":"ab-0","event.kind":"event","event.outcome":"unknown","#,
                r#""event.type":["info"],"service.node.name":"3"}"#,
            )
        );
        batch.second_version = false;
        assert_eq!(
            line(&batch, 0, Added::default()),
            concat!(
                r#"{"@timestamp":"1970-01-01T00:00:00.001Z","eunoe.count":1,"event.action":"A","#,
                r#""event.dataset":"eunoe.audit","event.id":"ab-0","event.outcome":"unknown","event.type":["info"],"#,
                r#""service.node.name":"3"}"#,
            )
        );
    }
}
