//! Formats the items of an export as the objects of `data.jsonl`. This is a stable interface: keys may be
//! added, but never changed.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::json::short;
use eunoe_client::accountability_types::Access;
use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Attachment, Attribute, AutomatedDecision, Case, ContentState, Conversation, ExportHeader, Message,
    NoticeShown, Part, Participant, ProcessingFacts, PurposeDecision, Restriction, SubjectStatus, Timestamp,
};
use serde_json::{Value, json};

use super::attachments::{Named, file_of};
use super::directory::ATTACHMENTS;

/// Adds the key `type` to an object.
pub(super) fn typed(kind: &str, mut object: Value) -> Value {
    object["type"] = kind.into();
    object
}

/// Omits the keys of an object that are null or an empty string.
fn present(mut object: Value) -> Value {
    if let Value::Object(keys) = &mut object {
        keys.retain(|_, value| !value.is_null() && value.as_str() != Some(""));
    }
    object
}

/// Formats a time according to RFC 3339.
fn time(time: Option<Timestamp>) -> Option<String> {
    time.map(|time| time.to_string())
}

fn name<'a>(value: &'a str, prefix: &str) -> Option<&'a str> {
    Some(short(value, prefix)).filter(|name| *name != "UNSPECIFIED")
}

fn state(state: ContentState) -> Option<&'static str> {
    name(state.as_str_name(), "CONTENT_STATE_")
}

pub(super) fn header(header: &ExportHeader) -> Value {
    present(json!({
        "subject": header.subject,
        "portable": header.portable,
        "time": time(header.time),
        "facts": header.facts.as_ref().map(facts),
        "status": header.status.as_ref().map(status),
    }))
}

fn facts(facts: &ProcessingFacts) -> Value {
    let controller = facts.controller.as_ref().map(|controller| {
        present(json!({
            "name": controller.name,
            "address": controller.address,
            "contact": controller.contact,
            "dpo": controller.dpo,
            "authority": controller.authority,
        }))
    });
    let purposes = facts.purposes.iter().map(|purpose| {
        present(json!({
            "name": purpose.name,
            "description": purpose.description,
            "basis": name(purpose.basis().as_str_name(), "LEGAL_BASIS_"),
            "categories": purpose.categories,
            "subject_categories": purpose.subject_categories,
            "attributes": purpose.attributes,
            "recipients": purpose.recipients,
            "special_category_ground": purpose.special_category_ground,
            "marketing": purpose.marketing,
            "tracking": purpose.tracking,
            "linking": purpose.linking,
            "automated_decisions": purpose.automated_decisions,
            "restriction_exception": purpose.restriction_exception,
            "retention_class": purpose.retention_class,
        }))
    });
    let recipients = facts.recipients.iter().map(|recipient| {
        json!({
            "name": recipient.name,
            "description": recipient.description,
            "country": recipient.country,
            "processor": recipient.processor,
        })
    });
    let retentions = facts.retentions.iter().map(|rule| {
        present(json!({
            "retention_class": rule.retention_class,
            "message_days": rule.message_days,
            "closed_days": rule.closed_days,
        }))
    });
    present(json!({
        "controller": controller,
        "purposes": purposes.collect::<Value>(),
        "recipients": recipients.collect::<Value>(),
        "countries": facts.countries,
        "retentions": retentions.collect::<Value>(),
    }))
}

fn status(status: &SubjectStatus) -> Value {
    present(json!({
        "decisions": status.decisions.iter().map(decision).collect::<Value>(),
        "restriction": status.restriction.as_ref().map(restriction),
        "erasure_deferred": status.erasure_deferred,
        "review_case_id": status.review_case_id,
        "linked": status.linked,
        "linked_visitors": status.linked_visitors,
    }))
}

pub(super) fn notice_shown(shown: &NoticeShown) -> Value {
    present(json!({
        "notice": shown.notice,
        "version": shown.version,
        "time": time(shown.time),
        "purposes": shown.purposes,
    }))
}

pub(super) fn decision(decision: &PurposeDecision) -> Value {
    present(json!({
        "purpose": decision.purpose,
        "state": name(decision.state().as_str_name(), "PURPOSE_STATE_"),
        "time": time(decision.time),
        "notice": decision.notice,
        "notice_version": (decision.notice_version > 0).then_some(decision.notice_version),
        "method": name(decision.method().as_str_name(), "CONSENT_METHOD_"),
        "evidence": decision.evidence,
        "case_id": decision.case_id,
    }))
}

pub(super) fn restriction(restriction: &Restriction) -> Value {
    present(json!({
        "ground": name(restriction.ground().as_str_name(), "RESTRICTION_GROUND_"),
        "time": time(restriction.time),
        "lift_time": time(restriction.lift_time),
    }))
}

pub(super) fn automated_decision(decision: &AutomatedDecision) -> Value {
    present(json!({
        "purpose": decision.purpose,
        "outcome": decision.outcome,
        "logic": decision.logic,
        "time": time(decision.time),
    }))
}

pub(super) fn attribute(attribute: &Attribute) -> Value {
    present(json!({
        "name": attribute.name,
        "value": attribute.value,
        "purpose": attribute.purpose,
        "time": time(attribute.time),
    }))
}

pub(super) fn case(case: &Case) -> Value {
    present(json!({
        "id": case.id,
        "kind": name(case.kind().as_str_name(), "CASE_KIND_"),
        "receive_time": time(case.receive_time),
        "due_time": time(case.due_time),
        "extend_time": time(case.extend_time),
        "close_time": time(case.close_time),
        "action_time": time(case.action_time),
        "outcome": name(case.outcome().as_str_name(), "CASE_OUTCOME_"),
        "overdue": case.overdue,
        "purpose": case.purpose,
        "note": case.note,
        "extension_reason": case.extension_reason,
        "ground": case.ground,
        "reviewer": case.reviewer,
    }))
}

pub(super) fn access(access: &Access) -> Value {
    let reader = access.reader.clone().unwrap_or_default();
    present(json!({
        "kind": name(access.kind().as_str_name(), "ACCESS_KIND_"),
        "role": reader.role,
        "pseudonym": reader.pseudonym,
        "self": reader.is_owner,
        "purpose": access.purpose,
        "country": access.country,
        "conversation_id": access.conversation_id,
        "recipient": access.recipient,
        "reads": access.reads,
        "first_time": time(access.first_time),
        "last_time": time(access.last_time),
    }))
}

fn role(participant: &Participant) -> Option<String> {
    name(participant.kind().as_str_name(), "PARTICIPANT_KIND_").map(str::to_lowercase)
}

pub(super) fn conversation(conversation: &Conversation) -> Value {
    let people = |people: &[Participant]| -> Value {
        let each = |person: &Participant| present(json!({"subject": person.subject, "kind": role(person)}));
        people.iter().map(each).collect()
    };
    let (former, labels, fields) = (
        &conversation.former_participants,
        &conversation.labels,
        &conversation.fields,
    );
    present(json!({
        "id": conversation.id,
        "ref": conversation.external_ref,
        "title": conversation.title,
        "profile": name(conversation.profile().as_str_name(), "PROFILE_"),
        "state": name(conversation.state().as_str_name(), "CONVERSATION_STATE_"),
        "participants": people(&conversation.participants),
        "former_participants": (!former.is_empty()).then(|| people(former)),
        "labels": (!labels.is_empty()).then_some(labels),
        "fields": (!fields.is_empty()).then_some(fields),
        "purposes": conversation.purposes,
        "retention_class": conversation.retention_class,
        "create_time": time(conversation.create_time),
        "close_time": time(conversation.close_time),
    }))
}

pub(super) fn message(conversation_id: &str, message: &Message, files: &[Named]) -> Value {
    let redaction = message.redaction.as_ref();
    let mut object = present(json!({
        "conversation_id": conversation_id,
        "id": message.id,
        "seq": message.seq,
        "time": time(message.time),
        "from": message.author.as_ref().and_then(role),
        "author": message.author.as_ref().map(|author| &author.subject),
        "state": state(message.state()),
        "private": message.private.then_some(true),
        "edits": message.edits,
        "edit_time": time(message.edit_time),
        "reason": redaction.and_then(|redaction| name(redaction.reason().as_str_name(), "REDACTION_REASON_")),
        "redact_time": time(redaction.and_then(|redaction| redaction.time)),
        "parts": message.parts.iter().map(|each| part(each, files)).collect::<Value>(),
    }));
    if message.state() == ContentState::Ok {
        let texts = message.parts.iter().filter_map(|part| match &part.content {
            Some(Content::Text(text)) => Some(text.as_str()),
            _ => None,
        });
        object["text"] = texts.collect::<Vec<_>>().join("\n").into();
    }
    object
}

fn part(part: &Part, files: &[Named]) -> Value {
    let mut object = present(json!({"state": state(part.state())}));
    match &part.content {
        None => {}
        Some(Content::Text(text)) => object["text"] = text.as_str().into(),
        Some(Content::Data(data)) => {
            object["data"] = match std::str::from_utf8(&data.value) {
                Ok(text) => json!({"content_type": data.content_type, "text": text}),
                Err(_) => json!({"content_type": data.content_type, "hex": hex(&data.value)}),
            };
        }
        Some(Content::QuotedMessageId(id)) => object["quoted_message_id"] = id.as_str().into(),
        Some(Content::Attachment(each)) => object["attachment"] = attachment(each, file_of(files, each)),
    }
    if !part.about.is_empty() {
        object["about"] = part.about.clone().into();
    }
    object
}

pub(super) fn attachment(attachment: &Attachment, file: Option<&str>) -> Value {
    present(json!({
        "id": attachment.id,
        "name": attachment.name,
        "content_type": attachment.content_type,
        "bytes": attachment.size,
        "file": file.map(|file| format!("{ATTACHMENTS}/{file}")),
    }))
}
