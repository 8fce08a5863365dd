//! What the cluster knows of a case.

use axum::http::StatusCode;
use eunoe_client::Client;
use eunoe_client::erasure_types::Erasure;
use eunoe_client::types::{Case, CaseStep, CaseStepKind, DescribeSubjectResponse, GetCaseRequest};
use eunoe_views::confirmation::Progress;

use super::next::Work;
use crate::pages::person::describe;
use crate::problem::{Problem, ask};
use crate::visit::{Ticket, Visit};

/// A case with its person.
pub(super) struct State {
    pub(super) case: Case,
    pub(super) steps: Vec<CaseStep>,
    /// `None` once the person's data is unreadable.
    pub(super) person: Option<DescribeSubjectResponse>,
}

/// Returns the case that a request names, and its steps.
pub(super) async fn named_case(visit: &Visit, client: &Client) -> Result<(Case, Vec<CaseStep>), Problem> {
    let request = GetCaseRequest {
        case_id: visit.query.id()?.to_owned(),
        ..Default::default()
    };
    let found = ask(client.get_case(request)).await?;
    Ok((found.case.unwrap_or_default(), found.steps))
}

/// Returns the reference of the named case's person.
pub(super) async fn named_subject(visit: &Visit, client: &Client) -> Result<(Case, String), Problem> {
    let (mut case, _) = named_case(visit, client).await?;
    match std::mem::take(&mut case.subject) {
        subject if subject.is_empty() => Err(Problem::not_now("the person's data is no longer readable")),
        subject => Ok((case, subject)),
    }
}

/// Returns the ticket of a case's erasure, if the console has it and it is still of use.
pub(super) fn kept_ticket(visit: &Visit, case: &Case, erasure: &Erasure) -> Option<Ticket> {
    let ticket = visit.console.tickets.get(&case.id);
    ticket.filter(|ticket| ticket.erasure == erasure.id && erasure.cancel_time.is_none())
}

impl State {
    pub(super) async fn read(visit: &Visit, client: &Client) -> Result<Self, Problem> {
        let (case, steps) = named_case(visit, client).await?;
        let person = match case.subject.as_str() {
            "" => None,
            subject => Some(describe(client, subject).await?),
        };
        Ok(Self { case, steps, person })
    }

    pub(super) fn has(&self, kind: CaseStepKind) -> bool {
        self.steps.iter().any(|step| step.kind() == kind)
    }

    /// Whether an erasure was requested for the case, and not cancelled.
    pub(super) fn has_erasure_in_effect(&self) -> bool {
        let of_kind = |kind| self.steps.iter().filter(move |step| step.kind() == kind);
        let is_cancelled =
            |id: &str| of_kind(CaseStepKind::ErasureCancelled).any(|step| step.erasure_id == id);
        of_kind(CaseStepKind::ErasureRequested).any(|step| !is_cancelled(&step.erasure_id))
    }

    pub(super) fn is_confirmed(&self) -> bool {
        self.has(CaseStepKind::IdentityConfirmed)
    }

    pub(super) fn has_data(&self) -> bool {
        self.person.as_ref().is_some_and(|person| person.has_data)
    }

    pub(super) fn asks_for_copy(&self) -> bool {
        Work::of(self.case.kind()) == Some(Work::Copy)
    }

    /// Returns the person, if the case allows acting on their data.
    pub(super) fn actionable(&self) -> Option<&DescribeSubjectResponse> {
        let is_allowed = self.is_confirmed() && self.case.close_time.is_none();
        self.person
            .as_ref()
            .filter(|person| is_allowed && person.has_data)
    }

    /// A DPO may export only while the case is open.
    pub(super) fn answers_with_export(&self) -> bool {
        self.asks_for_copy() && self.actionable().is_some()
    }

    /// Returns how far the last erasure for the case has come, without its recipients.
    pub(super) async fn progress(&self, client: &Client) -> Result<Option<Progress>, Problem> {
        let Some(id) = self
            .steps
            .iter()
            .map(|step| &step.erasure_id)
            .rfind(|id| !id.is_empty())
        else {
            return Ok(None);
        };
        match ask(client.erasures().get(id)).await {
            Err(problem) if problem.status == StatusCode::NOT_FOUND => {
                Ok(self.person.as_ref().map(not_started))
            }
            Ok(erasure) if erasure.deferred => Ok(Some(Progress::Deferred)),
            Ok(erasure) if erasure.fence_time.is_none() => Ok(self.person.as_ref().map(not_started)),
            found => Ok(Some(Progress::Started(Box::new(found?), Vec::new()))),
        }
    }
}

/// The case's erasure ended before it started. The person's status shows whether another one is pending.
fn not_started(person: &DescribeSubjectResponse) -> Progress {
    match person
        .status
        .as_ref()
        .is_some_and(|status| status.erasure_deferred || status.erasure_pending)
    {
        true => Progress::Deferred,
        false => Progress::Dropped,
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::SubjectStatus;

    use super::*;

    #[test]
    fn a_replaced_deferred_erasure_is_not_reported_as_cancelled() {
        for (erasure_deferred, erasure_pending) in [(true, false), (false, true), (false, false)] {
            let status = Some(SubjectStatus {
                erasure_deferred,
                erasure_pending,
                ..Default::default()
            });
            let progress = not_started(&DescribeSubjectResponse {
                status,
                ..Default::default()
            });
            assert_eq!(
                matches!(progress, Progress::Deferred),
                erasure_deferred || erasure_pending
            );
        }
    }
}
