//! Formats the items of an export as the objects of `data.jsonl`. This is a stable interface: keys may be
//! added, but never changed.
//!
//! Messages with personal data are destructured without `..`, so that a new field does not compile until it
//! is exported or left out with a reason.

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::json::short;
use eunoe_client::accountability_types::{Access, AccessKind, Accessor, LedgerGap};
use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Attachment, Attribute, AutomatedDecision, Case, CaseKind, CaseOutcome, ConsentMethod, ContentState,
    Conversation, ConversationState, Data, ExportHeader, LegalBasis, Message, NoticeShown, Part, Participant,
    ParticipantKind, ProcessingFacts, Profile, PurposeDecision, PurposeState, ReadMarker, Redaction,
    RedactionReason, Restriction, RestrictionGround, SubjectStatus, Timestamp,
};
use serde_json::{Value, json};

use super::attachments::{Named, file_of};
use super::store::ATTACHMENTS;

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
fn format_time(time: Option<Timestamp>) -> Option<String> {
    time.map(|time| time.to_string())
}

/// Returns the name of an enum value without its prefix, unless the value is unspecified or unknown.
fn name_value<E: TryFrom<i32>>(
    value: i32,
    name_of: fn(&E) -> &'static str,
    prefix: &str,
) -> Option<&'static str> {
    let value = E::try_from(value).ok()?;
    Some(short(name_of(&value), prefix)).filter(|name| *name != "UNSPECIFIED")
}

fn name_state(state: i32) -> Option<&'static str> {
    name_value(state, ContentState::as_str_name, "CONTENT_STATE_")
}

pub(super) fn header(header: &ExportHeader) -> Value {
    let ExportHeader {
        subject,
        portable,
        time,
        facts: processing,
        status: current,
        left_out,
        access_gaps,
    } = header;
    let gap = |gap: &LedgerGap| {
        present(json!({"since": format_time(gap.since_time), "until": format_time(gap.until_time)}))
    };
    present(json!({
        "access_gaps": (!access_gaps.is_empty()).then(|| Value::from_iter(access_gaps.iter().map(gap))),
        "subject": subject,
        "portable": portable,
        "left_out": left_out,
        "time": format_time(*time),
        "facts": processing.as_ref().map(facts),
        "status": current.as_ref().map(status),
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
            "basis": name_value(purpose.basis, LegalBasis::as_str_name, "LEGAL_BASIS_"),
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
            "masking": purpose.masking,
            "identifying": purpose.identifying,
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
            "shortening": crate::retention::shortening(rule),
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
    let SubjectStatus {
        decisions,
        restriction: current,
        erasure_deferred,
        erasure_pending,
        review_case_id,
        linked,
        linked_visitors,
        // Describes the cluster's backups.
        backed_up: _,
    } = status;
    present(json!({
        "decisions": decisions.iter().map(decision).collect::<Value>(),
        "restriction": current.as_ref().map(restriction),
        "erasure_deferred": erasure_deferred,
        "erasure_pending": erasure_pending.then_some(true),
        "review_case_id": review_case_id,
        "linked": linked,
        "linked_visitors": linked_visitors,
    }))
}

pub(super) fn notice_shown(shown: &NoticeShown) -> Value {
    let NoticeShown {
        notice,
        version,
        time,
        purposes,
    } = shown;
    present(json!({
        "notice": notice,
        "version": version,
        "time": format_time(*time),
        "purposes": purposes,
    }))
}

pub(super) fn decision(decision: &PurposeDecision) -> Value {
    let PurposeDecision {
        purpose,
        state,
        time,
        notice,
        notice_version,
        method,
        evidence,
        case_id,
        paused,
        imported,
    } = decision;
    present(json!({
        "purpose": purpose,
        "state": name_value(*state, PurposeState::as_str_name, "PURPOSE_STATE_"),
        "time": format_time(*time),
        "notice": notice,
        "notice_version": (*notice_version > 0).then_some(notice_version),
        "method": name_value(*method, ConsentMethod::as_str_name, "CONSENT_METHOD_"),
        "evidence": evidence,
        "paused": paused.then_some(true),
        "imported": imported.then_some(true),
        "case_id": case_id,
    }))
}

pub(super) fn restriction(restriction: &Restriction) -> Value {
    let Restriction {
        ground,
        time,
        lift_time,
    } = restriction;
    present(json!({
        "ground": name_value(*ground, RestrictionGround::as_str_name, "RESTRICTION_GROUND_"),
        "time": format_time(*time),
        "lift_time": format_time(*lift_time),
    }))
}

pub(super) fn automated_decision(decision: &AutomatedDecision) -> Value {
    let AutomatedDecision {
        purpose,
        outcome,
        logic,
        time,
    } = decision;
    present(json!({
        "purpose": purpose,
        "outcome": outcome,
        "logic": logic,
        "time": format_time(*time),
    }))
}

pub(super) fn attribute(attribute: &Attribute) -> Value {
    let Attribute {
        name,
        value,
        purpose,
        time,
        replaced,
        // Set only in requests.
        form_text: _,
        submitted: _,
    } = attribute;
    present(json!({
        "name": name,
        "value": value,
        "purpose": purpose,
        "time": format_time(*time),
        "replaced": replaced.then_some(true),
    }))
}

pub(super) fn case(case: &Case) -> Value {
    let Case {
        id,
        kind,
        subject,
        receive_time,
        due_time,
        extend_time,
        close_time,
        outcome,
        overdue,
        purpose,
        note,
        extension_reason,
        ground,
        reviewer,
        action_time,
        time_zone,
        extended_late,
        file_number,
    } = case;
    present(json!({
        "id": id,
        "kind": name_value(*kind, CaseKind::as_str_name, "CASE_KIND_"),
        "subject": subject,
        "receive_time": format_time(*receive_time),
        "due_time": format_time(*due_time),
        "time_zone": time_zone,
        "file_number": file_number,
        "extended_late": extended_late.then_some(true),
        "extend_time": format_time(*extend_time),
        "close_time": format_time(*close_time),
        "action_time": format_time(*action_time),
        "outcome": name_value(*outcome, CaseOutcome::as_str_name, "CASE_OUTCOME_"),
        "overdue": overdue,
        "purpose": purpose,
        "note": note,
        "extension_reason": extension_reason,
        "ground": ground,
        "reviewer": reviewer,
    }))
}

pub(super) fn access(access: &Access) -> Value {
    let Access {
        kind,
        reader,
        first_time,
        last_time,
        reads,
        purpose,
        country,
        conversation_id,
        recipient,
        open,
    } = access;
    let Accessor {
        role,
        pseudonym,
        is_owner,
        // Another person's data, which the cluster does not export.
        subject: _,
    } = reader.clone().unwrap_or_default();
    present(json!({
        "kind": name_value(*kind, AccessKind::as_str_name, "ACCESS_KIND_"),
        "role": role,
        "pseudonym": pseudonym,
        "self": is_owner,
        "purpose": purpose,
        "country": country,
        "conversation_id": conversation_id,
        "recipient": recipient,
        "reads": reads,
        "open": open.then_some(true),
        "first_time": format_time(*first_time),
        "last_time": format_time(*last_time),
    }))
}

fn person(participant: &Participant) -> Value {
    let Participant {
        subject,
        kind,
        // Only states why the reference is empty.
        state: _,
    } = participant;
    let role = name_value(*kind, ParticipantKind::as_str_name, "PARTICIPANT_KIND_");
    present(json!({"subject": subject, "kind": role.map(str::to_lowercase)}))
}

pub(super) fn conversation(conversation: &Conversation) -> Value {
    let Conversation {
        id,
        profile,
        external_ref,
        title,
        participants,
        state,
        purposes,
        create_time,
        close_time,
        retention_class,
        former_participants: former,
        labels,
        fields,
        assignee,
        read_markers,
        // Counts other people's messages too.
        head_seq: _,
        // Only states why the title and the reference are empty.
        content_state: _,
        // It repeats the labels and the names of the fields.
        detail_purposes: _,
        // Only a creation returns them.
        lost_removals: _,
        after_loss: _,
    } = conversation;
    let people = |people: &[Participant]| people.iter().map(person).collect::<Value>();
    let markers = read_markers.iter().map(|ReadMarker { participant, seq }| {
        present(json!({"participant": participant.as_ref().map(person), "seq": seq}))
    });
    present(json!({
        "id": id,
        "ref": external_ref,
        "title": title,
        "profile": name_value(*profile, Profile::as_str_name, "PROFILE_"),
        "state": name_value(*state, ConversationState::as_str_name, "CONVERSATION_STATE_"),
        "participants": people(participants),
        "former_participants": (!former.is_empty()).then(|| people(former)),
        "assignee": assignee.as_ref().map(person),
        "read_markers": (!read_markers.is_empty()).then(|| markers.collect::<Value>()),
        "labels": (!labels.is_empty()).then_some(labels),
        "fields": (!fields.is_empty()).then_some(fields),
        "purposes": purposes,
        "retention_class": retention_class,
        "create_time": format_time(*create_time),
        "close_time": format_time(*close_time),
    }))
}

pub(super) fn message(conversation: &Conversation, message: &Message, files: &[Named]) -> Value {
    let Message {
        id,
        seq,
        time,
        author,
        parts,
        state,
        edits,
        edit_time,
        redaction,
        private,
        purpose_index,
        parent_message_id,
        annotation,
        // An export has the replies and annotations themselves.
        replies: _,
        annotations: _,
        more_annotations: _,
    } = message;
    let Redaction {
        reason,
        time: redact_time,
    } = redaction.unwrap_or_default();
    let author = author.as_ref().map(person).unwrap_or_default();
    let mut object = present(json!({
        "conversation_id": conversation.id,
        "id": id,
        "seq": seq,
        "time": format_time(*time),
        "from": author["kind"],
        "author": author["subject"],
        "state": name_state(*state),
        "purpose": conversation.purposes.get(*purpose_index as usize),
        "private": private.then_some(true),
        "parent_message_id": Some(parent_message_id).filter(|id| !id.is_empty()),
        "annotation": annotation.as_ref().map(|it| json!({"name": it.name, "value": it.value})),
        "edits": edits,
        "edit_time": format_time(*edit_time),
        "reason": name_value(reason, RedactionReason::as_str_name, "REDACTION_REASON_"),
        "redact_time": format_time(redact_time),
        "parts": parts.iter().map(|each| part(each, files)).collect::<Value>(),
    }));
    if message.state() == ContentState::Ok {
        let texts = parts.iter().filter_map(|part| match part.content.as_ref()? {
            Content::Text(text) => Some(text.as_str()),
            Content::Data(_) | Content::QuotedMessageId(_) | Content::Attachment(_) => None,
        });
        object["text"] = texts.collect::<Vec<_>>().join("\n").into();
    }
    object
}

fn part(part: &Part, files: &[Named]) -> Value {
    let Part {
        content,
        about,
        state,
    } = part;
    let mut object = present(json!({"state": name_state(*state)}));
    match content {
        None => {}
        Some(Content::Text(text)) => object["text"] = text.as_str().into(),
        Some(Content::Data(Data { content_type, value })) => {
            object["data"] = match std::str::from_utf8(value) {
                Ok(text) => json!({"content_type": content_type, "text": text}),
                Err(_) => json!({"content_type": content_type, "hex": hex(value)}),
            };
        }
        Some(Content::QuotedMessageId(id)) => object["quoted_message_id"] = id.as_str().into(),
        Some(Content::Attachment(each)) => object["attachment"] = attachment(each, file_of(files, each)),
    }
    if !about.is_empty() {
        object["about"] = about.clone().into();
    }
    object
}

pub(super) fn attachment(attachment: &Attachment, file: Option<&str>) -> Value {
    let Attachment {
        id,
        name,
        content_type,
        size,
    } = attachment;
    present(json!({
        "id": id,
        "name": name,
        "content_type": content_type,
        "bytes": size,
        "file": file.map(|file| format!("{ATTACHMENTS}/{file}")),
    }))
}
