//! Formats the entries of the access ledger.

use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::output::{counted, labelled, printable};
use eunoe_client::accountability_types::{Access, Accessor, LedgerGap};
use serde_json::{Map, Value};

/// Formats a reader as the keys `role`, `self`, and `reader` and `pseudonym` if they are known.
pub(crate) fn accessor_json(accessor: &Accessor) -> Map<String, Value> {
    let mut json = object([
        ("role", accessor.role.clone().into()),
        ("self", accessor.is_owner.into()),
    ]);
    insert_text(&mut json, "reader", &accessor.subject);
    insert_text(&mut json, "pseudonym", &accessor.pseudonym);
    json
}

/// Formats a reader for a terminal, such as `agent agent/7 (0a0b0c0d0e0f)`.
pub fn accessor_text(accessor: &Accessor) -> String {
    let mut text = accessor.role.clone();
    if !accessor.subject.is_empty() {
        text.push_str(&format!(" {}", accessor.subject));
    }
    if accessor.is_owner {
        text.push_str(" (self)");
    } else if !accessor.pseudonym.is_empty() {
        text.push_str(&format!(" ({})", accessor.pseudonym));
    }
    printable(&text)
}

/// Formats a gap of the ledger as JSON.
pub(crate) fn gap_json(gap: &LedgerGap) -> Value {
    let mut json = object([("node", Some(gap.node_id).filter(|node| *node > 0).into())]);
    insert_time(&mut json, "since_ms", gap.since_time.as_ref());
    insert_time(&mut json, "until_ms", gap.until_time.as_ref());
    json.into()
}

/// Describes a gap of the ledger, without a final full stop.
pub fn gap_text(gap: &LedgerGap) -> String {
    let since = time_text(gap.since_time.as_ref());
    let until = gap.until_time.as_ref();
    let until = until.map_or("now".to_owned(), |until| time_text(Some(until)));
    let cause = match gap.node_id {
        0 => "entries were lost".to_owned(),
        node => format!("node {node} did not store its last entries"),
    };
    format!("from {since} to {until} the access ledger has a gap, so its counts are lower bounds: {cause}")
}

fn kind(access: &Access) -> &'static str {
    short(access.kind().as_str_name(), "ACCESS_KIND_")
}

/// Formats an access as JSON.
pub fn access_json(access: &Access) -> Map<String, Value> {
    let mut json = access.reader.as_ref().map(accessor_json).unwrap_or_default();
    json.insert("kind".to_owned(), kind(access).into());
    json.insert("reads".to_owned(), access.reads.into());
    if access.open {
        json.insert("open".to_owned(), true.into());
    }
    insert_text(&mut json, "purpose", &access.purpose);
    insert_text(&mut json, "country", &access.country);
    insert_text(&mut json, "conversation", &access.conversation_id);
    insert_text(&mut json, "recipient", &access.recipient);
    insert_time(&mut json, "first_at_ms", access.first_time.as_ref());
    insert_time(&mut json, "last_at_ms", access.last_time.as_ref());
    json
}

/// Formats an access for a terminal.
pub fn access_text(access: &Access) -> String {
    let first = time_text(access.first_time.as_ref());
    let last = time_text(access.last_time.as_ref());
    let reader = access.reader.as_ref().map(accessor_text).unwrap_or_default();
    let details = labelled(&[
        ("id", &access.conversation_id),
        ("recipient", &access.recipient),
        ("purpose", &access.purpose),
        ("country", &access.country),
    ]);
    let kind = spelling(kind(access));
    let reads = counted(access.reads, "read");
    match access.open {
        true => format!("{first}  {reader}  {kind}{details}  at least {reads}, until {last} at the latest"),
        false => format!("{first}  {reader}  {kind}{details}  {reads} until {last}"),
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::accountability_types::AccessKind;
    use eunoe_client::types::Timestamp;
    use serde_json::json;

    use super::*;

    #[test]
    fn an_access_is_one_flat_line() {
        let at = |seconds| Some(Timestamp { seconds, nanos: 0 });
        let access = Access {
            kind: AccessKind::Conversation.into(),
            reader: Some(Accessor {
                role: "agent".to_owned(),
                pseudonym: "0a".to_owned(),
                subject: "agent/\n7".to_owned(),
                is_owner: false,
            }),
            first_time: at(1),
            last_time: at(2),
            reads: 3,
            purpose: "support".to_owned(),
            conversation_id: "0c".to_owned(),
            ..Default::default()
        };
        assert_eq!(
            Value::from(access_json(&access)),
            json!({
                "kind": "CONVERSATION", "role": "agent", "reader": "agent/\n7", "pseudonym": "0a",
                "self": false, "purpose": "support", "conversation": "0c", "reads": 3, "first_at_ms": 1000,
                "last_at_ms": 2000,
            })
        );
        assert_eq!(
            access_text(&access),
            "1970-01-01T00:00:01Z  agent agent/\\n7 (0a)  conversation  id 0c  purpose support  3 reads \
             until 1970-01-01T00:00:02Z"
        );
    }
}
