//! Objections to a purpose, and its completion.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::permit::{self, is_based_on_consent};
use eunoe_chat::gate::subject::{Subject, TEXT_BYTES_MAX};
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::budget;
use eunoe_chat::wire::bounded;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::Collection;
use eunoe_proto::policy::Purpose;
use eunoe_proto::rights::{
    Case, CaseKind, Cleanup, CompletePurposeRequest, CompletePurposeResponse, ObjectToPurposeRequest,
    ObjectToPurposeResponse, PurposeDecision, PurposeState,
};
use eunoe_types::{Role, TenantId};

use super::RightsService;
use super::consent::check_retired_keys;
use super::family::{Family, strictness};
use super::waiting::{Queued, retry_deciding};

/// Returns the strictest of a person's own decisions that prevent a purpose, under any of their references.
fn strictest(family: &Family, purpose: &str) -> Option<PurposeDecision> {
    let blocking = family
        .decisions(purpose)
        .filter(|it| permit::blocks(it.state()) && strictness(it).is_some());
    // Of equally strict ones, the last is returned, so the caller's own comes last.
    Vec::from_iter(blocking)
        .into_iter()
        .rev()
        .max_by_key(|it| strictness(it))
        .cloned()
}

/// Returns a new case of an objection, without a text.
pub(super) fn objection_case(purpose: &str) -> Case {
    Case {
        kind: CaseKind::Objection.into(),
        purpose: purpose.to_owned(),
        ..Case::default()
    }
}

fn no_right_to_object() -> ApiError {
    let message =
        "the purpose's legal basis gives no right to object; ask the controller, or request a restriction";
    ApiError {
        field: Some("purpose".into()),
        ..ApiError::precondition("NO_RIGHT_TO_OBJECT", message)
    }
}

fn not_completed() -> ApiError {
    let message = "only a completed purpose can start again; after an upheld objection, a dpo can start it under the \
                   person's own reference";
    ApiError::precondition("NOT_COMPLETED", message)
}

impl RightsService {
    /// Blocks a purpose for a person and opens a case.
    #[boxed]
    pub async fn object_to_purpose(
        &self,
        tenant: &TenantId,
        request: ObjectToPurposeRequest,
        caller: &Caller,
    ) -> ApiResult<ObjectToPurposeResponse> {
        bounded("note", &request.note, 0, TEXT_BYTES_MAX)?;
        let (decision, cleanup) = retry_deciding(|| self.try_object(tenant, &request, caller)).await?;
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
        let person = self.deciding(tenant, &request.subject).await?;
        let purpose = self
            .gate
            .declared_or_removed(person.named.tenant, &request.purpose)?;
        let is_fenced = person.named.current_key().is_none();
        if caller.role == Role::Subject && !purpose.admits_objection() {
            // If the purpose is blocked already, the call has nothing to change.
            let known = if is_fenced {
                None
            } else {
                self.family_of(&person.named)?.decision(&purpose.name)
            };
            let known = known.filter(|it| permit::blocks(it.state()));
            return Ok((known.ok_or_else(no_right_to_object)?, Cleanup::default()));
        }
        let Some(subject) = &person.acting else {
            return Ok((
                Box::pin(self.queue_objection(&person, &purpose)).await?,
                Cleanup::default(),
            ));
        };
        // A fenced visitor's text must not outlast their erasure in their person's case.
        let note = if is_fenced { "" } else { &request.note };
        let (decision, cleanup) = Box::pin(self.object(subject, &purpose, note, caller)).await?;
        Box::pin(self.queue(&person, Queued::Decision(&decision), Vec::new()))
            .await
            .map_err(ApiError::after_the_effect)?;
        Ok((decision, cleanup))
    }

    /// Adds a new case of an objection to the family's next commit, and returns its id.
    pub(super) async fn add_objection_case(
        &self,
        subject: &Subject,
        family: &mut Family,
        case: Case,
    ) -> ApiResult<String> {
        let id = self.gate.id_for(&subject.tenant_id, Collection::Case, "").await?;
        Ok(self
            .cases
            .new_case(subject, id, case, &mut family.batch.writes)?
            .id)
    }

    async fn object(
        &self,
        subject: &Subject,
        purpose: &Purpose,
        note: &str,
        caller: &Caller,
    ) -> ApiResult<(PurposeDecision, Cleanup)> {
        let tenant = &subject.tenant_id;
        self.settle_closed(tenant, self.family_of(subject)?).await?;
        let mut family = self.family_of(subject)?;
        let known = strictest(&family, &purpose.name);
        let has_ended = family
            .members
            .iter()
            .all(|member| permit::ends(member.state(&purpose.name)));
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
                    note: note.to_owned(),
                    ..objection_case(&purpose.name)
                };
                let case_id = self.add_objection_case(subject, &mut family, case).await?;
                let state = match has_ended || is_based_on_consent(purpose) {
                    true => PurposeState::ObjectionUpheld,
                    false => PurposeState::Objected,
                };
                PurposeDecision {
                    case_id,
                    ..self.decision(&purpose.name, state)
                }
            }
        };
        self.note_decision(subject, caller, &family, &decision).await?;
        let cleanup = self.decide_and_clean(subject, family, &decision, false).await?;
        Ok((decision, cleanup))
    }

    /// Ends a purpose for a person, or starts a completed one again.
    #[boxed]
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
        let mut family = self.family_of(&subject)?;
        let own = strictest(&family, &purpose.name);
        if !request.resume {
            // The person's own decision must not become one that the platform can reverse.
            let decision = match own {
                Some(objection) if objection.state() == PurposeState::Objected => PurposeDecision {
                    case_id: objection.case_id,
                    ..self.decision(&purpose.name, PurposeState::ObjectionUpheld)
                },
                Some(ended) => ended,
                None => {
                    let known = family
                        .decision(&purpose.name)
                        .filter(|it| it.state() == PurposeState::Completed);
                    if known.is_none() && caller.role != Role::Dpo {
                        let kids = Vec::from_iter(family.members.iter().map(|member| member.kid));
                        budget::spend(
                            &self.context.groups,
                            subject.tenant,
                            eunoe_core::control::People { kids },
                        )
                        .await?;
                    }
                    known.unwrap_or_else(|| self.decision(&purpose.name, PurposeState::Completed))
                }
            };
            self.note_decision(&subject, caller, &family, &decision).await?;
            let cleanup = self.decide_and_clean(&subject, family, &decision, false).await?;
            return Ok((decision, cleanup));
        }
        if is_based_on_consent(&self.gate.declared(subject.tenant, &purpose.name)?) {
            return Err(permit::Refusal::ConsentRequired.into());
        }
        let has = |state| family.decisions(&purpose.name).find(|it| it.state() == state);
        // An anonymous browser may be shared, so it does not show what the person wants.
        let may_reverse = caller.role == Role::Dpo && family.first().status.person.is_empty();
        if has(PurposeState::Objected).is_some() || (own.is_some() && !may_reverse) {
            return Err(not_completed());
        }
        if own.is_none() && has(PurposeState::Completed).is_none() {
            let active = has(PurposeState::Active).cloned().ok_or_else(not_completed)?;
            return Ok((active, Cleanup::default()));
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
