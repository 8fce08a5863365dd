//! What a DPO sends to the person: the export, the ticket and the confirmation.

use eunoe_client::erasure_types::ErasureState;
use eunoe_client::types::{CaseKind, ExportSubjectRequest, GetProcessingPolicyRequest, ProcessingFacts};
use eunoe_views::confirmation::{Confirmation, Progress};

use super::state::{State, named_case, named_subject};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::Visit;
use crate::{download, evidence};

pub(crate) async fn export(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let (case, subject) = named_subject(visit, &client).await?;
    let request = ExportSubjectRequest {
        subject,
        portable: case.kind() == CaseKind::Portability,
        case_id: case.id,
        ..Default::default()
    };
    download::export(
        &visit.console.staff_exports,
        &client,
        request,
        visit.query.language().unwrap_or_default(),
    )
    .await
}

/// The cluster decides who gets the ticket: those who may read its case.
pub(crate) async fn ticket(visit: &Visit) -> Result<(String, String), Problem> {
    let (case, steps) = named_case(visit, &visit.client().await?).await?;
    let ticket = visit
        .console
        .tickets
        .get(&case.id)
        .filter(|ticket| steps.iter().any(|step| step.erasure_id == ticket.erasure));
    let ticket = ticket.ok_or_else(|| Problem::not_found("the console no longer has this ticket"))?;
    Ok((format!("{}.eunoe-ticket", ticket.erasure), ticket.text))
}

pub(crate) async fn confirmation(visit: &Visit) -> Result<(String, String), Problem> {
    let client = visit.client().await?;
    let state = State::read(visit, &client).await?;
    if state.case.close_time.is_none() {
        return Err(Problem::not_now("the case is still open"));
    }
    let policy = match ask(client.get_processing_policy(GetProcessingPolicyRequest::default())).await {
        Err(problem) if ["NO_POLICY", "NOT_FOUND"].contains(&problem.reason.as_str()) => None,
        found => found?.policy,
    };
    let (mut progress, language) = (
        state.progress(&client).await?,
        visit.query.language().unwrap_or_default(),
    );
    if let Some(Progress::Started(erasure, recipients)) = &mut progress
        && erasure.state() == ErasureState::Destroyed
    {
        *recipients = evidence::recipients(&ask(client.erasures().receipt_with_annex(&erasure.id)).await?)?;
    }
    let confirmation = Confirmation {
        case: &state.case,
        steps: &state.steps,
        erasure: progress.as_ref(),
        is_nothing_stored: state.person.is_some_and(|person| !person.has_data),
        facts: &ProcessingFacts {
            controller: policy.and_then(|policy| policy.controller),
            ..ProcessingFacts::default()
        },
    };
    Ok((
        format!("confirmation-{}.html", language.tag()),
        confirmation.html(language),
    ))
}
