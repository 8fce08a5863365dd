//! Objections to a purpose, and its completion.

use eunoe_core::record::Collection;
use eunoe_proto::rights::{
    Case, CaseKind, Cleanup, CompletePurposeRequest, CompletePurposeResponse, ObjectToPurposeRequest,
    ObjectToPurposeResponse, PurposeDecision, PurposeState,
};
use eunoe_types::TenantId;

use super::RightsService;
use super::consent::check_retired_keys;
use super::permit::{self, is_based_on_consent};
use crate::api_error::{ApiError, ApiResult};
use crate::gate::subject::TEXT_BYTES_MAX;
use crate::identity::caller::Caller;
use crate::records::retry_conflicts;
use crate::wire::bounded;

impl RightsService {
    /// Blocks a purpose for a person and opens a case.
    pub async fn object_to_purpose(
        &self,
        tenant: &TenantId,
        request: ObjectToPurposeRequest,
        caller: &Caller,
    ) -> ApiResult<ObjectToPurposeResponse> {
        bounded("note", &request.note, 0, TEXT_BYTES_MAX)?;
        let (decision, cleanup) = retry_conflicts(|| self.try_object(tenant, &request, caller)).await?;
        Ok(ObjectToPurposeResponse {
            cleanup: permit::ends(decision.state()).then_some(cleanup),
            decision: Some(decision),
        })
    }

    async fn try_object(
        &self,
        tenant: &TenantId,
        request: &ObjectToPurposeRequest,
        caller: &Caller,
    ) -> ApiResult<(PurposeDecision, Cleanup)> {
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        let purpose = self.gate.declared_or_removed(subject.tenant, &request.purpose)?;
        self.settle_closed(tenant, self.family(subject.tenant, &subject.kids)?)
            .await?;
        let mut family = self.family(subject.tenant, &subject.kids)?;
        let known = family.decision(&purpose.name);
        let has_ended = known.as_ref().is_some_and(|known| permit::ends(known.state()));
        let is_objection = |known: &PurposeDecision| {
            matches!(
                known.state(),
                PurposeState::Objected | PurposeState::ObjectionUpheld
            )
        };
        let decision = match known.filter(is_objection) {
            Some(known) => known,
            None => {
                let case = Case {
                    kind: CaseKind::Objection.into(),
                    purpose: purpose.name.clone(),
                    note: request.note.clone(),
                    ..Case::default()
                };
                let id = self.gate.id_for(tenant, Collection::Case, "").await?;
                let case = self.new_case(&subject, id, case, &mut family.batch.writes)?;
                let state = match has_ended || is_based_on_consent(&purpose) {
                    true => PurposeState::ObjectionUpheld,
                    false => PurposeState::Objected,
                };
                PurposeDecision {
                    case_id: case.id,
                    ..self.decision(&purpose.name, state)
                }
            }
        };
        self.note_decision(&subject, caller, &family, &decision).await?;
        let cleanup = self.decide_and_clean(&subject, family, &decision, false).await?;
        Ok((decision, cleanup))
    }

    /// Ends a purpose for a person, or starts a completed one again.
    pub async fn complete_purpose(
        &self,
        tenant: &TenantId,
        request: CompletePurposeRequest,
        caller: &Caller,
    ) -> ApiResult<CompletePurposeResponse> {
        let (decision, cleanup) = retry_conflicts(|| self.try_complete(tenant, &request, caller)).await?;
        Ok(CompletePurposeResponse {
            decision: Some(decision),
            cleanup: Some(cleanup),
        })
    }

    async fn try_complete(
        &self,
        tenant: &TenantId,
        request: &CompletePurposeRequest,
        caller: &Caller,
    ) -> ApiResult<(PurposeDecision, Cleanup)> {
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        let purpose = self.gate.declared_or_removed(subject.tenant, &request.purpose)?;
        let mut family = self.family(subject.tenant, &subject.kids)?;
        let known = family
            .first()
            .entry(&purpose.name)
            .and_then(|entry| entry.decision.clone());
        let state = known.as_ref().map(PurposeDecision::state);
        if !request.resume {
            // The person's own decision must not become one that the controller can reverse.
            let decision = match known.filter(|known| permit::blocks(known.state())) {
                Some(objection) if state == Some(PurposeState::Objected) => PurposeDecision {
                    case_id: objection.case_id,
                    ..self.decision(&purpose.name, PurposeState::ObjectionUpheld)
                },
                Some(ended) => ended,
                None => self.decision(&purpose.name, PurposeState::Completed),
            };
            self.note_decision(&subject, caller, &family, &decision).await?;
            let cleanup = self.decide_and_clean(&subject, family, &decision, false).await?;
            return Ok((decision, cleanup));
        }
        if is_based_on_consent(&self.gate.declared(subject.tenant, &purpose.name)?) {
            return Err(permit::Refusal::ConsentRequired.into());
        }
        if let Some(active) = known.filter(|_| state == Some(PurposeState::Active)) {
            return Ok((active, Cleanup::default()));
        }
        if state != Some(PurposeState::Completed) {
            return Err(ApiError::precondition(
                "NOT_COMPLETED",
                "only a completed purpose can start again",
            ));
        }
        check_retired_keys(&family, &purpose.name)?;
        let decision = self.decision(&purpose.name, PurposeState::Active);
        self.note_decision(&subject, caller, &family, &decision).await?;
        self.store_evidence(&subject, &decision).await?;
        family.decide(&decision);
        self.create_purpose_keys(tenant, &mut family).await?;
        self.commit(&family, false).await?;
        Ok((decision, Cleanup::default()))
    }
}
