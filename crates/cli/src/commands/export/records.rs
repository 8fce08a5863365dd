//! Words a person's records, conversations and messages as HTML.

use eunoe_client::accountability_types::{Access, AccessKind};
use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Attribute, AutomatedDecision, Case, ContentState, Conversation, Message, NoticeShown, Part, Participant,
    PurposeDecision, Restriction,
};

use super::attachments::{Named, file_of};
use super::html::{self, block, card, details, inline, list, time, words};

pub(super) fn notice_shown(shown: &NoticeShown) -> String {
    let heading = format!(
        "Privacy notice {}, version {}",
        inline(&shown.notice),
        shown.version
    );
    card(
        &heading,
        &[
            ("Shown to you", time(shown.time)),
            ("Purposes", list(&shown.purposes)),
        ],
    )
}

pub(super) fn decision(decision: &PurposeDecision) -> String {
    let state = words(decision.state().as_str_name(), "PURPOSE_STATE_");
    let notice = match decision.notice.as_str() {
        "" => String::new(),
        notice => format!("{}, version {}", inline(notice), decision.notice_version),
    };
    let rows = [
        ("When", time(decision.time)),
        ("How", words(decision.method().as_str_name(), "CONSENT_METHOD_")),
        ("Privacy notice", notice),
        ("Evidence", block(&decision.evidence)),
        ("Request number", inline(&decision.case_id)),
    ];
    card(&format!("Purpose {}: {state}", inline(&decision.purpose)), &rows)
}

pub(super) fn restriction(restriction: &Restriction) -> String {
    let rows = [
        (
            "Ground",
            words(restriction.ground().as_str_name(), "RESTRICTION_GROUND_"),
        ),
        ("From", time(restriction.time)),
        ("Until", time(restriction.lift_time)),
    ];
    card("Restriction of use", &rows)
}

pub(super) fn automated_decision(decision: &AutomatedDecision) -> String {
    let rows = [
        ("When", time(decision.time)),
        ("Result", block(&decision.outcome)),
        ("How it was decided", block(&decision.logic)),
    ];
    card(
        &format!("Decision for the purpose {}", inline(&decision.purpose)),
        &rows,
    )
}

pub(super) fn attribute(attribute: &Attribute) -> String {
    let rows = [
        ("Value", block(&attribute.value)),
        ("Purpose", inline(&attribute.purpose)),
        ("Stored", time(attribute.time)),
    ];
    card(&inline(&attribute.name), &rows)
}

pub(super) fn case(case: &Case) -> String {
    let mut outcome = words(case.outcome().as_str_name(), "CASE_OUTCOME_");
    if outcome.is_empty() {
        outcome.push_str("open");
    }
    if case.overdue {
        outcome.push_str(", after the deadline");
    }
    let rows = [
        ("Request number", inline(&case.id)),
        ("Status", outcome),
        ("Purpose", inline(&case.purpose)),
        ("Description", block(&case.note)),
        ("Received", time(case.receive_time)),
        ("Deadline", time(case.due_time)),
        ("Extended", time(case.extend_time)),
        ("Reason for the extension", block(&case.extension_reason)),
        ("Closed", time(case.close_time)),
        ("Explanation", block(&case.ground)),
        ("Reviewed by", inline(&case.reviewer)),
    ];
    card(
        &format!("Request: {}", words(case.kind().as_str_name(), "CASE_KIND_")),
        &rows,
    )
}

pub(super) fn access(access: &Access) -> String {
    let heading = match access.kind() {
        AccessKind::Conversation => "A conversation was read",
        AccessKind::Attributes => "Details about you were read",
        AccessKind::Export => "A copy of your data was made",
        AccessKind::Disclosure => "Details about you were shared",
        AccessKind::Unspecified => "Your data was read",
    };
    let reader = access.reader.clone().unwrap_or_default();
    let who = match (reader.is_owner, reader.pseudonym.as_str()) {
        (true, _) => "You".to_owned(),
        (false, "") => format!("Role {}", inline(&reader.role)),
        (false, pseudonym) => format!("Role {}, number {}", inline(&reader.role), inline(pseudonym)),
    };
    let rows = [
        ("By", who),
        ("Shared with", inline(&access.recipient)),
        ("Purpose", inline(&access.purpose)),
        ("Country code", inline(&access.country)),
        ("Conversation id", inline(&access.conversation_id)),
        ("First", time(access.first_time)),
        ("Last", time(access.last_time)),
        ("Times", access.reads.to_string()),
    ];
    card(heading, &rows)
}

/// Formats the heading of a conversation. `subject` is the person's reference.
pub(super) fn conversation(number: u64, conversation: &Conversation, subject: &str) -> String {
    let people =
        |people: &[Participant]| Vec::from_iter(people.iter().map(|each| person(each, subject))).join(", ");
    let fields = conversation.fields.iter();
    let fields = Vec::from_iter(fields.map(|(name, value)| format!("{name}: {value}")));
    let rows = [
        ("Title", inline(&conversation.title)),
        ("Reference", inline(&conversation.external_ref)),
        ("Conversation id", inline(&conversation.id)),
        ("Participants", people(&conversation.participants)),
        ("Former participants", people(&conversation.former_participants)),
        ("Labels", list(&conversation.labels)),
        ("Further details", list(&fields)),
        ("Started", time(conversation.create_time)),
        ("Closed", time(conversation.close_time)),
        ("Purposes", list(&conversation.purposes)),
        ("Retention rule", inline(&conversation.retention_class)),
    ];
    format!(
        "<h3 class=\"conversation\">Conversation {number}</h3>{}",
        details(&rows)
    )
}

fn person(participant: &Participant, subject: &str) -> String {
    match participant.subject.as_str() {
        "" => format!(
            "Unnamed {}",
            words(participant.kind().as_str_name(), "PARTICIPANT_KIND_")
        ),
        reference if reference == subject => "You".to_owned(),
        reference => inline(reference),
    }
}

pub(super) fn message(message: &Message, subject: &str, files: &[Named]) -> String {
    let author = message.author.clone().unwrap_or_default();
    let class = if author.subject == subject {
        "message own"
    } else {
        "message"
    };
    let edited = if message.edits > 0 { " (edited)" } else { "" };
    let note = if message.private {
        " (private note, not shown in the chat)"
    } else {
        ""
    };
    let marks = format!("{note}{edited}");
    let content = if message.parts.iter().any(|part| part.content.is_some()) {
        message.parts.iter().map(|each| part(each, files)).collect()
    } else {
        absent(message.state())
    };
    format!(
        "<div class=\"{class}\" id=\"m-{}\"><p class=\"by\"><strong>{}</strong> {}{marks}</p>{content}</div>\n",
        anchor(&message.id),
        person(&author, subject),
        time(message.time)
    )
}

fn anchor(id: &str) -> String {
    id.chars().filter(char::is_ascii_hexdigit).collect()
}

fn part(part: &Part, files: &[Named]) -> String {
    match &part.content {
        None => absent(part.state()),
        Some(Content::Text(text)) => block(text),
        Some(Content::Data(data)) => format!(
            "<p class=\"note\">Data of type {}, {} bytes. It is also in data.jsonl.</p>{}",
            inline(&data.content_type),
            data.value.len(),
            block(std::str::from_utf8(&data.value).unwrap_or_default())
        ),
        Some(Content::QuotedMessageId(id)) => {
            format!(
                "<p class=\"note\">Quotes <a href=\"#m-{}\">an earlier message</a>.</p>",
                anchor(id)
            )
        }
        Some(Content::Attachment(attachment)) => format!(
            "<p>File {}, {} bytes: {}</p>",
            inline(&attachment.name),
            attachment.size,
            file_of(files, attachment)
                .map(html::attachment)
                .unwrap_or_default()
        ),
    }
}

fn absent(state: ContentState) -> String {
    let reason = match state {
        ContentState::Withheld => "Left out of this copy.",
        ContentState::Erased => "Erased or expired.",
        ContentState::Redacted => "Removed from the conversation.",
        ContentState::PartlyErased => "Erased or left out of this copy.",
        ContentState::Unspecified | ContentState::Ok => "No content.",
    };
    format!("<p class=\"note\">{reason}</p>")
}
