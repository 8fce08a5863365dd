//! Erasures that lack a clearance. Each is stored in the job of its target until it starts or is cancelled.

use eunoe_boxed::boxed;
use eunoe_chat::call::random_id;
use eunoe_chat::page_token::{decode_token, encode_token};
use eunoe_chat::records::{conflict, retry_conflicts};
use eunoe_chat::storage::held::is_held;
use eunoe_chat::storage::reach::Waiting;
use eunoe_chat::storage::scan::Participations;
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{self, Command, Rejection, Reply, RequestErasure};
use eunoe_core::data::HeadOf;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::Job;
use eunoe_proto::rights::{DeferredErasure, ListDeferredErasuresRequest, ListDeferredErasuresResponse};
use eunoe_types::{ConversationId, ErasureId, Fault, Kid, TenantId, TimeMs};

use super::RightsService;
use super::erasing::Order;
use super::family::Family;
use super::tickets::openings_of;
use crate::cascade::{covered, survey};
use crate::clearance::{Cause, Obstacle, outage};
use crate::stored::{deferred_id, deferred_request, job_name, pending_job, reference_of};

/// Number of jobs per page. With 1,000 holds and 65 tickets for each erasure, a page stays below 4 MiB.
const PAGE: usize = 50;

/// A page of deferred erasures, and the job after which the next one starts.
pub(crate) type Page = (Vec<(Job, RequestErasure)>, Option<RecordName>);

/// Combines an order with the erasure that a job already has, by the rule for fenced ones: it is no later than either
/// asked for, and a second requester makes it final. A person becomes the requester of their own, so that they see it.
pub(super) fn merge<'a>(job: &Job, order: &Order<'a>) -> Result<Order<'a>, Fault> {
    let mut merged = order.clone();
    let new = &order.request;
    if let Some(old) = deferred_request(job)? {
        merged.is_joined |= job.is_joined || old.requester != new.requester;
        let is_same_id = old.id == new.id;
        merged.request = RequestErasure {
            hold_s: old.hold_s.min(new.hold_s),
            urgent: old.urgent || new.urgent,
            same_name_keys: new.same_name_keys.clone(),
            requester: if is_same_id && order.is_by_person() {
                new.requester
            } else {
                old.requester
            },
            nonce: old.nonce.or(new.nonce.filter(|_| is_same_id)),
            ..old
        };
    }
    Ok(merged)
}

/// The error for a cancellation that would drop another caller's request.
pub(super) fn asked_again() -> ApiError {
    ApiError::precondition("ASKED_AGAIN", "a second caller has requested this erasure too")
}

impl RightsService {
    /// Combines an order with its target's deferred erasure, so that both start as one.
    pub(crate) fn with_deferred<'a>(&self, order: Order<'a>) -> ApiResult<Order<'a>> {
        let RequestErasure {
            id,
            tenant,
            target,
            time,
            ..
        } = order.request;
        if deferred_id(&self.context, tenant, target)? != Some(id) {
            return Ok(order);
        }
        let mut merged = merge(&pending_job(&self.context, tenant, target)?, &order)?;
        merged.request.time = time;
        Ok(merged)
    }

    /// Stores an erasure as a job, and restricts the person meanwhile.
    pub(crate) async fn defer_erasure(&self, order: &Order<'_>, obstacle: Obstacle) -> ApiResult<()> {
        // An outage is short, and the removal would have to wait for it too.
        let removes = obstacle != Obstacle::Outage;
        // The brake's hold keeps the data that no legal hold covers from being removed at once.
        let RequestErasure { tenant, time, .. } = order.request;
        let control = self.context.groups.control();
        let brake = control.with_view(|view| control::engaged_brake(view, &tenant, 1, time))??;
        let mut order = order.clone();
        order.request.hold_s = order.request.hold_s.max(brake.map_or(0, |brake| brake.hold_s));
        let family = retry_conflicts(|| self.try_defer(&order, removes)).await?;
        if let Some(family) = family.filter(|_| removes) {
            self.clean_now(&family).await?;
        }
        Ok(())
    }

    async fn try_defer(&self, order: &Order<'_>, removes: bool) -> ApiResult<Option<Family>> {
        let tenant = order.request.tenant;
        let target = order.request.target;
        let is_own = order.is_by_person();
        self.context.keys.barrier().await?;
        let people = covered(&self.context.groups, &order.request)?.without_waiting(Waiting::BeingErased);
        let earlier = pending_job(&self.context, tenant, target)?;
        let order = merge(&earlier, order)?;
        self.note_erasure(&order, &people).await?;
        if pending_job(&self.context, tenant, target)? != earlier {
            return Err(conflict());
        }
        let request = &order.request;
        let erasure = Command::RequestErasure(request.clone()).encode();
        let mut now = self.context.groups.clock().date_or_own();
        if people.is_empty() && removes {
            now = now.max(self.last_message_time(target).await?);
        }
        let job = |kid| {
            self.job_write(tenant, kid, |job| {
                // Nothing is removed ahead of an erasure that must stay cancellable for a while.
                job.remove_unheld = removes && request.hold_s == 0 && !people.is_empty();
                if kid == target {
                    job.erasure = erasure.clone().into();
                    job.requested_by_person |= is_own;
                    job.is_joined = order.is_joined;
                    job.covers_newer_key = false;
                    // A conversation's erasure restricts nothing.
                    job.lifted_ms = if people.is_empty() { now.0 } else { 0 };
                }
            })
        };
        if people.is_empty() {
            self.context
                .records()
                .write_binding(tenant, vec![job(target)?])
                .await?;
            self.context.keys.barrier().await?;
            return Ok(None);
        }
        let mut family = self.family(tenant, &people)?;
        family.members.retain(|it| people.contains(&it.kid));
        for member in &mut family.members {
            member.status.erasure_deferred = true;
            family.batch.writes.push(job(member.kid)?);
        }
        self.commit(&family, false).await?;
        Ok(Some(family))
    }

    /// Returns the time of a conversation's last message, or 0 if that is unknown. Another node's clock has dated it,
    /// and if that is ahead, the message must not count as newer than a request that follows it.
    async fn last_message_time(&self, conversation: Kid) -> ApiResult<TimeMs> {
        let id = ConversationId(conversation.0);
        match self
            .context
            .groups
            .of(&id)
            .ask(HeadOf(id))
            .await
            .map_err(ApiError::from)
        {
            Ok(head) => Ok(head.map_or(TimeMs(0), |head| head.last_time)),
            Err(error) if error.fault.is_some() => Err(error),
            Err(_) => Ok(TimeMs(0)),
        }
    }

    /// Starts a job's erasure, and returns whether neither a hold nor the need for a decision prevents it.
    pub(super) async fn start_deferred(&self, job: &Job) -> ApiResult<bool> {
        let Some(mut request) = deferred_request(job)? else {
            return Ok(true);
        };
        if self.needs_decision(job, &request).await? {
            return Ok(false);
        }
        request.time = self.context.groups.clock().start_of_wait();
        let mut order = Order {
            is_joined: job.is_joined,
            ..Order::new(Cause::Request, request)
        };
        let mut started = Box::pin(self.start_erasure(&order)).await?;
        if matches!(started, Ok((Reply::Rejected(Rejection::RequestIdReused), _))) {
            // Another erasure took the id meanwhile. The commitment to the nonce is bound to that id.
            order.request.id = ErasureId(random_id()?);
            order.request.nonce = None;
            started = Box::pin(self.start_erasure(&order)).await?;
        }
        if let Ok((Reply::Erasure { id, created: true }, _)) = started {
            // A cancellation may have overtaken the proposal.
            self.context.keys.barrier().await?;
            let fenced_at = self.context.erasure_row(&id)?.map_or(0, |row| row.fenced.1);
            if self
                .undeferred_at(&order.request)?
                .is_some_and(|index| index < fenced_at)
            {
                self.take_back(id).await?;
            }
        }
        match started {
            Err(Obstacle::Outage) => Err(outage()),
            started => Ok(started.is_ok()),
        }
    }

    /// Returns the log index of the target's job, if that no longer has an erasure.
    pub(super) fn undeferred_at(&self, request: &RequestErasure) -> ApiResult<Option<u64>> {
        let job = self
            .context
            .records()
            .get::<Job>(&job_name(request.tenant, request.target))?;
        Ok(job
            .filter(|it| it.value.erasure.is_empty())
            .map(|it| it.written.index))
    }

    /// Returns whether an erasure would destroy more than its requester meant, so that only a DPO can start it.
    async fn needs_decision(&self, job: &Job, request: &RequestErasure) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let people = covered(&self.context.groups, request)?.without_waiting(Waiting::BeingErased);
        if people.is_empty() {
            let id = ConversationId(request.target.0);
            let requested_ms = match job.lifted_ms {
                0 => request.time.0,
                latest => latest,
            };
            let head = groups.of(&id).ask(HeadOf(id)).await?;
            return Ok(head.is_some_and(|head| head.last_time.0 > requested_ms));
        }
        if job.covers_newer_key || !Box::pin(survey(groups, &people)).await?.of_others.is_empty() {
            return Ok(true);
        }
        let mut participations = Participations::of(groups, &people);
        while job.lifted_ms > 0
            && let Some(part) = participations.next().await?
        {
            // An import can date a conversation back, but all older ones of their own were erased on deferral.
            let is_own = part.is_served && request.hold_s == 0;
            let head = groups.of(&part.id).ask(HeadOf(part.id)).await?;
            if is_own || head.is_some_and(|head| head.last_time.0 >= job.lifted_ms) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the number of a tenant's deferred erasures that only a DPO's decision keeps from starting.
    pub(crate) async fn undecided_erasures(&self, tenant: Kid) -> ApiResult<u64> {
        let mut count = 0;
        let mut after = None;
        loop {
            let (page, last) = self.deferred_page(tenant, after.as_ref())?;
            for (job, request) in page {
                count += u64::from(
                    self.holds_against(&request)?.is_empty() && self.needs_decision(&job, &request).await?,
                );
            }
            after = last;
            if after.is_none() {
                return Ok(count);
            }
        }
    }

    /// Ends the restriction that deferred erasures place on a person, unless a held conversation is their own.
    /// Otherwise a hold on another person would keep them from ever chatting again.
    pub(super) async fn lift_deferral(&self, family: &mut Family) -> ApiResult<()> {
        let tenant = family.tenant;
        let mut still_restricted = Vec::new();
        for (_, request) in self
            .deferred_of(family)?
            .into_iter()
            .filter(|(job, _)| job.lifted_ms == 0)
        {
            let people = covered(&self.context.groups, &request)?.without_waiting(Waiting::BeingErased);
            if !self.may_lift(tenant, &people).await? {
                still_restricted.extend(people);
                continue;
            }
            let now = self.context.groups.clock().date_or_own().0;
            family
                .batch
                .writes
                .push(self.job_write(tenant, request.target, |job| job.lifted_ms = now)?);
        }
        // The mark also outlasts its job if the erasure started and was then cancelled.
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
            let is_removing = records
                .get::<Job>(&job_name(tenant, *kid))?
                .is_some_and(|it| it.value.remove_unheld);
            if is_removing
                || !groups
                    .control()
                    .with_view(|view| control::holds_of_person(view, kid))??
                    .is_empty()
            {
                return Ok(false);
            }
        }
        self.context.barrier_of_all().await?;
        let mut participations = Participations::of(groups, people);
        while let Some(part) = participations.next().await? {
            if part.is_owner && is_held(groups, tenant, &part.id).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns whether a key has a deferred erasure whose restriction was lifted.
    pub(super) fn has_lifted_erasure(&self, tenant: Kid, kid: Kid) -> ApiResult<bool> {
        let job = self.context.records().get::<Job>(&job_name(tenant, kid))?;
        Ok(job.is_some_and(|job| job.value.lifted_ms > 0))
    }

    /// Returns a page of a tenant's deferred erasures.
    #[boxed]
    pub async fn list_deferred_erasures(
        &self,
        tenant: &TenantId,
        request: ListDeferredErasuresRequest,
    ) -> ApiResult<ListDeferredErasuresResponse> {
        let tenant_id = tenant;
        let with_tickets = request.with_tickets;
        let tenant = self.context.start_call(tenant_id).await?;
        let prefix = RecordName::new(Collection::Job, tenant, []);
        let after = decode_token(&prefix, size_of::<Kid>(), &request.page_token)?;
        let (page, last) = self.deferred_page(tenant, after.as_ref())?;
        let mut erasures = Vec::new();
        for (job, request) in page {
            let people = covered(&self.context.groups, &request)?.without_waiting(Waiting::BeingErased);
            let is_person = !people.is_empty();
            let named = if with_tickets { &people[..] } else { &[] };
            let openings = openings_of(self, tenant_id, named).await?;
            erasures.push(DeferredErasure {
                id: request.id.to_string(),
                subject: match is_person {
                    true => reference_of(&self.context, &self.ledger, request.target).await?,
                    false => String::new(),
                },
                conversation_id: if is_person {
                    String::new()
                } else {
                    hex::encode(request.target.0)
                },
                request_time: Some(timestamp(request.time)),
                hold_ids: self.holds_against(&request)?,
                awaits_confirmation: self.gate.awaits_confirmation(tenant)?,
                needs_decision: self.needs_decision(&job, &request).await?,
                tickets: openings
                    .iter()
                    .filter_map(|it| Some(it.ticket(&request.id)?.to_string()))
                    .collect(),
            });
        }
        Ok(ListDeferredErasuresResponse {
            erasures,
            next_page_token: encode_token(last.as_ref()),
        })
    }

    /// Reads a page of jobs, and returns the erasures whose targets are still in use.
    pub(crate) fn deferred_page(&self, tenant: Kid, after: Option<&RecordName>) -> ApiResult<Page> {
        let prefix = RecordName::new(Collection::Job, tenant, []);
        let (jobs, last) = self.context.records().page::<Job>(&prefix, after, PAGE)?;
        let last = last.filter(|_| jobs.len() == PAGE);
        let mut page = Vec::new();
        for job in jobs {
            if let Some(request) = deferred_request(&job.value)?
                && self.context.groups.is_in_use(request.target)?
            {
                page.push((job.value, request));
            }
        }
        Ok((page, last))
    }

    /// Returns the ids of the holds that pin one of an erasure's keys.
    fn holds_against(&self, request: &RequestErasure) -> Result<Vec<String>, Fault> {
        self.context.groups.control().with_view(|view| {
            let mut ids = Vec::new();
            for (_, id, _) in control::holds(view, Some(&request.tenant))?
                .iter()
                .filter(|(_, _, row)| !row.is_released)
            {
                for kid in request.same_name_keys.iter().chain([&request.target]) {
                    if control::is_pinned_by(view, kid, id)? {
                        ids.push(id.to_string());
                        break;
                    }
                }
            }
            Ok(ids)
        })?
    }

    /// Returns the deferred erasures of a person's keys.
    fn deferred_of(&self, family: &Family) -> ApiResult<Vec<(Job, RequestErasure)>> {
        let mut found = Vec::new();
        for kid in family.kids() {
            let job = self.context.records().get::<Job>(&job_name(family.tenant, kid))?;
            let job = job.map(|job| job.value).unwrap_or_default();
            found.extend(deferred_request(&job)?.map(|request| (job, request)));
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
        for (job, request) in self.deferred_of(family)? {
            if job.lifted_ms == 0 && except != Some(&request.id) {
                kids.extend(covered(&self.context.groups, &request)?.without_waiting(Waiting::BeingErased));
            }
        }
        Ok(kids)
    }

    /// Cancels a deferred erasure and ends its restriction. Returns its request, if there is one with this id.
    pub(crate) async fn cancel_deferred(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
    ) -> ApiResult<Option<RequestErasure>> {
        retry_conflicts(|| self.try_cancel_deferred(tenant, id)).await
    }

    async fn try_cancel_deferred(
        &self,
        tenant: &TenantId,
        id: &ErasureId,
    ) -> ApiResult<Option<RequestErasure>> {
        self.context.keys.barrier().await?;
        let tenant = self.context.known_tenant(tenant).await?.key().kid();
        let mut after = None;
        let request = loop {
            let (page, last) = self.deferred_page(tenant, after.as_ref())?;
            match (page.into_iter().find(|(_, request)| request.id == *id), last) {
                (Some((job, request)), _)
                    if job.is_joined && !Box::pin(self.needs_decision(&job, &request)).await? =>
                {
                    return Err(asked_again());
                }
                (Some((_, request)), _) => break request,
                (None, None) => return Ok(None),
                (None, last) => after = last,
            }
        };
        let people = covered(&self.context.groups, &request)?.without_waiting(Waiting::BeingErased);
        if people.is_empty() {
            let write = self.job_write(tenant, request.target, |job| {
                *job = Job {
                    reinstatement: job.reinstatement.take(),
                    ..Job::default()
                }
            })?;
            self.context.records().write_binding(tenant, vec![write]).await?;
            self.context.keys.barrier().await?;
            return Ok(Some(request));
        }
        let mut family = self.family(tenant, &people)?;
        // A linked visitor may have asked for their own erasure too.
        let still_deferred = self.restricted_by_deferral(&family, Some(id))?;
        for member in &mut family.members {
            let stays = still_deferred.contains(&member.kid);
            member.status.erasure_deferred &= stays;
            let job = self.job_write(tenant, member.kid, |job| {
                let remove_unheld = job.remove_unheld && stays;
                match member.kid == request.target {
                    true => {
                        *job = Job {
                            urgent: job.urgent,
                            remove_unheld,
                            reinstatement: job.reinstatement.take(),
                            ..Job::default()
                        }
                    }
                    false => job.remove_unheld = remove_unheld,
                }
            });
            family.batch.writes.push(job?);
        }
        self.commit(&family, false).await?;
        Ok(Some(request))
    }
}
