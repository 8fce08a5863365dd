//! Formats decisions, cleanups and cases as JSON and as text. The JSON is a stable interface: fields may be
//! added, but never changed.

use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::output::printable;
use eunoe_client::types::{
    Case, CaseOutcome, CaseStep, Cleanup, ConsentMethod, IdentityMethod, PurposeDecision,
};
use serde_json::{Map, Value};

fn state(decision: &PurposeDecision) -> &'static str {
    short(decision.state().as_str_name(), "PURPOSE_STATE_")
}

fn method(decision: &PurposeDecision) -> &'static str {
    match decision.method() == ConsentMethod::Unspecified {
        true => "",
        false => short(decision.method().as_str_name(), "CONSENT_METHOD_"),
    }
}

/// Formats a decision about a purpose as JSON.
pub(super) fn decision_json(decision: &PurposeDecision) -> Map<String, Value> {
    let mut json = object([
        ("purpose", decision.purpose.clone().into()),
        ("state", state(decision).into()),
    ]);
    insert_time(&mut json, "time_ms", decision.time.as_ref());
    if !decision.notice.is_empty() {
        insert_text(&mut json, "notice", &decision.notice);
        json.insert("notice_version".to_owned(), decision.notice_version.into());
    }
    insert_text(&mut json, "method", method(decision));
    insert_text(&mut json, "evidence", &decision.evidence);
    insert_text(&mut json, "case", &decision.case_id);
    json.extend(decision.imported.then(|| ("imported".to_owned(), true.into())));
    json.extend(decision.paused.then(|| ("paused".to_owned(), true.into())));
    json
}

/// Formats a decision about a purpose as one line of text.
pub(super) fn decision_text(decision: &PurposeDecision) -> String {
    let time = time_text(decision.time.as_ref());
    let mut line = format!("{}  {}  {time}", decision.purpose, state(decision));
    if !decision.notice.is_empty() {
        let notice = &decision.notice;
        let version = decision.notice_version;
        let method = spelling(method(decision));
        line.push_str(&format!("  by {method}, notice {notice} version {version}"));
    }
    if decision.imported {
        line.push_str("  imported");
    }
    if decision.paused {
        line.push_str("  paused: the purpose has changed since");
    }
    if !decision.case_id.is_empty() {
        line.push_str(&format!("  case {}", decision.case_id));
    }
    printable(&line)
}

/// Formats a decision and what it removed as JSON.
pub(super) fn ending_json(decision: &PurposeDecision, cleanup: &Cleanup) -> Map<String, Value> {
    let mut json = decision_json(decision);
    json.extend(object([
        ("erasures", cleanup.key_erasure_ids.clone().into()),
        ("erased_conversations", cleanup.erased_conversations.into()),
        ("redacted_messages", cleanup.redacted_messages.into()),
        ("deleted_attributes", cleanup.deleted_attributes.into()),
        ("pending", cleanup.pending.into()),
    ]));
    json
}

/// Formats a decision as one line, followed by a line for each kind of data that it removed.
pub(super) fn ending_text(decision: &PurposeDecision, cleanup: &Cleanup) -> String {
    let mut lines = vec![decision_text(decision)];
    let erasures = cleanup.key_erasure_ids.iter();
    lines.extend(erasures.map(|id| format!("erasure of the purpose's key: {id}")));
    if cleanup.erased_conversations > 0 {
        lines.push(format!("conversations erased: {}", cleanup.erased_conversations));
    }
    if cleanup.deleted_attributes > 0 {
        lines.push(format!("attributes deleted: {}", cleanup.deleted_attributes));
    }
    if cleanup.redacted_messages > 0 {
        lines.push(format!(
            "messages redacted: {}. They had no key for the purpose, so older backups keep them until the \
             person is erased or they expire",
            cleanup.redacted_messages
        ));
    }
    if cleanup.pending {
        lines.push(
            "some data is not removed yet, for example because of a legal hold. The cluster removes it later"
                .to_owned(),
        );
    }
    lines.join("\n")
}

fn kind(case: &Case) -> &'static str {
    short(case.kind().as_str_name(), "CASE_KIND_")
}

/// Returns `None` while the case is open.
fn outcome(case: &Case) -> Option<&'static str> {
    let outcome = case.outcome();
    (outcome != CaseOutcome::Unspecified).then(|| short(outcome.as_str_name(), "CASE_OUTCOME_"))
}

/// Formats a case as JSON. The subject and the notes are omitted once the person is erased.
pub(super) fn case_json(case: &Case) -> Map<String, Value> {
    let state = outcome(case).map_or("OPEN", |_| "CLOSED");
    let mut json = object([
        ("case", case.id.clone().into()),
        ("kind", kind(case).into()),
        ("state", state.into()),
        ("overdue", case.overdue.into()),
    ]);
    insert_text(&mut json, "outcome", outcome(case).unwrap_or_default());
    insert_text(&mut json, "subject", &case.subject);
    insert_text(&mut json, "purpose", &case.purpose);
    insert_text(&mut json, "time_zone", &case.time_zone);
    insert_text(&mut json, "file_number", &case.file_number);
    json.extend(
        case.extended_late
            .then(|| ("extended_late".to_owned(), true.into())),
    );
    insert_text(&mut json, "note", &case.note);
    insert_text(&mut json, "extension_reason", &case.extension_reason);
    insert_text(&mut json, "ground", &case.ground);
    insert_text(&mut json, "reviewer", &case.reviewer);
    insert_time(&mut json, "received_at_ms", case.receive_time.as_ref());
    insert_time(&mut json, "due_at_ms", case.due_time.as_ref());
    insert_time(&mut json, "extended_at_ms", case.extend_time.as_ref());
    insert_time(&mut json, "acted_at_ms", case.action_time.as_ref());
    insert_time(&mut json, "closed_at_ms", case.close_time.as_ref());
    json
}

fn step_kind(step: &CaseStep) -> &'static str {
    short(step.kind().as_str_name(), "CASE_STEP_KIND_")
}

/// Formats a step of a case as JSON.
pub(super) fn step_json(step: &CaseStep) -> Value {
    let mut json = object([
        ("kind", step_kind(step).into()),
        ("role", step.role.clone().into()),
    ]);
    insert_time(&mut json, "time_ms", step.time.as_ref());
    insert_text(&mut json, "actor", &step.actor);
    insert_text(&mut json, "erasure", &step.erasure_id);
    if step.identity_method() != IdentityMethod::Unspecified {
        insert_text(
            &mut json,
            "method",
            short(step.identity_method().as_str_name(), "IDENTITY_METHOD_"),
        );
    }
    json.into()
}

/// Formats a step of a case as one line of text.
pub(super) fn step_text(step: &CaseStep) -> String {
    let time = time_text(step.time.as_ref());
    let kind = step_kind(step);
    printable(
        format!(
            "{time}  {kind}  by {} {}  {}",
            step.role, step.actor, step.erasure_id
        )
        .trim_end(),
    )
}

/// Formats a case as one line of text.
pub(super) fn case_text(case: &Case) -> String {
    let subject = match case.subject.as_str() {
        "" => "[ERASED]",
        subject => subject,
    };
    let state = outcome(case).unwrap_or("OPEN");
    let due = time_text(case.due_time.as_ref());
    let extended = match (case.extend_time, case.extended_late) {
        (None, _) => "",
        (Some(_), false) => " (extended)",
        (Some(_), true) => " (extended late)",
    };
    let overdue = if case.overdue { "  OVERDUE" } else { "" };
    let id = &case.id;
    let kind = kind(case);
    let number = match case.file_number.as_str() {
        "" => String::new(),
        number => format!("  file {number}"),
    };
    printable(&format!(
        "{id}  {kind}  {subject}  {state}  due {due}{extended}{overdue}{number}"
    ))
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::{CaseKind, PurposeState};
    use serde_json::json;

    use eunoe_client::types::Timestamp;

    use super::*;

    #[test]
    fn a_withdrawal_lists_its_erasures_and_states_what_backups_keep() {
        let decision = PurposeDecision {
            purpose: "marketing".to_owned(),
            state: PurposeState::Withdrawn.into(),
            time: Some(Timestamp { seconds: 1, nanos: 0 }),
            ..Default::default()
        };
        let mut cleanup = Cleanup {
            key_erasure_ids: vec!["0e".to_owned()],
            ..Default::default()
        };
        assert_eq!(
            Value::from(ending_json(&decision, &cleanup)),
            json!({
                "purpose": "marketing", "state": "WITHDRAWN", "time_ms": 1000, "erasures": ["0e"],
                "erased_conversations": 0, "redacted_messages": 0, "deleted_attributes": 0, "pending": false,
            })
        );
        assert_eq!(
            ending_text(&decision, &cleanup),
            "marketing  WITHDRAWN  1970-01-01T00:00:01Z\nerasure of the purpose's key: 0e"
        );
        cleanup.redacted_messages = 2;
        assert!(ending_text(&decision, &cleanup).contains("older backups keep them"));
    }

    #[test]
    fn the_case_of_an_erased_person_has_no_subject() {
        let case = Case {
            id: "0c".to_owned(),
            kind: CaseKind::Erasure.into(),
            outcome: CaseOutcome::Fulfilled.into(),
            due_time: Some(Timestamp { seconds: 2, nanos: 0 }),
            ..Default::default()
        };
        assert_eq!(
            Value::from(case_json(&case)),
            json!({
                "case": "0c", "kind": "ERASURE", "state": "CLOSED", "outcome": "FULFILLED",
                "overdue": false, "due_at_ms": 2000,
            })
        );
        assert_eq!(
            case_text(&case),
            "0c  ERASURE  [ERASED]  FULFILLED  due 1970-01-01T00:00:02Z"
        );
    }
}
