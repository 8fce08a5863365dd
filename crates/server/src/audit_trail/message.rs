//! Finds the tenant, the object and the person of a privileged call by the names of its messages' fields. An object's id
//! is only ever a value that parses as an id or a number.

use eunoe_types::{TenantId, limits};
use prost::Message as _;
use prost_reflect::{DynamicMessage, ReflectMessage as _, Value};
use sha2::{Digest as _, Sha256};

use super::event::{Object, ObjectId};

/// The kind of object of a call about a data subject.
pub(super) const PERSON: &str = "person";
/// The kind of object of a revocation of tokens.
pub(super) const ACCOUNT: &str = "account";
/// The kind of object of a call that starts or changes an erasure.
pub(super) const ERASURE: &str = "erasure";

/// The kinds of object, by the path of a field. The first that is set counts.
const OBJECTS: [(&str, &[&str]); 17] = [
    ("hold", &["hold_id"]),
    ("hold", &["hold", "id"]),
    (ERASURE, &["erasure_id"]),
    (ERASURE, &["erasure", "id"]),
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
    // The control group has the number 0, which counts as not set.
    let is_set = message.has_field_by_name(name) || *name == "group";
    let value = is_set.then(|| message.get_field_by_name(name))??;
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

pub(super) fn object(message: &DynamicMessage) -> Option<Object> {
    OBJECTS
        .iter()
        .find_map(|(kind, path)| Some((*kind, id_at(message, path)?)))
}

/// Returns the object of any request: the one whose id it has, or else its person, its tenant or the cluster.
/// `has_own_tenant` is whether its credential is for one tenant, which it then need not name.
pub(super) fn object_of_request(request: &DynamicMessage, has_own_tenant: bool) -> Object {
    object(request).unwrap_or_else(|| {
        let has_tenant = request.descriptor().get_field_by_name("tenant").is_some();
        let kind = match (request.has_field_by_name("subject"), has_tenant) {
            (true, true) => PERSON,
            (true, false) => ACCOUNT,
            (false, true) if has_own_tenant || request.has_field_by_name("tenant") => "tenant",
            (false, true | false) => "cluster",
        };
        (kind, ObjectId::Implied)
    })
}

/// Returns the reference of the person whom a request names in its tenant.
pub(super) fn person(request: &DynamicMessage) -> Option<String> {
    request.descriptor().get_field_by_name("tenant")?;
    let subject = request.get_field_by_name("subject")?;
    let reference = subject.as_str()?;
    (1..=limits::REFERENCE_BYTES_MAX)
        .contains(&reference.len())
        .then(|| reference.to_owned())
}

/// Returns the references of the people whom a request or a response lists, such as those that a search has found.
pub(super) fn listed_people(message: &DynamicMessage) -> Vec<String> {
    let reference = |item: &Value| {
        let subject = item.as_message()?.get_field_by_name("subject")?;
        subject.as_str().filter(|it| !it.is_empty()).map(str::to_owned)
    };
    let lists = message.fields().filter_map(|(_, value)| value.as_list());
    lists.flatten().filter_map(reference).collect()
}

/// Returns a hash of a listing's request that is the same for all its pages.
pub(super) fn hash_without_cursor(mut request: DynamicMessage) -> [u8; 32] {
    request.clear_field_by_name("after");
    Sha256::digest(request.encode_to_vec()).into()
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
