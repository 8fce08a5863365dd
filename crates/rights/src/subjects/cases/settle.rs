//! Applies the outcome of a closed objection or review to the statuses that wait for it.

use std::collections::BTreeMap;

use eunoe_chat::gate::subject::Subject;
use eunoe_chat::storage::reach::Reach;
use eunoe_chat::wire::id16;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RecordName, RecordWrite};
use eunoe_proto::record::Status;
use eunoe_proto::rights::{Case, CaseKind, CaseOutcome, PurposeDecision, PurposeState};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Kid, TenantId};

use super::store::StoredCase;
use crate::subjects::RightsService;
use crate::subjects::family::Family;
use crate::subjects::scan::TenantRecords;

/// The keys whose statuses waited for each case at one time. A case that is opened later is settled when it is closed.
pub(in crate::subjects) type Awaited = BTreeMap<String, Vec<Kid>>;

/// The error for an attempt to overrule an objection that the controller must obey.
pub(super) fn objection_binding() -> ApiError {
    let message = "an objection to marketing or to a purpose that is based on consent cannot be overruled";
    ApiError::precondition("OBJECTION_BINDING", message)
}

/// Returns the id and the purpose of each case whose outcome a status waits for. A review has no purpose.
fn awaited(status: &Status) -> impl Iterator<Item = (&str, &str)> {
    let decisions = status.purposes.iter().filter_map(|entry| entry.decision.as_ref());
    let objections = decisions.filter(|it| it.state() == PurposeState::Objected);
    let cases = objections.map(|it| (it.case_id.as_str(), it.purpose.as_str()));
    cases
        .chain([(status.review_case_id.as_str(), "")])
        .filter(|(id, _)| !id.is_empty())
}

/// Ends a review. The person may have requested another one under a reference that was linked later.
fn settle_review(family: &mut Family, id: &str) {
    let mut reviews = family.members.iter().map(|member| &member.status.review_case_id);
    let other = reviews
        .find(|other| !other.is_empty() && *other != id)
        .cloned()
        .unwrap_or_default();
    for status in family.statuses().filter(|status| status.review_case_id == id) {
        status.review_case_id.clone_from(&other);
    }
}

impl RightsService {
    /// Stores the writes that close a case, together with its effect. Without writes, it repeats the effect.
    pub(super) async fn store_closed(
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
        if !case.subject.is_empty() {
            return self.keys_of_case(tenant_id, stored, Reach::Named).await;
        }
        // The links of an erased visitor are erased too, but the person still waits.
        let mut statuses = TenantRecords::new(self.context.records(), tenant, Collection::Status);
        let mut kids = Vec::new();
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

    /// Returns whether a status waits for the outcome of a closed case. Without `known`, it reads all statuses.
    pub(super) async fn is_awaited(
        &self,
        tenant: Kid,
        id: &str,
        known: &mut Option<Awaited>,
    ) -> ApiResult<bool> {
        let records = self.context.records();
        if known.is_none() {
            let mut statuses = TenantRecords::new(records, tenant, Collection::Status);
            let mut found = Awaited::new();
            while let Some(page) = statuses.next_statuses().await? {
                for (kid, status) in &page {
                    awaited(status).for_each(|(id, _)| found.entry(id.to_owned()).or_default().push(*kid));
                }
            }
            *known = Some(found);
        }
        let kids = known.as_ref().and_then(|known| known.get(id));
        for kid in Reach::Linked
            .of(records.groups, kids.map_or(&[], Vec::as_slice))?
            .in_use
        {
            let status = records.get::<Status>(&RecordName::new(Collection::Status, kid, []))?;
            if status.is_some_and(|status| awaited(&status.value).any(|(other, _)| other == id)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Applies a closed case to a person's statuses. Returns the decision, if it makes one.
    fn settle(&self, family: &mut Family, case: &Case) -> Option<PurposeDecision> {
        settle_review(family, &case.id);
        let pending = family
            .decisions(&case.purpose)
            .filter(|it| it.state() == PurposeState::Objected);
        let (own, others): (Vec<_>, Vec<_>) = pending.cloned().partition(|it| it.case_id == case.id);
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
        let active = made(PurposeState::Active);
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
    pub(in crate::subjects) async fn settle_closed(
        &self,
        tenant_id: &TenantId,
        mut family: Family,
    ) -> ApiResult<()> {
        let awaited = family.members.iter().flat_map(|member| awaited(&member.status));
        let awaited: Vec<_> = awaited
            .map(|(id, purpose)| (id.to_owned(), purpose.to_owned()))
            .collect();
        let mut decisions = Vec::new();
        for (id, purpose) in awaited {
            let case = match self.read_case(family.tenant, id16("case_id", &id)?)? {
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
