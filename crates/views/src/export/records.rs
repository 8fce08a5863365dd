//! Words a person's records, conversations and messages as HTML. As in `lines`, messages are destructured
//! without `..`.

use eunoe_client::accountability_types::{Access, AccessKind, Accessor};
use eunoe_client::types::part::Content;
use eunoe_client::types::{
    Attachment, Attribute, AutomatedDecision, Case, CaseKind, CaseOutcome, ConsentMethod, ContentState,
    Conversation, Data, Message, NoticeShown, Part, Participant, ParticipantKind, PurposeDecision,
    PurposeState, Restriction, RestrictionGround,
};
use maud::{Html, html};

use super::attachments::{Named, file_of};
use super::html::{attachment, block, card, details, join, list};
use crate::language::Language;
use crate::page::html::inline;

pub(super) fn notice_shown(l: Language, shown: &NoticeShown) -> Html {
    let NoticeShown {
        notice,
        version,
        time: at,
        purposes,
    } = shown;
    let heading =
        html! { (l.text("notice")) " " (l.with("version", &[inline(notice), html! { (version) }])) };
    card(
        heading,
        [
            (l.text("shown"), l.time(*at)),
            (l.text("purposes"), list(purposes)),
        ],
    )
}

pub(super) fn decision(l: Language, decision: &PurposeDecision) -> Html {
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
        imported,
    } = decision;
    let state = html! { (l.text(PurposeState::try_from(*state).unwrap_or_default().as_str_name())) };
    let notice = html! { @if !notice.is_empty() { (l.with("version", &[inline(notice), html! { (notice_version) }])) } };
    let rows = [
        (l.text("when"), l.time(*at)),
        (
            l.text("how"),
            html! { (l.text(ConsentMethod::try_from(*method).unwrap_or_default().as_str_name())) },
        ),
        (l.text("notice"), notice),
        (l.text("evidence"), block(evidence)),
        (
            l.text("recorded_in"),
            html! { @if *imported { (l.text("earlier_system")) } },
        ),
        (l.text("request_number"), inline(case_id)),
    ];
    card(l.with("purpose_state", &[inline(purpose), state]), rows)
}

pub(super) fn restriction(l: Language, restriction: &Restriction) -> Html {
    let Restriction {
        ground,
        time: at,
        lift_time,
    } = restriction;
    let ground = html! { (l.text(RestrictionGround::try_from(*ground).unwrap_or_default().as_str_name())) };
    let rows = [
        (l.text("ground"), ground),
        (l.text("from"), l.time(*at)),
        (l.text("until"), l.time(*lift_time)),
    ];
    card(html! { (l.text("restriction")) }, rows)
}

pub(super) fn automated_decision(l: Language, decision: &AutomatedDecision) -> Html {
    let AutomatedDecision {
        purpose,
        outcome,
        logic,
        time: at,
    } = decision;
    let rows = [
        (l.text("when"), l.time(*at)),
        (l.text("result"), block(outcome)),
        (l.text("logic"), block(logic)),
    ];
    card(l.with("decision_for", &[inline(purpose)]), rows)
}

pub(super) fn attribute(l: Language, attribute: &Attribute) -> Html {
    let Attribute {
        name,
        value,
        purpose,
        time: at,
        replaced,
        // Set only in requests.
        form_text: _,
        submitted: _,
    } = attribute;
    let rows = [
        (l.text("value"), block(value)),
        (l.text("purpose"), inline(purpose)),
        (l.text("stored"), l.time(*at)),
    ];
    match replaced {
        true => card(l.with("replaced_value", &[inline(name)]), rows),
        false => card(inline(name), rows),
    }
}

pub(super) fn case(l: Language, case: &Case) -> Html {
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
        file_number,
        // Only in data.jsonl.
        subject: _,
        action_time: _,
        time_zone: _,
        extended_late: _,
    } = case;
    let outcome = l.text(CaseOutcome::try_from(*outcome).unwrap_or_default().as_str_name());
    let status = html! {
        @if outcome.is_empty() { (l.text("open")) } @else { (outcome) }
        @if *overdue { (l.text("late")) }
    };
    let rows = [
        (l.text("request_number"), inline(id)),
        (l.text("file_number"), inline(file_number)),
        (l.text("status"), status),
        (l.text("purpose"), inline(purpose)),
        (l.text("description"), block(note)),
        (l.text("received"), l.time(*receive_time)),
        (l.text("deadline"), l.time(*due_time)),
        (l.text("extended"), l.time(*extend_time)),
        (l.text("extension_reason"), block(extension_reason)),
        (l.text("closed"), l.time(*close_time)),
        (l.text("explanation"), block(ground)),
        (l.text("reviewer"), inline(reviewer)),
    ];
    let kind = html! { (l.text(CaseKind::try_from(*kind).unwrap_or_default().as_str_name())) };
    card(l.with("request", &[kind]), rows)
}

pub(super) fn access(l: Language, access: &Access) -> Html {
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
    let heading = l.text(AccessKind::try_from(*kind).unwrap_or_default().as_str_name());
    let Accessor {
        role,
        pseudonym,
        is_owner,
        // Another person's data, which the cluster does not export.
        subject: _,
    } = reader.clone().unwrap_or_default();
    let who = match (is_owner, pseudonym.as_str()) {
        (true, _) => html! { (l.text("you")) },
        (false, "") => l.role(&role),
        (false, number) => l.with("numbered", &[l.role(&role), inline(number)]),
    };
    let rows = [
        (l.text("by"), who),
        (l.text("shared_with"), inline(recipient)),
        (l.text("purpose"), inline(purpose)),
        (l.text("country"), inline(country)),
        (l.text("conversation_id"), inline(conversation_id)),
        (l.text("first"), l.time(*first_time)),
        (
            if *open {
                l.text("last_open")
            } else {
                l.text("last")
            },
            l.time(*last_time),
        ),
        (
            if *open {
                l.text("times_open")
            } else {
                l.text("times")
            },
            html! { (reads) },
        ),
    ];
    card(html! { (heading) }, rows)
}

/// Formats the heading of a conversation. `subject` is the person's reference.
pub(super) fn conversation(l: Language, number: u64, conversation: &Conversation, subject: &str) -> Html {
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
        // It repeats the labels and the names of the fields.
        detail_purposes: _,
        // Only a creation returns them.
        lost_removals: _,
        after_loss: _,
    } = conversation;
    let people = |people: &[Participant]| join(people.iter().map(|each| person(l, each, subject)));
    let fields = fields
        .iter()
        .map(|(name, value)| inline(&format!("{name}: {value}")));
    let rows = [
        (l.text("title"), inline(title)),
        (l.text("reference"), inline(external_ref)),
        (l.text("conversation_id"), inline(id)),
        (l.text("participants"), people(participants)),
        (l.text("former"), people(former_participants)),
        (l.text("assignee"), people(assignee.as_slice())),
        (l.text("labels"), list(labels)),
        (l.text("fields"), join(fields)),
        (l.text("started"), l.time(*create_time)),
        (l.text("closed"), l.time(*close_time)),
        (l.text("purposes"), list(purposes)),
        (l.text("retention_rule"), l.retention_class(retention_class)),
    ];
    html! { h3 class="conversation" { (l.with("conversation", &[html! { (number) }])) } (details(rows)) }
}

fn person(l: Language, participant: &Participant, subject: &str) -> Html {
    let Participant {
        subject: reference,
        kind,
        // Only states why the reference is empty.
        state: _,
    } = participant;
    let kind = ParticipantKind::try_from(*kind).unwrap_or_default().as_str_name();
    // The cluster replaces the reference of another person with their kind in English and a number.
    let number = reference
        .split_once(' ')
        .filter(|(word, _)| *word == Language::En.text(kind));
    match (reference.as_str(), number) {
        ("", _) => l.with("unnamed", &[html! { (l.text(kind)) }]),
        (reference, _) if reference == subject => html! { (l.text("you")) },
        (_, Some((_, number))) => inline(&format!("{} {number}", l.text(kind))),
        (reference, None) => inline(reference),
    }
}

pub(super) fn message(l: Language, message: &Message, subject: &str, files: &[Named]) -> Html {
    let Message {
        id,
        time: at,
        author,
        parts,
        state,
        edits,
        private,
        parent_message_id,
        annotation,
        // An export has the replies and annotations themselves.
        replies: _,
        annotations: _,
        more_annotations: _,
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
                strong { (person(l, &author, subject)) } " " (l.time(*at))
                @if *private { " " (l.text("private_note")) }
                @if *edits > 0 { " " (l.text("edited")) }
            }
            @if !parent_message_id.is_empty() {
                p class="note" { (l.with(if annotation.is_some() { "annotates" } else { "replies_to" }, &[link_to(l, parent_message_id)])) }
            }
            @if let Some(it) = annotation.as_ref().filter(|it| !it.name.is_empty()) {
                p { (inline(&it.name)) ": " @if it.value.is_empty() { (l.text("taken_back")) } @else { (inline(&it.value)) } }
            } @else if has_content {
                @for each in parts { (part(l, each, files)) }
            } @else {
                (absent(l, *state))
            }
        }
        "\n"
    }
}

fn link_to(l: Language, id: &str) -> Html {
    html! { a href={ "#" (anchor(id)) } { (l.text("earlier_message")) } }
}

fn anchor(id: &str) -> String {
    let digits: String = id.chars().filter(char::is_ascii_hexdigit).collect();
    format!("m-{digits}")
}

fn part(l: Language, part: &Part, files: &[Named]) -> Html {
    let Part {
        content,
        state,
        // Only in data.jsonl.
        about: _,
    } = part;
    match content {
        None => absent(l, *state),
        Some(Content::Text(text)) => block(text),
        Some(Content::Data(Data { content_type, value })) => html! {
            p class="note" {
                (l.with("data_part", &[inline(content_type), html! { (value.len()) }]))
            }
            (block(std::str::from_utf8(value).unwrap_or_default()))
        },
        Some(Content::QuotedMessageId(id)) => html! {
            p class="note" { (l.with("quotes", &[link_to(l, id)])) }
        },
        Some(Content::Attachment(each)) => {
            let Attachment {
                name,
                size,
                // Only in data.jsonl.
                id: _,
                content_type: _,
            } = each;
            let link = file_of(files, each)
                .map(|file| attachment(l, file))
                .unwrap_or_default();
            html! { p { (l.with("file", &[inline(name), html! { (size) }, link])) } }
        }
    }
}

/// Formats an upload that no message refers to.
pub(super) fn upload(l: Language, file: &str) -> Html {
    html! { p { (attachment(l, file)) } "\n" }
}

fn absent(l: Language, state: i32) -> Html {
    let reason = l.text(ContentState::try_from(state).unwrap_or_default().as_str_name());
    html! { p class="note" { (reason) } }
}
