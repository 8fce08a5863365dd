//! Closes cases, and applies the outcome of an objection or a review to the statuses that wait for it.

use eunoe_boxed::boxed;
use eunoe_chat::gate::permit::is_based_on_consent;
use eunoe_chat::gate::subject::{Subject, TEXT_BYTES_MAX};
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::Reach;
use eunoe_chat::wire::{bounded, id16, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RecordWrite};
use eunoe_proto::rights::{
    Case, CaseKind, CaseOutcome, CloseCaseRequest, CloseCaseResponse, PurposeDecision, PurposeState,
};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ErrorCode, Kid, TenantId};

use crate::cases::awaited::{awaited, open_objections, open_reviews};
use crate::cases::store::{StoredCase, case_closed};
use crate::subjects::RightsService;
use crate::subjects::family::Family;
use crate::tenant_records::TenantRecords;

/// The error for an attempt to overrule an objection that the controller must obey.
fn objection_binding() -> ApiError {
    let message = "an objection to marketing or to a purpose that is based on consent cannot be overruled";
    ApiError::precondition("OBJECTION_BINDING", message)
}

/// Ends a review. The person may have requested another one under a reference that was linked later.
fn settle_review(family: &mut Family, id: &str) {
    let other = family
        .members
        .iter()
        .flat_map(|member| open_reviews(&member.status))
        .find(|other| *other != id)
        .cloned()
        .unwrap_or_default();
    for status in family.statuses() {
        if status.review_case_id == id {
            status.review_case_id.clone_from(&other);
        }
        status
            .linked_review_case_ids
            .retain(|linked| linked != id && *linked != status.review_case_id);
    }
}

impl RightsService {
    /// Closes a case. `person` is the caller, if a token names one.
    #[boxed]
    pub async fn close_case(
        &self,
        tenant: &TenantId,
        request: CloseCaseRequest,
        person: Option<String>,
    ) -> ApiResult<CloseCaseResponse> {
        if request.outcome() == CaseOutcome::Unspecified {
            return Err(unknown_value("outcome", CaseOutcome::as_str_name));
        }
        let needs_ground = request.outcome() == CaseOutcome::Refused;
        bounded(
            "ground",
            request.ground.trim(),
            needs_ground.into(),
            TEXT_BYTES_MAX,
        )?;
        let case = retry_conflicts(|| self.try_close_case(tenant, &request, person.as_deref())).await?;
        if request.outcome() == CaseOutcome::Refused {
            // Nodes verify the case's privacy links without a barrier.
            self.context
                .propagate_fences()
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        Ok(CloseCaseResponse { case: Some(case) })
    }

    async fn try_close_case(
        &self,
        tenant_id: &TenantId,
        request: &CloseCaseRequest,
        person: Option<&str>,
    ) -> ApiResult<Case> {
        let tenant = self.context.start_call(tenant_id).await?;
        let mut stored = self.cases.named_case(tenant, &request.case_id)?;
        let case = &mut stored.case;
        if case.kind() == CaseKind::Review {
            let message = "a review must be closed by a person: use a token that names the reviewer";
            let refusal = || ApiError::new(ErrorCode::PermissionDenied, "PERSON_REQUIRED", message);
            let reviewer = person.ok_or_else(refusal)?;
            if case.close_time.is_none() {
                reviewer.clone_into(&mut case.reviewer);
            }
        }
        if case.close_time.is_some() {
            if case.outcome != request.outcome {
                return Err(case_closed());
            }
            self.store_closed(tenant_id, tenant, &stored, Vec::new()).await?;
            return Ok(stored.case);
        }
        let is_binding = self
            .gate
            .rules(tenant)?
            .purpose(&case.purpose)
            .is_some_and(is_based_on_consent);
        if is_binding && request.outcome() == CaseOutcome::Refused {
            return Err(objection_binding());
        }
        case.close_time = self.context.now();
        case.outcome = request.outcome;
        request.ground.trim().clone_into(&mut case.ground);
        if case.subject.is_empty() {
            // Texts were erased with the person, and new ones are not stored.
            (case.ground, case.reviewer) = Default::default();
        }
        let writes = Box::pin(self.cases.closing_writes(tenant_id, &mut stored)).await?;
        self.store_closed(tenant_id, tenant, &stored, writes).await?;
        Ok(stored.case)
    }

    /// Stores the writes that close a case, together with its effect. Without writes, it repeats the effect.
    async fn store_closed(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        stored: &StoredCase,
        writes: Vec<RecordWrite>,
    ) -> ApiResult<()> {
        let case = &stored.case;
        let kids = self.keys_that_await(tenant_id, tenant, stored).await?;
        if kids.is_empty() {
            return match writes.is_empty() {
                true => Ok(()),
                false => self.context.records().write_binding(tenant, writes).await,
            };
        }
        let mut family = self.family(tenant, &kids)?;
        let is_upheld =
            |it: &PurposeDecision| it.case_id == case.id && it.state() == PurposeState::ObjectionUpheld;
        if !writes.is_empty()
            && case.outcome() == CaseOutcome::Refused
            && family.decisions(&case.purpose).any(is_upheld)
        {
            return Err(objection_binding());
        }
        family.batch.writes = writes;
        let decisions = Vec::from_iter(self.settle(&mut family, case));
        self.commit_settled(tenant_id, &mut family, &decisions).await?;
        if !decisions.is_empty() {
            self.clean_now(&family).await?;
        }
        Ok(())
    }

    /// Returns keys whose families contain every status that waits for a case.
    async fn keys_that_await(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        stored: &StoredCase,
    ) -> ApiResult<Vec<Kid>> {
        let case = &stored.case;
        if !matches!(case.kind(), CaseKind::Objection | CaseKind::Review) {
            return Ok(Vec::new());
        }
        let mut kids = Vec::new();
        if !case.subject.is_empty() {
            kids = self.cases.keys_of_case(tenant_id, stored, Reach::Named).await?;
            if !stored.is_shared {
                return Ok(kids);
            }
        }
        // No link leads to those who wait. Those of an erased visitor are erased too.
        let mut statuses = TenantRecords::new(self.context.records(), tenant, Collection::Status);
        while let Some(page) = statuses
            .next_statuses()
            .await?
            .filter(|_| !sabotage::is(Sabotage::UnsettledCase))
        {
            let waiting = page
                .iter()
                .filter(|(_, status)| awaited(status).any(|(id, _)| id == case.id));
            kids.extend(waiting.map(|(kid, _)| *kid));
        }
        Ok(kids)
    }

    /// Applies a closed case to a person's statuses. Returns the decision, if it makes one.
    fn settle(&self, family: &mut Family, case: &Case) -> Option<PurposeDecision> {
        settle_review(family, &case.id);
        // Once the purpose has ended, the objections of linked keys have nothing left to decide.
        let is_blocked = family
            .decisions(&case.purpose)
            .any(|it| it.state() == PurposeState::Objected);
        let pending = family
            .members
            .iter()
            .flat_map(|member| open_objections(&member.status));
        let pending = pending.filter(|it| is_blocked && it.purpose == case.purpose);
        let (own, others): (Vec<_>, Vec<_>) = pending.cloned().partition(|it| it.case_id == case.id);
        for status in family.statuses() {
            status.linked_objections.retain(|it| it.case_id != case.id);
        }
        own.first()?;
        let made = |state| PurposeDecision {
            case_id: case.id.clone(),
            ..self.decision(&case.purpose, state)
        };
        if case.outcome() == CaseOutcome::Fulfilled {
            let upheld = made(PurposeState::ObjectionUpheld);
            family.decide(&upheld);
            return Some(upheld);
        }
        // A key that was fenced learns of it late, and must not take it for later than a completion since.
        let active = PurposeDecision {
            time: case.close_time.or(self.context.now()),
            ..made(PurposeState::Active)
        };
        for member in &mut family.members {
            let known = member
                .entry(&case.purpose)
                .and_then(|entry| entry.decision.as_ref());
            if known.is_some_and(|known| own.contains(known)) {
                // Another objection of the same person may still be open.
                member.decide(others.first().unwrap_or(&active));
            }
        }
        others.is_empty().then_some(active)
    }

    /// Applies the cases that were closed without reaching these statuses, and stores whatever has changed in them.
    pub(super) async fn settle_closed(&self, tenant_id: &TenantId, mut family: Family) -> ApiResult<()> {
        let awaited = family.members.iter().flat_map(|member| awaited(&member.status));
        let awaited: Vec<_> = awaited
            .map(|(id, purpose)| (id.to_owned(), purpose.to_owned()))
            .collect();
        let mut decisions = Vec::new();
        for (id, purpose) in awaited {
            let case = match self.cases.read_case(family.tenant, id16("case_id", &id)?)? {
                Some(stored) if stored.case.close_time.is_none() => continue,
                Some(stored) => stored.case,
                // Only a closed case is ever deleted. Its outcome is unknown, so no data is removed for it.
                None => Case {
                    id,
                    purpose,
                    ..Case::default()
                },
            };
            decisions.extend(self.settle(&mut family, &case));
        }
        match family.is_changed() {
            true => self.commit_settled(tenant_id, &mut family, &decisions).await,
            false => Ok(()),
        }
    }

    async fn commit_settled(
        &self,
        tenant_id: &TenantId,
        family: &mut Family,
        decisions: &[PurposeDecision],
    ) -> ApiResult<()> {
        self.create_purpose_keys(tenant_id, family).await?;
        self.commit(family, false).await?;
        let subject = Subject::of_key(tenant_id, family.tenant, family.first().kid);
        for decision in decisions {
            self.store_evidence(&subject, decision)
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        Ok(())
    }
}
