//! The JSON of an event, with the names of the Elastic Common Schema. The transparency log commits to these bytes, so
//! those of a stored event must never change.

use std::collections::BTreeMap;

use eunoe_proto::record::{AuditBatch, AuditOutcome};
use jiff::Timestamp;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

fn time(ms: u64) -> Value {
    let time = i64::try_from(ms)
        .ok()
        .and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.filter(|_| ms > 0).map(|time| format!("{time:.3}")).into()
}

/// Returns a batch's event, without the keys that have no value. The digest does not cover the cursor.
pub(super) fn line(batch: &AuditBatch, number: usize, cursor: &str) -> String {
    let event = &batch.events[number];
    let (outcome, kind) = match event.outcome() {
        AuditOutcome::Unspecified => ("unknown", "info"),
        AuditOutcome::Success => ("success", "allowed"),
        AuditOutcome::Failure => ("failure", "error"),
        AuditOutcome::Denied => ("failure", "denied"),
    };
    let mut keys = BTreeMap::from([
        ("@timestamp", time(event.time_ms)),
        ("client.geo.country_iso_code", json!(event.country.to_uppercase())),
        ("eunoe.count", json!(event.count)),
        ("eunoe.cursor", json!(cursor)),
        ("eunoe.key_sha256", json!(hex::encode(&event.key))),
        ("eunoe.object.id", json!(event.object_id)),
        ("eunoe.object.type", json!(event.object_type)),
        ("eunoe.token_sha256", json!(hex::encode(&event.token))),
        ("event.action", json!(event.action)),
        ("event.dataset", json!("eunoe.audit")),
        ("event.end", time(event.end_ms)),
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
        ("user.roles", json!([event.role])),
    ]);
    keys.retain(|_, value| !value.is_null() && *value != "" && *value != json!([""]));
    serde_json::to_string(&keys).expect("the keys are strings")
}

/// Returns the SHA-256 of a batch's lines, each with a line feed and without a cursor.
pub(super) fn digest(batch: &AuditBatch) -> [u8; 32] {
    let lines = (0..batch.events.len()).map(|number| line(batch, number, "") + "\n");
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
        assert_eq!([line(&batch, 0, ""), line(&batch, 1, "")], lines);
        assert_eq!(digest(&batch)[..], Sha256::digest(lines.join("\n") + "\n")[..]);
    }
}
