//! Tenants' usage and quotas (ADR 0044). One record of each tenant has its last measurement, and the bytes that
//! nodes have admitted since.

pub(crate) mod tasks;

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::policy::{ListUsageRequest, ListUsageResponse, Usage};
use eunoe_proto::record::StoredUsage;
use eunoe_types::{Kid, TenantId, TimeMs};

use crate::call::CallContext;
use crate::gate::PolicyGate;
use crate::gate::growth::{stored_bytes, usage_name};
use crate::records::{retry_conflicts, unchanged};
use crate::wire::timestamp;

/// The calls on usage and quotas.
pub struct UsageService {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) requests: Arc<tasks::Requests>,
}

impl UsageService {
    /// Returns a page of all tenants.
    #[boxed]
    pub async fn list(&self, request: &ListUsageRequest) -> ApiResult<ListUsageResponse> {
        let (tenants, next_page_token) = self.context.named_tenants(&request.page_token).await?;
        let measuring = request.measure && !self.requests.measured().await;
        let tenants = tenants.into_iter().map(|(kid, name)| self.usage(kid, name));
        Ok(ListUsageResponse {
            tenants: tenants.collect::<ApiResult<_>>()?,
            next_page_token,
            measuring,
        })
    }

    /// Sets or removes a quota. The responding nodes enforce it when this returns.
    #[boxed]
    pub async fn set_quota(&self, tenant: &TenantId, bytes: Option<u64>) -> ApiResult<Usage> {
        self.context.keys.barrier().await?;
        let kid = self.context.tenant(tenant).await?.key().kid();
        self.update(kid, |stored| stored.quota_bytes = bytes).await?;
        // Nodes count no writes of a tenant without a quota.
        self.requests.measured().await;
        let usage = self.context.propagate_fences().await;
        let usage = usage.and_then(|()| self.usage(kid, tenant.to_string()));
        usage.map_err(ApiError::after_the_effect)
    }

    fn stored(&self, tenant: Kid) -> ApiResult<StoredUsage> {
        let stored = self.context.records().get(&usage_name(tenant))?;
        Ok(stored.map(|it| it.value).unwrap_or_default())
    }

    fn usage(&self, kid: Kid, tenant: String) -> ApiResult<Usage> {
        let stored = self.stored(kid)?;
        Ok(Usage {
            tenant,
            stored_bytes: stored_bytes(&stored),
            conversations: stored.conversations,
            messages: stored.messages,
            measure_time: (stored.measured_ms > 0).then(|| timestamp(TimeMs(stored.measured_ms))),
            quota_bytes: stored.quota_bytes,
        })
    }

    async fn update(&self, tenant: Kid, change: impl Fn(&mut StoredUsage) + Sync) -> ApiResult<()> {
        let records = self.context.records();
        retry_conflicts(|| async {
            self.context.keys.barrier().await?;
            let old = records.get::<StoredUsage>(&usage_name(tenant))?;
            let mut new = old.as_ref().map(|it| it.value).unwrap_or_default();
            change(&mut new);
            let write = records.put(usage_name(tenant), &[tenant], unchanged(old.as_ref()), &new)?;
            records.write_control(tenant, vec![write]).await
        })
        .await
    }
}
