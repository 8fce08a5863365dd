//! Automated decisions and their review by a human (GDPR Art. 22).

use eunoe_boxed::boxed;
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::gate::permit::Involvement;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::gate::subject::TEXT_BYTES_MAX;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::wire::bounded;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, Expected};
use eunoe_proto::rights::{
    AutomatedDecision, Case, CaseKind, RecordDecisionRequest, RecordDecisionResponse, RequestReviewRequest,
    RequestReviewResponse,
};
use eunoe_types::TenantId;

use super::RightsService;

impl RightsService {
    /// Records an automated decision, unless the person has requested a review.
    #[boxed]
    pub async fn record_decision(
        &self,
        tenant: &TenantId,
        request: RecordDecisionRequest,
    ) -> ApiResult<RecordDecisionResponse> {
        let given = request.decision.as_ref();
        let given = given.ok_or_else(|| ApiError::invalid("decision", "must be set"))?;
        bounded("decision.outcome", &given.outcome, 1, TEXT_BYTES_MAX)?;
        bounded("decision.logic", &given.logic, 1, TEXT_BYTES_MAX)?;
        let decision = retry_conflicts(|| self.try_record_decision(tenant, &request, given)).await?;
        Ok(RecordDecisionResponse {
            decision: Some(decision),
        })
    }

    async fn try_record_decision(
        &self,
        tenant: &TenantId,
        request: &RecordDecisionRequest,
        given: &AutomatedDecision,
    ) -> ApiResult<AutomatedDecision> {
        let mut subject = self.gate.subject(tenant, "subject", &request.subject).await?;
        let purpose = self
            .gate
            .declared(subject.tenant, &given.purpose)
            .map_err(|error| error.within("decision"))?;
        if !purpose.automated_decisions {
            return Err(ApiError::invalid(
                "decision.purpose",
                "must be a purpose that allows automated decisions",
            ));
        }
        let id = self
            .gate
            .id_for(tenant, Collection::AutomatedDecision, &request.request_id)
            .await?;
        let rules = self.gate.rules(subject.tenant)?;
        let records = self.context.records();
        self.gate
            .permit(&rules, subject.current_key(), &purpose.name, Involvement::Owner)?;
        self.gate.admit_key(&mut subject).await?;
        let name = subject.record(Collection::AutomatedDecision, id)?;
        records.barriers(&name).await?;
        if let Some(known) = records
            .fetch_permitted::<AutomatedDecision>(&Permitted::for_write(name.clone()))
            .await?
            .map(|known| known.value)
        {
            let is_retry = (&known.purpose, &known.outcome, &known.logic)
                == (&given.purpose, &given.outcome, &given.logic);
            return is_retry.then_some(known).ok_or_else(ApiError::request_id_reused);
        }
        let status = self.gate.status(&rules, name.owner)?;
        if status.is_some_and(|cached| !cached.status.review_case_id.is_empty()) {
            let message = "the person has requested a human review, and its case is open";
            return Err(ApiError::precondition("REVIEW_PENDING", message));
        }
        self.gate.admit(
            subject.tenant,
            Growth::Anywhere(given.outcome.len() + given.logic.len()),
        )?;
        let decision = AutomatedDecision {
            time: self.context.now(),
            ..given.clone()
        };
        let mut keys = vec![subject.tenant];
        keys.extend(self.gate.purpose_key(&rules, name.owner, &purpose.name)?);
        // A record whose purpose key is erased exists until it is purged.
        let write = records.put(name, &keys, Expected::Any, &decision)?;
        records.write_data(vec![write]).await?;
        Ok(decision)
    }

    /// Opens the case for a review, which blocks further automated decisions, or returns the open one.
    #[boxed]
    pub async fn request_review(
        &self,
        tenant: &TenantId,
        request: RequestReviewRequest,
    ) -> ApiResult<RequestReviewResponse> {
        bounded("note", &request.note, 0, TEXT_BYTES_MAX)?;
        let case = retry_conflicts(|| self.try_request_review(tenant, &request)).await?;
        Ok(RequestReviewResponse { case: Some(case) })
    }

    async fn try_request_review(&self, tenant: &TenantId, request: &RequestReviewRequest) -> ApiResult<Case> {
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        self.settle_closed(tenant, self.family_of(&subject)?).await?;
        let mut family = self.family_of(&subject)?;
        let case = match family.first().status.review_case_id.as_str() {
            "" => {
                let case = Case {
                    kind: CaseKind::Review.into(),
                    note: request.note.clone(),
                    ..Case::default()
                };
                let id = self.gate.id_for(tenant, Collection::Case, "").await?;
                self.cases
                    .new_case(&subject, id, case, &mut family.batch.writes)?
            }
            open => self.cases.case_seen_by(&subject, open)?,
        };
        for status in family
            .statuses()
            .filter(|status| status.review_case_id.is_empty())
        {
            status.review_case_id.clone_from(&case.id);
        }
        self.commit(&family, false).await?;
        Ok(case)
    }
}
