//! Lists a tenant's deferred erasures.

use eunoe_boxed::boxed;
use eunoe_chat::page_token::{decode_token, encode_token};
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{self, Deferral, RequestErasure};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::Job;
use eunoe_proto::rights::{
    Cleanup, DeferredErasure, ListDeferredErasuresRequest, ListDeferredErasuresResponse,
};
use eunoe_types::{ErasureId, Fault, Kid, TenantId};

use super::RightsService;
use super::tickets::openings_of;
use crate::stored::{deferral_of, job_name, reference_of, stored_kid};

/// Number of erasures per page. With 1,000 holds and 65 tickets for each, a page stays below 4 MiB.
const PAGE: usize = 50;
/// Number of jobs read per batch.
const JOBS: usize = 256;

impl RightsService {
    /// Returns a tenant's deferred erasures whose targets are in use, in the order of those keys.
    pub(crate) fn deferrals(
        &self,
        tenant: Kid,
        after: Option<Kid>,
        count_max: usize,
    ) -> ApiResult<Vec<Deferral>> {
        let prefix = RecordName::new(Collection::Job, tenant, []);
        let mut after = after.map(|kid| job_name(tenant, kid));
        let mut found = Vec::new();
        loop {
            let (jobs, last) = self
                .context
                .records()
                .page::<Job>(&prefix, after.as_ref(), JOBS)?;
            for job in &jobs {
                let target = stored_kid(&job.name.id)?;
                if found.len() < count_max && self.context.groups.is_in_use(target)? {
                    found.extend(deferral_of(&self.context, tenant, target)?);
                }
            }
            if jobs.len() < JOBS || found.len() == count_max {
                return Ok(found);
            }
            after = last;
        }
    }

    /// Makes rows of the deferred erasures that a tenant's jobs still carry, so that calls find them by their ids.
    pub(crate) async fn settle_deferrals(&self, tenant: Kid, only: Option<&ErasureId>) -> ApiResult<()> {
        for Deferral { request, .. } in self.deferrals(tenant, None, usize::MAX)? {
            if only.is_none_or(|id| *id == request.id) {
                self.settled_deferral(tenant, request.target).await?;
            }
        }
        Ok(())
    }

    /// Returns the number of a tenant's deferred erasures that only a DPO's decision keeps from starting.
    pub(crate) async fn undecided_erasures(&self, tenant: Kid) -> ApiResult<u64> {
        let mut count = 0;
        for deferral in self.deferrals(tenant, None, usize::MAX)? {
            let is_free = self.holds_against(&deferral.request)?.is_empty();
            count += u64::from(is_free && self.needs_decision(&deferral).await?);
        }
        Ok(count)
    }

    /// Replays the queued decisions and starts the deferred erasures of a tenant, for the caller who has cancelled the
    /// tenant's own. The leader does what this misses.
    pub(crate) async fn resume_jobs_of(&self, tenant: Kid) -> ApiResult<()> {
        let prefix = RecordName::new(Collection::Job, tenant, []);
        for job in self.context.records().all::<Job>(&prefix)? {
            let kid = stored_kid(&job.name.id)?;
            if job.value.reinstatement.is_some() || deferral_of(&self.context, tenant, kid)?.is_some() {
                Box::pin(self.run_job(tenant, kid, &mut Cleanup::default())).await?;
            }
        }
        self.context.propagate_fences().await
    }

    /// Returns a page of a tenant's deferred erasures, with what each waits for.
    #[boxed]
    pub async fn list_deferred_erasures(
        &self,
        tenant_id: &TenantId,
        request: ListDeferredErasuresRequest,
    ) -> ApiResult<ListDeferredErasuresResponse> {
        let tenant = self.context.start_call(tenant_id).await?;
        let prefix = RecordName::new(Collection::Job, tenant, []);
        let after = decode_token(&prefix, size_of::<Kid>(), &request.page_token)?;
        let page = self.deferrals(tenant, after.map(|it| stored_kid(&it.id)).transpose()?, PAGE)?;
        let last = page.last().filter(|_| page.len() == PAGE);
        let mut response = ListDeferredErasuresResponse {
            erasures: Vec::new(),
            next_page_token: encode_token(last.map(|it| job_name(tenant, it.request.target)).as_ref()),
        };
        for deferral in &page {
            let RequestErasure { id, target, time, .. } = deferral.request;
            let people = self.people_of(&deferral.request)?;
            let named = if request.with_tickets { &people[..] } else { &[] };
            let openings = openings_of(self, tenant_id, named).await?;
            let mut erasure = DeferredErasure {
                id: id.to_string(),
                request_time: Some(timestamp(time)),
                hold_ids: self.holds_against(&deferral.request)?,
                awaits_confirmation: self.gate.awaits_confirmation(tenant)?,
                needs_decision: self.needs_decision(deferral).await?,
                tickets: Vec::from_iter(openings.iter().filter_map(|it| Some(it.ticket(&id)?.to_string()))),
                ..DeferredErasure::default()
            };
            match people.is_empty() {
                true => erasure.conversation_id = hex::encode(target.0),
                false => erasure.subject = reference_of(&self.context, &self.ledger, target).await?,
            }
            response.erasures.push(erasure);
        }
        Ok(response)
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
}
