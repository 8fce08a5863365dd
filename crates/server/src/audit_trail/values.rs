//! Finds what a privileged call sets and removes. It takes fields by their type, so a new setting is recorded without a
//! change here, and free text never is.

use eunoe_proto::record::AuditValue;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, ReflectMessage as _, Value};

use super::json;

/// The most values of a request, and the most members of a list.
const VALUES_MAX: usize = 32;
const TEXT_BYTES_MAX: usize = 256;

/// The fields of text that describe the cluster's machines, and no tenant or person. They are recorded only if the call
/// succeeds, because only then have they been validated.
const PUBLIC_TEXTS: [&str; 9] = [
    "backup_set",
    "client_address",
    "coordinates",
    "country",
    "operator_country",
    "peer_address",
    "provider_country",
    "requester_role",
    "site",
];

/// The fields of responses that state a call's effect.
const RESULTS: [&str; 8] = [
    "cleanup",
    "decided",
    "epoch",
    "paused_consents",
    "redaction_count",
    "removed_values",
    "value_count",
    "voided_consents",
];

pub(super) fn value(name: &str, text: impl ToString) -> AuditValue {
    AuditValue {
        name: name.to_owned(),
        text: text.to_string(),
    }
}

fn time(timestamp: &DynamicMessage) -> Option<String> {
    let seconds = timestamp.get_field_by_name("seconds")?.as_i64()?;
    json::time(u64::try_from(seconds).ok()?.checked_mul(1_000)?)
}

fn text(field: &FieldDescriptor, value: &Value) -> Option<String> {
    match (field.kind(), value) {
        (_, Value::Bool(flag)) => Some(flag.to_string()),
        (_, Value::U32(number)) => Some(number.to_string()),
        (_, Value::U64(number)) => Some(number.to_string()),
        (Kind::Enum(names), Value::EnumNumber(number)) => Some(names.get_value(*number)?.name().to_owned()),
        (_, Value::Bytes(hash)) if field.name().ends_with("sha256") && hash.len() == 32 => {
            Some(hex::encode(hash))
        }
        (Kind::Message(kind), Value::Message(inner)) if kind.full_name() == "google.protobuf.Timestamp" => {
            time(inner)
        }
        (_, Value::List(members)) => {
            let texts = members.iter().take(VALUES_MAX).map(|member| text(field, member));
            Some(texts.collect::<Option<Vec<_>>>()?.join(" "))
        }
        _ => None,
    }
}

fn collect(field: &FieldDescriptor, content: &Value, prefix: &str, into: &mut Vec<AuditValue>) {
    let name = format!("{prefix}{}", field.name());
    if let Some(text) = text(field, content) {
        into.push(value(&name, text));
    } else if let Value::Message(inner) = content {
        for (field, content) in inner.fields() {
            collect(&field, content, &format!("{name}."), into);
        }
    }
}

/// Returns the numbers, switches, choices, times and hashes that a request sets.
pub(super) fn of_request(request: &DynamicMessage) -> Vec<AuditValue> {
    let mut values = Vec::new();
    for (field, content) in request.fields() {
        collect(&field, content, "", &mut values);
    }
    values.truncate(VALUES_MAX);
    values
}

/// Returns the request's [`PUBLIC_TEXTS`].
pub(super) fn public_texts(request: &DynamicMessage) -> Vec<AuditValue> {
    let public = |(field, content): (FieldDescriptor, &Value)| {
        let text = content.as_str().filter(|text| text.len() <= TEXT_BYTES_MAX)?;
        PUBLIC_TEXTS
            .contains(&field.name())
            .then(|| value(field.name(), text))
    };
    request.fields().filter_map(public).collect()
}

/// Returns the response's [`RESULTS`].
pub(super) fn of_response(response: &DynamicMessage) -> Vec<AuditValue> {
    let mut values = Vec::new();
    for (field, content) in response
        .fields()
        .filter(|(field, _)| RESULTS.contains(&field.name()))
    {
        collect(&field, content, "result.", &mut values);
    }
    values
}

/// Whether a response reports that the end of a purpose has removed data, or still will.
pub(super) fn has_removed(response: &DynamicMessage) -> bool {
    let Some(field) = response.descriptor().get_field_by_name("cleanup") else {
        return false;
    };
    let cleanup = response.get_field(&field);
    cleanup
        .as_message()
        .is_some_and(|it| it.fields().next().is_some())
}

#[cfg(test)]
mod tests {
    use eunoe_proto::cluster::RecordSiteRequest;
    use eunoe_proto::erasure::{ErasureBrake, SetErasureBrakeRequest};
    use eunoe_proto::rights::{CaseKind, OpenCaseRequest};
    use prost::Message;

    use super::*;
    use crate::descriptors;

    fn request(path: &str, message: &impl Message) -> DynamicMessage {
        let input = descriptors::method(path).unwrap().input();
        DynamicMessage::decode(input, &message.encode_to_vec()[..]).unwrap()
    }

    fn listed(values: Vec<AuditValue>) -> Vec<String> {
        Vec::from_iter(values.iter().map(|it| format!("{}={}", it.name, it.text)))
    }

    #[test]
    fn settings_are_taken_by_their_type_and_text_only_by_its_name() {
        let case = OpenCaseRequest {
            subject: "anna".into(),
            note: "by letter".into(),
            kind: CaseKind::Access.into(),
            receive_time: Some(prost_types::Timestamp {
                seconds: 60,
                nanos: 0,
            }),
            ..OpenCaseRequest::default()
        };
        let case = request("/eunoe.rights.v1.CaseService/OpenCase", &case);
        assert_eq!(
            listed(of_request(&case)),
            ["kind=CASE_KIND_ACCESS", "receive_time=1970-01-01T00:01:00.000Z"]
        );
        assert!(public_texts(&case).is_empty());

        let brake = SetErasureBrakeRequest {
            tenant: "acme".into(),
            brake: Some(ErasureBrake {
                per_hour: 5,
                hold_seconds: 0,
            }),
        };
        let brake = request("/eunoe.erasure.v1.ErasureService/SetErasureBrake", &brake);
        assert_eq!(listed(of_request(&brake)), ["brake.per_hour=5"]);

        let site = RecordSiteRequest {
            site: "de/fra/fra1".into(),
            ..RecordSiteRequest::default()
        };
        let site = request("/eunoe.cluster.v1.ClusterService/RecordSite", &site);
        assert!(of_request(&site).is_empty());
        assert_eq!(listed(public_texts(&site)), ["site=de/fra/fra1"]);
    }
}
