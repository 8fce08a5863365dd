//! Defers the erasures that lack a clearance, restricts their people meanwhile, and starts or cancels them. The job of
//! a deferred erasure's target keeps trying to start it.

use eunoe_chat::call::random_id;
use eunoe_chat::records::{self, retry_conflicts};
use eunoe_chat::storage::held::is_held;
use eunoe_chat::storage::reach::Waiting;
use eunoe_chat::storage::scan::Participations;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{
    self, Deferral, DeferralStep, KeyState, RequestErasure, RightsAction, WriteRecords,
};
use eunoe_core::data::HeadOf;
use eunoe_core::record::RecordWrite;
use eunoe_proto::record::Job;
use eunoe_types::{ConversationId, ErasureId, Kid, TenantId, TimeMs};

use super::RightsService;
use super::erasing::Order;
use super::family::Family;
use super::reinstate::reinstatement_of;
use crate::cascade::{covered, survey};
use crate::clearance::{Cause, Obstacle, outage};
use crate::stored::{deferral_in, deferral_of, fence_of, job_name};

/// The error for a cancellation that would drop another caller's request.
fn asked_again() -> ApiError {
    ApiError::precondition("ASKED_AGAIN", "a second caller has requested this erasure too")
}

impl RightsService {
    /// Returns the people whom an erasure would fence. Empty for that of a conversation.
    pub(super) fn people_of(&self, request: &RequestErasure) -> ApiResult<Vec<Kid>> {
        Ok(covered(&self.context.groups, request)?.without_waiting(Waiting::BeingErased))
    }

    /// Returns whether every node can apply a step of a deferral.
    pub(crate) fn can_defer(&self) -> ApiResult<bool> {
        Ok(self
            .context
            .groups
            .control()
            .with_view(control::has_deferrals)??)
    }

    fn require_deferrals(&self) -> ApiResult<()> {
        let message = "a deferred erasure can be recorded or changed once all nodes run this release";
        match self.can_defer()? {
            true => Ok(()),
            false => Err(ApiError::precondition("UPGRADE_UNDER_WAY", message)),
        }
    }

    /// Applies a step with some writes. This node has applied it when this returns.
    pub(super) async fn take_step(
        &self,
        tenant: Kid,
        step: DeferralStep,
        writes: Vec<RecordWrite>,
    ) -> ApiResult<()> {
        self.require_deferrals()?;
        let batch = WriteRecords {
            writes,
            is_binding: true,
            deferral: Some(Box::new(step)),
            ..WriteRecords::default()
        };
        records::propose(&self.context.groups, tenant, RightsAction::Write(batch)).await?;
        self.context.keys.barrier().await.map(drop)
    }

    /// Returns a key's deferred erasure, after it has made a row of one that came in the key's job.
    pub(crate) async fn settled_deferral(&self, tenant: Kid, kid: Kid) -> ApiResult<Option<Deferral>> {
        retry_conflicts(|| self.try_make_row(tenant, kid)).await?;
        deferral_of(&self.context, tenant, kid)
    }

    async fn try_make_row(&self, tenant: Kid, kid: Kid) -> ApiResult<()> {
        let records = self.context.records();
        let name = job_name(tenant, kid);
        if records
            .get::<Job>(&name)?
            .is_none_or(|it| it.value.erasure.is_empty())
        {
            return Ok(());
        }
        self.context.keys.barrier().await?;
        let mut carried = Job::default();
        let write = self.job_write(tenant, kid, |job| {
            let rest = Job {
                urgent: job.urgent,
                remove_unheld: job.remove_unheld,
                reinstatement: job.reinstatement.take(),
                ..Job::default()
            };
            carried = std::mem::replace(job, rest);
        })?;
        let is_erased = matches!(self.key_state(kid)?, Some(KeyState::Erased { .. }) | None);
        let Some(mut deferral) = deferral_in(&self.context, &carried)?.filter(|_| !is_erased) else {
            records.write_control(tenant, vec![write]).await?;
            return self.context.keys.barrier().await.map(drop);
        };
        if self.context.erasure_row(&deferral.request.id)?.is_some() {
            // Another erasure took the id meanwhile. The commitment to the nonce is bound to that id.
            deferral.request.id = ErasureId(random_id()?);
            deferral.request.nonce = None;
        }
        self.take_step(tenant, DeferralStep::Defer(deferral), vec![write])
            .await
    }

    /// Records an erasure, restricts the person meanwhile, and returns the erasure's id.
    pub(crate) async fn defer_erasure(&self, order: &Order<'_>, obstacle: Obstacle) -> ApiResult<ErasureId> {
        self.require_deferrals()?;
        // An outage is short, and the removal would have to wait for it too.
        let removes = obstacle != Obstacle::Outage;
        // The brake's hold keeps the data that no legal hold covers from being removed at once.
        let RequestErasure {
            tenant, target, time, ..
        } = order.request;
        let control = self.context.groups.control();
        let brake = control.with_view(|view| control::engaged_brake(view, &tenant, 1, time))??;
        let mut order = order.clone();
        order.request.hold_s = order.request.hold_s.max(brake.map_or(0, |brake| brake.hold_s));
        let family = retry_conflicts(|| self.try_defer(&order, removes)).await?;
        let id = deferral_of(&self.context, tenant, target)?.map_or(order.request.id, |it| it.request.id);
        if let Some(family) = family.filter(|_| removes) {
            self.clean_now(&family).await?;
        }
        Ok(id)
    }

    async fn try_defer(&self, order: &Order<'_>, removes: bool) -> ApiResult<Option<Family>> {
        let RequestErasure { tenant, target, .. } = order.request;
        self.context.keys.barrier().await?;
        let mut deferral = Deferral::new(order.request.clone());
        let people = self.people_of(&order.request)?;
        if people.is_empty() {
            // A conversation's erasure restricts nothing.
            let mut now = self.context.groups.clock().date_or_own();
            if removes {
                now = now.max(self.last_message_time(target).await?);
            }
            deferral.lifted = Some(now);
            let job = self.job_write(tenant, target, |_| ())?;
            self.take_step(tenant, DeferralStep::Defer(deferral), vec![job])
                .await?;
            return Ok(None);
        }
        let mut order = order.clone();
        if let Some(first) = deferral_of(&self.context, tenant, target)? {
            order.request.id = first.request.id;
            order.request.hold_s = order.request.hold_s.min(first.request.hold_s);
        }
        self.note_erasure(&order, &people).await?;
        // Nothing is removed ahead of an erasure that must stay cancellable for a while.
        let remove_unheld = removes && order.request.hold_s == 0;
        let mut family = self.family(tenant, &people)?;
        family.members.retain(|it| people.contains(&it.kid));
        for member in &mut family.members {
            member.status.erasure_deferred = true;
            let job = self.job_write(tenant, member.kid, |job| job.remove_unheld = remove_unheld)?;
            family.batch.writes.push(job);
        }
        if !people.contains(&target) {
            // It was fenced meanwhile, by an erasure that may be cancelled.
            family.batch.writes.push(self.job_write(tenant, target, |_| ())?);
        }
        family.batch.deferral = Some(Box::new(DeferralStep::Defer(deferral)));
        self.commit(&family, false).await?;
        Ok(Some(family))
    }

    /// Returns the time of a conversation's last message, or 0 if that is unknown. Another node's clock has dated it,
    /// and if that is ahead, the message must not count as newer than a request that follows it.
    async fn last_message_time(&self, conversation: Kid) -> ApiResult<TimeMs> {
        let id = ConversationId(conversation.0);
        let head = self.context.groups.of(&id).ask(HeadOf(id)).await;
        match head.map_err(ApiError::from) {
            Ok(head) => Ok(head.map_or(TimeMs(0), |head| head.last_time)),
            Err(error) if error.fault.is_some() => Err(error),
            Err(_) => Ok(TimeMs(0)),
        }
    }

    /// Returns the erasure of a request's tenant, if that covers its target. Its requesters can cancel it, so the request
    /// is deferred too, and starts after a cancellation.
    pub(crate) async fn join_tenant_erasure(&self, order: &Order<'_>) -> ApiResult<Option<ErasureId>> {
        let Some((tenant, _)) = order.by else {
            return Ok(None);
        };
        let Some(id) = self.covering_tenant_erasure(order)? else {
            return Ok(None);
        };
        match retry_conflicts(|| self.try_defer_under_fence(tenant, &order.request)).await {
            // The tenant's erasure has become final.
            Err(error) if error.reason == ApiError::erased().reason => Ok(Some(id)),
            // It may have been cancelled meanwhile.
            stored => stored.and_then(|()| self.covering_tenant_erasure(order)),
        }
    }

    fn covering_tenant_erasure(&self, order: &Order<'_>) -> ApiResult<Option<ErasureId>> {
        let request = &order.request;
        let fence = fence_of(&self.context, request.tenant)?;
        let Some((id, _)) = fence.filter(|(_, row)| row.state.cancelled().is_none()) else {
            return Ok(None);
        };
        let is_covered = match self.key_state(request.target)? {
            // The fence has yet to reach it.
            Some(KeyState::Active) => true,
            Some(KeyState::Fenced { erasure, .. }) => erasure == id,
            Some(KeyState::Erased { .. }) | None => false,
        };
        Ok((is_covered && order.cause == Cause::Request).then_some(id))
    }

    async fn try_defer_under_fence(&self, tenant_id: &TenantId, request: &RequestErasure) -> ApiResult<()> {
        self.context.keys.barrier().await?;
        let tenant = self.context.known_tenant(tenant_id).await?.key().kid();
        if tenant != request.tenant {
            // The name was reused, after which no cancellation is possible.
            return Ok(());
        }
        let mut deferral = Deferral::new(request.clone());
        // No status can change under the fence, so a lifted restriction stays lifted.
        deferral.lifted = deferral_of(&self.context, tenant, request.target)?.and_then(|it| it.lifted);
        self.take_step_under_fence(tenant_id, request, DeferralStep::Defer(deferral))
            .await
    }

    /// Applies a step whose target is fenced. If that comes back, the reconciliation starts or ends its restriction.
    async fn take_step_under_fence(
        &self,
        tenant: &TenantId,
        request: &RequestErasure,
        step: DeferralStep,
    ) -> ApiResult<()> {
        let reconcile = |job: &mut Job| {
            reinstatement_of(job, tenant);
        };
        self.change_job_with(request.tenant, request.target, &reconcile, Some(&step))
            .await
    }

    /// Starts a deferred erasure, and returns whether neither a hold nor the need for a decision prevents it.
    pub(super) async fn start_deferred(&self, deferral: &Deferral) -> ApiResult<bool> {
        if self.needs_decision(deferral).await? {
            return Ok(false);
        }
        let request = RequestErasure {
            time: self.context.groups.clock().start_of_wait(),
            ..deferral.request.clone()
        };
        match Box::pin(self.start_erasure(&Order::new(Cause::Request, request))).await? {
            Err(Obstacle::Outage) => Err(outage()),
            started => Ok(started.is_ok()),
        }
    }

    /// Returns whether an erasure would destroy more than its requester meant, so that only a DPO can start it.
    pub(super) async fn needs_decision(&self, deferral: &Deferral) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let request = &deferral.request;
        if !groups.is_in_use(request.target)? {
            return Ok(false);
        }
        let people = self.people_of(request)?;
        if people.is_empty() {
            let id = ConversationId(request.target.0);
            let head = groups.of(&id).ask(HeadOf(id)).await?;
            return Ok(head.is_some_and(|head| head.last_time > deferral.lifted.unwrap_or(request.time)));
        }
        if self.covers_newer_key(deferral)? || !Box::pin(survey(groups, &people)).await?.of_others.is_empty()
        {
            return Ok(true);
        }
        let mut participations = Participations::of(groups, &people);
        while let Some(lifted) = deferral.lifted
            && let Some(part) = participations.next().await?
        {
            // An import can date a conversation back, but all older ones of their own were erased on deferral.
            let is_own = part.is_served && request.hold_s == 0;
            let head = groups.of(&part.id).ask(HeadOf(part.id)).await?;
            if is_own || head.is_some_and(|head| head.last_time >= lifted) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether the person came back while the erasure that a deferred one replaces had fenced them.
    pub(crate) fn covers_newer_key(&self, deferral: &Deferral) -> ApiResult<bool> {
        for kid in self.people_of(&deferral.request)? {
            let both = self.context.groups.key_state(&kid)?.zip(deferral.fence_leaf);
            if both.is_some_and(|(key, fence_leaf)| key.created_leaf > fence_leaf) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the deferred erasures that restrict a person's keys.
    fn restricting(&self, family: &Family) -> ApiResult<Vec<RequestErasure>> {
        let mut found = Vec::new();
        for kid in family.kids() {
            let deferral = deferral_of(&self.context, family.tenant, kid)?;
            found.extend(deferral.filter(|it| it.lifted.is_none()).map(|it| it.request));
        }
        Ok(found)
    }

    /// Returns the keys that a person's deferred erasures restrict, apart from one of those.
    pub(super) fn restricted_by_deferral(
        &self,
        family: &Family,
        except: Option<&ErasureId>,
    ) -> ApiResult<Vec<Kid>> {
        let mut kids = Vec::new();
        for request in self
            .restricting(family)?
            .iter()
            .filter(|it| except != Some(&it.id))
        {
            kids.extend(self.people_of(request)?);
        }
        Ok(kids)
    }

    /// Ends the restriction that deferred erasures place on a person, unless a hold is about them. Otherwise a hold on
    /// another person would keep them from ever chatting again.
    pub(super) async fn lift_deferral(&self, family: &mut Family) -> ApiResult<()> {
        let tenant = family.tenant;
        let mut still_restricted = Vec::new();
        let mut targets = Vec::new();
        for request in self.restricting(family)? {
            let people = self.people_of(&request)?;
            if !self.may_lift(tenant, &people).await? {
                still_restricted.extend(people);
                continue;
            }
            self.settled_deferral(tenant, request.target).await?;
            // A concurrent request writes the job too, and must restrict the person again.
            family
                .batch
                .writes
                .push(self.job_write(tenant, request.target, |_| ())?);
            targets.push(request.target);
        }
        family.batch.deferral = (!targets.is_empty()).then(|| Box::new(DeferralStep::Lift { targets }));
        // The mark also outlasts its deferral if the erasure started and was then cancelled.
        for member in &mut family.members {
            member.status.erasure_deferred &= still_restricted.contains(&member.kid);
        }
        Ok(())
    }

    async fn may_lift(&self, tenant: Kid, people: &[Kid]) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let records = self.context.records();
        for kid in people {
            // A removal that is still to run would take the person's new conversations too.
            let job = records.get::<Job>(&job_name(tenant, *kid))?;
            let holds = groups
                .control()
                .with_view(|view| control::holds_of_person(view, kid))??;
            if job.is_some_and(|it| it.value.remove_unheld) || !holds.is_empty() {
                return Ok(false);
            }
        }
        self.context.barrier_of_all().await?;
        let mut participations = Participations::of(groups, people);
        while let Some(part) = participations.next().await? {
            if part.is_served && is_held(groups, tenant, &part.id).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Cancels a deferred erasure, and ends its restriction. Only a DPO `may_decide` against a second caller's request.
    pub(crate) async fn cancel_deferred(
        &self,
        tenant_id: &TenantId,
        deferral: &Deferral,
        may_decide: bool,
    ) -> ApiResult<()> {
        let RequestErasure {
            id, tenant, target, ..
        } = deferral.request;
        let despite_join = deferral.is_joined;
        if despite_join && !(may_decide && Box::pin(self.needs_decision(deferral)).await?) {
            return Err(asked_again());
        }
        let step = DeferralStep::Cancel { id, despite_join };
        if !self.context.groups.is_in_use(target)? {
            return self
                .take_step_under_fence(tenant_id, &deferral.request, step)
                .await;
        }
        let job = self.job_write(tenant, target, |_| ())?;
        let people = self.people_of(&deferral.request)?;
        if people.is_empty() {
            return self.take_step(tenant, step, vec![job]).await;
        }
        let mut family = self.family(tenant, &people)?;
        // A linked visitor may have asked for their own erasure too.
        let still_deferred = self.restricted_by_deferral(&family, Some(&id))?;
        for member in &mut family.members {
            member.status.erasure_deferred &= still_deferred.contains(&member.kid);
        }
        family.batch.writes.push(job);
        family.batch.deferral = Some(Box::new(step));
        self.commit(&family, false).await
    }
}
