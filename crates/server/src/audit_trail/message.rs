//! Finds the tenant and the object of a privileged call by the names of its messages' fields. It takes only values
//! that parse as ids or numbers.

use eunoe_types::TenantId;
use prost_reflect::{DynamicMessage, Value};

use super::event::ObjectId;

/// The kinds of object, by the path of a field. The first that is set counts.
const OBJECTS: [(&str, &[&str]); 17] = [
    ("hold", &["hold_id"]),
    ("hold", &["hold", "id"]),
    ("erasure", &["erasure_id"]),
    ("erasure", &["erasure", "id"]),
    ("case", &["case_id"]),
    ("case", &["case", "id"]),
    ("breach", &["breach_id"]),
    ("breach", &["breach", "id"]),
    ("document", &["document_id"]),
    ("document", &["document", "id"]),
    ("policy_version", &["policy", "version"]),
    ("key", &["key_sha256"]),
    ("key", &["revocation", "key_sha256"]),
    ("group", &["group"]),
    ("node", &["node_id"]),
    ("node", &["node", "id"]),
    ("retention_version", &["retention", "version"]),
];

#[expect(clippy::wildcard_enum_match_arm, reason = "no other kind of value is an id")]
fn id_at(message: &DynamicMessage, path: &[&str]) -> Option<ObjectId> {
    let (name, rest) = path.split_first()?;
    let value = message
        .has_field_by_name(name)
        .then(|| message.get_field_by_name(name))??;
    let of_bytes = |bytes: &[u8]| {
        bytes
            .try_into()
            .map(ObjectId::Id)
            .or(bytes.try_into().map(ObjectId::Hash))
            .ok()
    };
    match &*value {
        Value::Message(inner) => id_at(inner, rest),
        Value::String(text) => of_bytes(&hex::decode(text).ok()?),
        Value::Bytes(bytes) => of_bytes(bytes),
        other => other
            .as_u64()
            .or(other.as_u32().map(u64::from))
            .map(ObjectId::Number),
    }
}

pub(super) fn object(message: &DynamicMessage) -> Option<(&'static str, ObjectId)> {
    OBJECTS
        .iter()
        .find_map(|(kind, path)| Some((*kind, id_at(message, path)?)))
}

/// Whether a response has an erasure that the brake holds.
pub(super) fn is_braked(response: &DynamicMessage) -> bool {
    let flag = || {
        response
            .get_field_by_name("erasure")?
            .as_message()?
            .get_field_by_name("braked")?
            .as_bool()
    };
    flag() == Some(true)
}

pub(super) fn tenant(request: &DynamicMessage) -> Option<TenantId> {
    TenantId::new(request.get_field_by_name("tenant")?.as_str()?).ok()
}
