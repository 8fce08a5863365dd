//! Links an anonymous visitor to a known person.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::permit::Involvement;
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::pins;
use eunoe_chat::storage::reach::{self, Reach, Waiting};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::record::{ChangeKind, Status};
use eunoe_proto::rights::{LinkSubjectRequest, LinkSubjectResponse, PurposeDecision, SubjectStatus};
use eunoe_types::{ErrorCode, Kid, TenantId, limits};

use super::family::{Family, strictness};
use super::{RightsService, joining};
use crate::stored::stored_kid;

/// Returns the decisions that these members have made themselves.
fn decisions_of(family: &Family, kids: &[Kid]) -> Vec<(Kid, PurposeDecision)> {
    let members = family.members.iter().filter(|it| kids.contains(&it.kid));
    let entries = members.flat_map(|it| {
        it.status
            .purposes
            .iter()
            .map(|entry| (it.kid, entry.decision.clone()))
    });
    entries
        .filter_map(|(kid, decision)| Some((kid, decision.filter(|it| strictness(it).is_some())?)))
        .collect()
}

fn already_linked(field: &str, message: &'static str) -> ApiError {
    ApiError {
        field: Some(field.into()),
        ..ApiError::precondition("ALREADY_LINKED", message)
    }
}

fn visitor_is_linked() -> ApiError {
    already_linked(
        "visitor",
        "the visitor is linked to another person, or has visitors",
    )
}

fn person_is_visitor() -> ApiError {
    already_linked("person", "the person is a visitor of another person")
}

impl RightsService {
    /// Links a visitor to a person, so that one request covers both.
    #[boxed]
    pub async fn link_subject(
        &self,
        tenant: &TenantId,
        request: LinkSubjectRequest,
        caller: &Caller,
    ) -> ApiResult<LinkSubjectResponse> {
        let status = retry_conflicts(|| self.try_link(tenant, &request, caller)).await?;
        Ok(LinkSubjectResponse { status: Some(status) })
    }

    async fn try_link(
        &self,
        tenant: &TenantId,
        request: &LinkSubjectRequest,
        caller: &Caller,
    ) -> ApiResult<SubjectStatus> {
        let visitor = self.gate.subject(tenant, "visitor", &request.visitor).await?;
        let mut person = self.gate.subject(tenant, "person", &request.person).await?;
        let anonymous = visitor
            .kid()
            .map_err(|_| ApiError::not_found("visitor", "no such subject"))?;
        let named = |who: &Subject| {
            self.gate
                .keys(who, Reach::Named)
                .map(|keys| keys.without_waiting(Waiting::Reconciled))
        };
        if visitor.reference == person.reference || named(&person)?.contains(&anonymous) {
            return Err(ApiError::invalid("person", "must differ from the visitor"));
        }
        let visitors = named(&visitor)?;
        let own = self.family_of(&visitor)?;
        let is_retry = named(&person)?.contains(&own.person());
        let mut statuses = own.members.iter().map(|it| &it.status);
        let has_links =
            |it: &Status| !it.person.is_empty() || it.visitors.iter().any(|kid| self.is_fenced(kid));
        if !is_retry && statuses.any(has_links) {
            return Err(visitor_is_linked());
        }
        if !is_retry {
            self.check_waiting_links(&visitor, &person)?;
            self.permit_link(&visitor, &person)?;
        }
        self.gate.ensure_key(&mut person).await?;
        let known = person.kid()?;
        let others = named(&person)?;
        let mut family = self.family(person.tenant, &[&others[..], &visitors].concat())?;
        family.name(&person);
        family.name(&visitor);
        family
            .batch
            .adoptions
            .extend(others[1..].iter().map(|other| (known, *other)));
        if family
            .members
            .iter()
            .any(|it| others.contains(&it.kid) && !it.status.person.is_empty())
        {
            return Err(person_is_visitor());
        }
        for member in family
            .members
            .iter_mut()
            .filter(|member| visitors.contains(&member.kid) && member.status.person.is_empty())
        {
            member.status.person = known.0.to_vec().into();
            family.batch.adoptions.push((known, member.kid));
        }
        self.list_visitors(&mut family)?;
        joining::after_link(&mut family, &self.gate.rules(person.tenant)?.settings, &visitors);
        Box::pin(self.share_decisions(tenant, &mut family, &visitors)).await?;
        self.ledger
            .note_status_change(&person, caller, ChangeKind::Status, "", family.kids())
            .await?;

        let status = self.commit_and_report(&family).await?;
        pins::extend(
            &self.context.groups,
            person.tenant,
            pins::Scope::Keys(&family.kids()),
        )
        .await
        .map_err(ApiError::after_the_effect)?;
        self.clean_now(&family).await?;
        Ok(status)
    }

    /// Fails if the links of a waiting key forbid a new one. After a cancellation, one reference would otherwise name
    /// two people, and a call for one of them would decide for the other.
    fn check_waiting_links(&self, visitor: &Subject, person: &Subject) -> ApiResult<()> {
        let groups = &self.context.groups;
        let of_person = self.gate.keys(person, Reach::Named)?;
        for &kid in of_person.waiting() {
            if !of_person.all().contains(&reach::owner(groups, kid)?) {
                return Err(person_is_visitor());
            }
        }
        let of_visitor = self.gate.keys(visitor, Reach::Named)?;
        let allowed = [of_visitor.all(), self.gate.keys(person, Reach::Owned)?.all()].concat();
        let linked = Reach::Linked.of(groups, of_visitor.waiting())?.all();
        match linked.iter().all(|kid| allowed.contains(kid)) {
            true => Ok(()),
            false => Err(visitor_is_linked()),
        }
    }

    /// Binds all members by the strictest decisions. The first gets the evidence of those that `joining` have made.
    pub(super) async fn share_decisions(
        &self,
        tenant: &TenantId,
        family: &mut Family,
        joining: &[Kid],
    ) -> ApiResult<()> {
        let made = decisions_of(family, joining);
        let rules = self.gate.rules(family.tenant)?;
        joining::merge(family, &rules.settings, self.context.now());
        self.share_evidence(tenant, family, &made).await?;
        self.create_purpose_keys(tenant, family).await
    }

    fn is_fenced(&self, kid: &[u8]) -> bool {
        stored_kid(kid).is_ok_and(|kid| self.context.keys.is_fenced(&kid))
    }

    /// Lists a person's visitors in their status. The person is the first member.
    fn list_visitors(&self, family: &mut Family) -> ApiResult<()> {
        let visitors = family
            .members
            .iter()
            .filter(|member| member.status.person[..] == family.first().kid.0);
        let visitors: Vec<_> = visitors.map(|member| member.kid.0.to_vec().into()).collect();
        if visitors.len() > limits::LINKED_VISITORS_MAX {
            let message = "a person may have at most 64 linked visitors";
            return Err(ApiError::new(
                ErrorCode::ResourceExhausted,
                "TOO_MANY_LINKS",
                message,
            ));
        }
        // A visitor who is only fenced stays listed, because the erasure may be cancelled.
        let listed = &mut family.members[0].status.visitors;
        listed.retain(|kid| self.is_fenced(kid));
        listed.extend(visitors);
        Ok(())
    }

    /// Fails unless a purpose that allows linking is permitted for both. One consent is enough, as the link
    /// shares it.
    fn permit_link(&self, visitor: &Subject, person: &Subject) -> ApiResult<()> {
        let rules = self.gate.rules(visitor.tenant)?;
        let purposes = rules.settings.policy.iter().flat_map(|policy| &policy.purposes);
        let mut verdict = Err(ApiError::precondition(
            "LINKING_NOT_DECLARED",
            "no purpose of the tenant's policy allows linking",
        ));
        for purpose in purposes.filter(|purpose| purpose.linking) {
            let permit = |who: &Subject, involvement| {
                self.gate
                    .permit(&rules, who.current_key(), &purpose.name, involvement)
            };
            verdict = permit(visitor, Involvement::Mentioned)
                .and_then(|()| permit(person, Involvement::Mentioned))
                .and_then(|()| {
                    permit(visitor, Involvement::Owner).or_else(|_| permit(person, Involvement::Owner))
                });
            if verdict.is_ok() {
                break;
            }
        }
        verdict
    }
}
