//! Restricts the processing of a person's data, lifts the restriction, and reports a person's status.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::subject::generation;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::{self, Reach};
use eunoe_chat::wire::{stored_time, timestamp, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_proto::record::ChangeKind;
use eunoe_proto::rights::{
    GetSubjectRequest, GetSubjectResponse, LiftRestrictionRequest, LiftRestrictionResponse,
    RestrictSubjectRequest, RestrictSubjectResponse, Restriction, RestrictionGround, SubjectStatus,
};
use eunoe_types::{TenantId, TimeMs};

use super::RightsService;
use super::family::Family;
use super::waiting::{Queued, retry_deciding};

impl RightsService {
    /// Returns a person's status.
    #[boxed]
    pub async fn get_subject(
        &self,
        tenant: &TenantId,
        request: GetSubjectRequest,
    ) -> ApiResult<GetSubjectResponse> {
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        let status = self.subject_status(subject.tenant, subject.kid()?)?;
        let generation = generation(&*self.context.known_tenant(tenant).await?, subject.kid()?);
        Ok(GetSubjectResponse {
            status: Some(status),
            generation: generation.to_vec().into(),
            ..Default::default()
        })
    }

    /// Restricts a person. It binds every node when this returns.
    #[boxed]
    pub async fn restrict_subject(
        &self,
        tenant: &TenantId,
        request: RestrictSubjectRequest,
        caller: &Caller,
    ) -> ApiResult<RestrictSubjectResponse> {
        if RestrictionGround::try_from(request.ground).is_err() {
            return Err(unknown_value("ground", RestrictionGround::as_str_name));
        }
        let status = retry_deciding(|| self.try_restrict(tenant, &request, caller)).await?;
        Ok(RestrictSubjectResponse { status: Some(status) })
    }

    async fn try_restrict(
        &self,
        tenant: &TenantId,
        request: &RestrictSubjectRequest,
        caller: &Caller,
    ) -> ApiResult<SubjectStatus> {
        let person = self.deciding(tenant, &request.subject).await?;
        // The cases of a fenced tenant cannot be read.
        let case_id = if person.is_tenant_fenced {
            ""
        } else {
            &request.case_id
        };
        let case = self.cases.case_of(&person.named, Reach::Linked, case_id)?;
        let mut action = self.cases.action_writes(&case)?;
        let restriction = Restriction {
            ground: request.ground,
            time: self.context.now(),
            lift_time: None,
        };
        // A fenced person's status cannot be read, and a visitor learns nothing of their person's.
        let mut report = SubjectStatus {
            restriction: Some(restriction),
            ..SubjectStatus::default()
        };
        if let Some(subject) = &person.acting {
            let mut family = self.family_of(subject)?;
            family.batch.writes.append(&mut action);
            self.ledger
                .note_status_change(subject, caller, ChangeKind::Status, "", family.kids())
                .await?;
            for status in family.statuses() {
                status.restriction.get_or_insert(restriction);
            }
            let stored = self.commit_and_report(&family).await?;
            report = person.named.current_key().map_or(report, |_| stored);
        }
        Box::pin(self.queue(&person, Queued::Restriction(restriction), action)).await?;
        Ok(report)
    }

    /// Lifts a restriction.
    #[boxed]
    pub async fn lift_restriction(
        &self,
        tenant: &TenantId,
        request: LiftRestrictionRequest,
        caller: &Caller,
    ) -> ApiResult<LiftRestrictionResponse> {
        if !request.informed {
            let rule = "must confirm that the person was informed before the restriction ends";
            return Err(ApiError::invalid("informed", rule));
        }
        let status = retry_conflicts(|| self.try_lift(tenant, &request.subject, caller)).await?;
        Ok(LiftRestrictionResponse { status: Some(status) })
    }

    async fn try_lift(
        &self,
        tenant: &TenantId,
        reference: &str,
        caller: &Caller,
    ) -> ApiResult<SubjectStatus> {
        let mut person = self.deciding(tenant, reference).await?;
        for kid in std::mem::take(&mut person.queues) {
            // Whoever has the reference now must not end the restriction of the person whose visitor had it.
            let owner = reach::owner(&self.context.groups, kid)?;
            if owner == kid || !self.context.records().has_restriction_despite_fence(owner)? {
                person.queues.push(kid);
            }
        }
        let subject = &person.named;
        if person.is_tenant_fenced {
            // Only a call that limits processing is queued for a tenant.
            self.context.confirm_tenant(tenant).await?;
        }
        subject.kid()?;
        let now = stored_time(self.context.now());
        let mut family = self.family_of(subject)?;
        if family.first().status.restriction.is_some() {
            self.ledger
                .note_status_change(subject, caller, ChangeKind::Status, "", family.kids())
                .await?;
        }
        self.end_restriction(&mut family, now).await?;
        Box::pin(self.lift_deferral(&mut family)).await?;
        // An earlier key of the reference would bring its restriction back if its erasure is cancelled.
        Box::pin(self.queue(&person, Queued::Lift(now), Vec::new())).await?;
        self.commit_and_report(&family).await
    }

    /// Ends the restriction in a family's statuses. Its evidence is stored first, as for a consent.
    pub(super) async fn end_restriction(&self, family: &mut Family, time: TimeMs) -> ApiResult<()> {
        if let Some(mut restriction) = family.first().status.restriction {
            restriction.lift_time = Some(timestamp(time));
            let id = stored_time(restriction.time).0.to_be_bytes();
            let name = RecordName::new(Collection::Restriction, family.first().kid, id);
            let records = self.context.records();
            let write = records.put(name, &[family.tenant], Expected::Any, &restriction)?;
            records.write_data(vec![write]).await?;
        }
        family.statuses().for_each(|status| status.restriction = None);
        Ok(())
    }

    /// Stores binding changes, and returns the status of the key that the caller named.
    pub(super) async fn commit_and_report(&self, family: &Family) -> ApiResult<SubjectStatus> {
        self.commit(family, false).await?;
        self.subject_status(family.tenant, family.first().kid)
            .map_err(ApiError::after_the_effect)
    }
}
