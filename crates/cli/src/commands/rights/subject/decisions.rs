//! `eunoe subject object|complete|decision|review`

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_time, object, time_text};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use eunoe_client::types::{
    AutomatedDecision, Cleanup, CompletePurposeRequest, ObjectToPurposeRequest, PurposeDecision,
    RecordDecisionRequest, RequestReviewRequest,
};

use super::args::{DecisionArgs, NoteArgs};
use crate::commands::rights::show::{ending_json, ending_text};
use crate::commands::rights::{case, client_for};

/// Records an objection.
pub(super) async fn object_to(global: &Global, arguments: NoteArgs) -> Result<(), Failure> {
    let purpose = global.explicit_purpose()?;
    let client = client_for(global, &arguments.subject).await?;
    let request = ObjectToPurposeRequest {
        subject: arguments.subject,
        purpose,
        note: arguments.note.unwrap_or_default(),
        ..Default::default()
    };
    let objected = client.object_to_purpose(request).await?;
    print(global, objected.decision, objected.cleanup)
}

/// Ends a purpose for a person, or starts it again.
pub(super) async fn complete(global: &Global, subject: String, resume: bool) -> Result<(), Failure> {
    let purpose = global.explicit_purpose()?;
    let client = client_for(global, &subject).await?;
    let request = CompletePurposeRequest {
        subject,
        purpose,
        resume,
        ..Default::default()
    };
    let completed = client.complete_purpose(request).await?;
    print(global, completed.decision, completed.cleanup)
}

fn print(
    global: &Global,
    decision: Option<PurposeDecision>,
    cleanup: Option<Cleanup>,
) -> Result<(), Failure> {
    let decision = decision.unwrap_or_default();
    let cleanup = cleanup.unwrap_or_default();
    output::result(global.output, &ending_json(&decision, &cleanup).into(), || {
        ending_text(&decision, &cleanup)
    })
}

/// Records an automated decision.
pub(super) async fn record(global: &Global, arguments: DecisionArgs) -> Result<(), Failure> {
    let client = client_for(global, &arguments.subject).await?;
    let request = RecordDecisionRequest {
        subject: arguments.subject,
        decision: Some(AutomatedDecision {
            purpose: global.purpose.clone(),
            outcome: arguments.outcome,
            logic: arguments.logic,
            time: None,
        }),
        request_id: arguments.request_id.unwrap_or_default(),
        ..Default::default()
    };
    let decision = client
        .record_decision(request)
        .await?
        .decision
        .unwrap_or_default();
    let mut json = object([
        ("purpose", decision.purpose.clone().into()),
        ("outcome", decision.outcome.clone().into()),
        ("logic", decision.logic.clone().into()),
    ]);
    insert_time(&mut json, "time_ms", decision.time.as_ref());
    output::result(global.output, &json.into(), || {
        let time = time_text(decision.time.as_ref());
        printable(&format!(
            "{}  decided {time}  {}",
            decision.purpose, decision.outcome
        ))
    })
}

/// Requests a human review, and prints its case.
pub(super) async fn review(global: &Global, arguments: NoteArgs) -> Result<(), Failure> {
    let client = client_for(global, &arguments.subject).await?;
    let request = RequestReviewRequest {
        subject: arguments.subject,
        note: arguments.note.unwrap_or_default(),
        ..Default::default()
    };
    let requested = client.request_review(request).await?;
    case::print(global, &requested.case.unwrap_or_default())
}
