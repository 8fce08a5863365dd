//! Requests for erasure within a tenant that is being erased. That erasure covers them, but its requesters can cancel
//! it, so each is also stored as a deferred erasure, which starts after a cancellation.

use eunoe_chat::records::{retry_conflicts, unchanged};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{Command, KeyState, RequestErasure};
use eunoe_proto::rights::Cleanup;
use eunoe_types::{ErasureId, Kid, TenantId};

use super::RightsService;
use super::deferred::merge;
use super::erasing::Order;
use crate::clearance::Cause;
use crate::stored::{deferred_request, fence_of};

impl RightsService {
    /// Returns the erasure of a request's tenant and stores the request, unless no such erasure covers its target.
    pub(crate) async fn join_tenant_erasure(&self, order: &Order<'_>) -> ApiResult<Option<ErasureId>> {
        let (Some(id), Some((tenant, _))) = (self.covering_tenant_erasure(order)?, order.by) else {
            return Ok(None);
        };
        match retry_conflicts(|| self.try_defer_under_fence(tenant, order)).await {
            // The tenant's erasure has become final.
            Err(error) if error.reason == ApiError::erased().reason => return Ok(Some(id)),
            stored => stored?,
        }
        // It may have been cancelled meanwhile.
        self.context.keys.barrier().await?;
        self.covering_tenant_erasure(order)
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

    async fn try_defer_under_fence(&self, tenant_id: &TenantId, order: &Order<'_>) -> ApiResult<()> {
        let records = self.context.records();
        let target = order.request.target;
        self.context.keys.barrier().await?;
        let tenant = self.context.known_tenant(tenant_id).await?.key().newest();
        if tenant.kid != order.request.tenant {
            // The name was reused, after which no cancellation is possible.
            return Ok(());
        }
        let stored = records.job_despite_fence(tenant.kid, target)?;
        let expected = unchanged(stored.as_ref());
        let mut job = stored.map(|it| it.value).unwrap_or_default();
        let merged = merge(&job, order)?;
        job.is_joined = merged.is_joined;
        job.requested_by_person |= order.is_by_person();
        job.erasure = Command::RequestErasure(merged.request).encode().into();
        job.cleaned_ms = 0;
        let write = records.put_job_despite_fence(tenant, target, expected, &job)?;
        records.write_binding(tenant.kid, vec![write]).await
    }

    /// Returns the id under which a stored request would start.
    pub(crate) fn id_after_cancellation(&self, request: &RequestErasure) -> ApiResult<Option<ErasureId>> {
        let job = self
            .context
            .records()
            .job_despite_fence(request.tenant, request.target)?;
        let job = job.map(|it| it.value).unwrap_or_default();
        Ok(deferred_request(&job)?.map(|stored| stored.id))
    }

    /// Starts those erasures for the caller who has cancelled their tenant's. The leader starts any that this misses.
    pub(crate) async fn start_erasures_of(&self, tenant: Kid) -> ApiResult<()> {
        let mut after = None;
        loop {
            let (page, last) = self.deferred_page(tenant, after.as_ref())?;
            for (_, request) in page {
                Box::pin(self.run_job(tenant, request.target, &mut Cleanup::default())).await?;
            }
            after = last;
            if after.is_none() {
                return self.context.propagate_fences().await;
            }
        }
    }
}
