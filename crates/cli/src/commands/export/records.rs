//! Words a person's records, conversations and messages as HTML. As in `lines`, messages are destructured
//! without `..`.

use eunoe_client::accountability_types::{Access, AccessKind, Accessor};
use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Attachment, Attribute, AutomatedDecision, Case, CaseKind, CaseOutcome, ConsentMethod, ContentState,
    Conversation, Data, Message, NoticeShown, Part, Participant, ParticipantKind, PurposeDecision,
    PurposeState, Restriction, RestrictionGround,
};
use maud::{Markup, html};

use super::attachments::{Named, file_of};
use super::html::{attachment, block, card, details, inline, join, list, time, words};

pub(super) fn notice_shown(shown: &NoticeShown) -> Markup {
    let NoticeShown {
        notice,
        version,
        time: at,
        purposes,
    } = shown;
    let heading = html! { "Privacy notice " (inline(notice)) ", version " (version) };
    card(
        heading,
        &[("Shown to you", time(*at)), ("Purposes", list(purposes))],
    )
}

pub(super) fn decision(decision: &PurposeDecision) -> Markup {
    let PurposeDecision {
        purpose,
        state,
        time: at,
        notice,
        notice_version,
        method,
        evidence,
        case_id,
        // Only in data.jsonl.
        paused: _,
    } = decision;
    let state = words(*state, PurposeState::as_str_name, "PURPOSE_STATE_");
    let notice = html! { @if !notice.is_empty() { (inline(notice)) ", version " (notice_version) } };
    let rows = [
        ("When", time(*at)),
        (
            "How",
            words(*method, ConsentMethod::as_str_name, "CONSENT_METHOD_"),
        ),
        ("Privacy notice", notice),
        ("Evidence", block(evidence)),
        ("Request number", inline(case_id)),
    ];
    card(html! { "Purpose " (inline(purpose)) ": " (state) }, &rows)
}

pub(super) fn restriction(restriction: &Restriction) -> Markup {
    let Restriction {
        ground,
        time: at,
        lift_time,
    } = restriction;
    let ground = words(*ground, RestrictionGround::as_str_name, "RESTRICTION_GROUND_");
    let rows = [
        ("Ground", ground),
        ("From", time(*at)),
        ("Until", time(*lift_time)),
    ];
    card(html! { "Restriction of use" }, &rows)
}

pub(super) fn automated_decision(decision: &AutomatedDecision) -> Markup {
    let AutomatedDecision {
        purpose,
        outcome,
        logic,
        time: at,
    } = decision;
    let rows = [
        ("When", time(*at)),
        ("Result", block(outcome)),
        ("How it was decided", block(logic)),
    ];
    card(html! { "Decision for the purpose " (inline(purpose)) }, &rows)
}

pub(super) fn attribute(attribute: &Attribute) -> Markup {
    let Attribute {
        name,
        value,
        purpose,
        time: at,
        // Set only in requests.
        form_text: _,
        submitted: _,
    } = attribute;
    let rows = [
        ("Value", block(value)),
        ("Purpose", inline(purpose)),
        ("Stored", time(*at)),
    ];
    card(inline(name), &rows)
}

pub(super) fn case(case: &Case) -> Markup {
    let Case {
        id,
        kind,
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
        // Only in data.jsonl.
        subject: _,
        action_time: _,
        time_zone: _,
        extended_late: _,
    } = case;
    let outcome = words(*outcome, CaseOutcome::as_str_name, "CASE_OUTCOME_");
    let status = html! {
        @if outcome.0.is_empty() { "open" } @else { (outcome) }
        @if *overdue { ", after the deadline" }
    };
    let rows = [
        ("Request number", inline(id)),
        ("Status", status),
        ("Purpose", inline(purpose)),
        ("Description", block(note)),
        ("Received", time(*receive_time)),
        ("Deadline", time(*due_time)),
        ("Extended", time(*extend_time)),
        ("Reason for the extension", block(extension_reason)),
        ("Closed", time(*close_time)),
        ("Explanation", block(ground)),
        ("Reviewed by", inline(reviewer)),
    ];
    let kind = words(*kind, CaseKind::as_str_name, "CASE_KIND_");
    card(html! { "Request: " (kind) }, &rows)
}

pub(super) fn access(access: &Access) -> Markup {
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
    let heading = match AccessKind::try_from(*kind).unwrap_or_default() {
        AccessKind::Conversation => "A conversation was read",
        AccessKind::Attributes => "Details about you were read",
        AccessKind::Export => "A copy of your data was made",
        AccessKind::Disclosure => "Details about you were shared",
        AccessKind::Lookup => "You were looked up, without any content",
        AccessKind::Unspecified => "Your data was read",
    };
    let Accessor {
        role,
        pseudonym,
        is_owner,
        // Another person's data, which the cluster does not export.
        subject: _,
    } = reader.clone().unwrap_or_default();
    let who = match (is_owner, pseudonym.as_str()) {
        (true, _) => html! { "You" },
        (false, "") => html! { "Role " (inline(&role)) },
        (false, number) => html! { "Role " (inline(&role)) ", number " (inline(number)) },
    };
    let rows = [
        ("By", who),
        ("Shared with", inline(recipient)),
        ("Purpose", inline(purpose)),
        ("Country code", inline(country)),
        ("Conversation id", inline(conversation_id)),
        ("First", time(*first_time)),
        (
            if *open { "Last, at the latest" } else { "Last" },
            time(*last_time),
        ),
        (if *open { "Times, at least" } else { "Times" }, html! { (reads) }),
    ];
    card(html! { (heading) }, &rows)
}

/// Formats the heading of a conversation. `subject` is the person's reference.
pub(super) fn conversation(number: u64, conversation: &Conversation, subject: &str) -> Markup {
    let Conversation {
        id,
        external_ref,
        title,
        participants,
        purposes,
        create_time,
        close_time,
        retention_class,
        former_participants,
        labels,
        fields,
        assignee,
        // Only in data.jsonl. The page does not number the messages.
        read_markers: _,
        profile: _,
        state: _,
        // Counts other people's messages too.
        head_seq: _,
        // Only states why the title and the reference are empty.
        content_state: _,
    } = conversation;
    let people = |people: &[Participant]| join(people.iter().map(|each| person(each, subject)));
    let fields = fields
        .iter()
        .map(|(name, value)| inline(&format!("{name}: {value}")));
    let rows = [
        ("Title", inline(title)),
        ("Reference", inline(external_ref)),
        ("Conversation id", inline(id)),
        ("Participants", people(participants)),
        ("Former participants", people(former_participants)),
        ("Assigned to", people(assignee.as_slice())),
        ("Labels", list(labels)),
        ("Further details", join(fields)),
        ("Started", time(*create_time)),
        ("Closed", time(*close_time)),
        ("Purposes", list(purposes)),
        ("Retention rule", inline(retention_class)),
    ];
    html! { h3 class="conversation" { "Conversation " (number) } (details(&rows)) }
}

fn person(participant: &Participant, subject: &str) -> Markup {
    let Participant {
        subject: reference,
        kind,
        // Only states why the reference is empty.
        state: _,
    } = participant;
    match reference.as_str() {
        "" => html! { "Unnamed " (words(*kind, ParticipantKind::as_str_name, "PARTICIPANT_KIND_")) },
        reference if reference == subject => html! { "You" },
        reference => inline(reference),
    }
}

pub(super) fn message(message: &Message, subject: &str, files: &[Named]) -> Markup {
    let Message {
        id,
        time: at,
        author,
        parts,
        state,
        edits,
        private,
        // Only in data.jsonl.
        seq: _,
        edit_time: _,
        redaction: _,
        purpose_index: _,
    } = message;
    let author = author.clone().unwrap_or_default();
    let class = if author.subject == subject {
        "message own"
    } else {
        "message"
    };
    let has_content = parts.iter().any(|part| part.content.is_some());
    html! {
        div class=(class) id=(anchor(id)) {
            p class="by" {
                strong { (person(&author, subject)) } " " (time(*at))
                @if *private { " (private note, not shown in the chat)" }
                @if *edits > 0 { " (edited)" }
            }
            @if has_content {
                @for each in parts { (part(each, files)) }
            } @else {
                (absent(*state))
            }
        }
        "\n"
    }
}

fn anchor(id: &str) -> String {
    let digits: String = id.chars().filter(char::is_ascii_hexdigit).collect();
    format!("m-{digits}")
}

fn part(part: &Part, files: &[Named]) -> Markup {
    let Part {
        content,
        state,
        // Only in data.jsonl.
        about: _,
    } = part;
    match content {
        None => absent(*state),
        Some(Content::Text(text)) => block(text),
        Some(Content::Data(Data { content_type, value })) => html! {
            p class="note" {
                "Data of type " (inline(content_type)) ", " (value.len()) " bytes. It is also in data.jsonl."
            }
            (block(std::str::from_utf8(value).unwrap_or_default()))
        },
        Some(Content::QuotedMessageId(id)) => html! {
            p class="note" { "Quotes " a href={ "#" (anchor(id)) } { "an earlier message" } "." }
        },
        Some(Content::Attachment(each)) => {
            let Attachment {
                name,
                size,
                // Only in data.jsonl.
                id: _,
                content_type: _,
            } = each;
            let link = file_of(files, each).map(attachment).unwrap_or_default();
            html! { p { "File " (inline(name)) ", " (size) " bytes: " (link) } }
        }
    }
}

/// Formats an upload that no message refers to.
pub(super) fn upload(file: &str) -> Markup {
    html! { p { (attachment(file)) } "\n" }
}

fn absent(state: i32) -> Markup {
    let reason = match ContentState::try_from(state).unwrap_or_default() {
        ContentState::Withheld => "Left out of this copy.",
        ContentState::Erased => "Erased or expired.",
        ContentState::Redacted => "Removed from the conversation.",
        ContentState::PartlyErased => "Erased or left out of this copy.",
        ContentState::Unspecified | ContentState::Ok => "No content.",
    };
    html! { p class="note" { (reason) } }
}
