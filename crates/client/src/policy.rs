//! Client for `PolicyService`, which manages retention rules and quotas.

use eunoe_proto::policy::policy_service_client::PolicyServiceClient;
use eunoe_proto::policy::{
    GetProcessingPolicyRequest, ListRetentionsRequest, ListTenantsRequest, ListUsageRequest,
    ListUsageResponse, PutRetentionRequest, Retention, SetQuotaRequest, Usage,
};

use crate::channels::Connection;
use crate::chat::present;
use crate::retry::Repeat;
use crate::{Client, ClientError};

/// The API for the data controller's policies. See [`Client::policies`].
pub struct Policies<'a> {
    client: &'a Client,
}

fn stub(channel: Connection) -> PolicyServiceClient<Connection> {
    PolicyServiceClient::new(channel)
}

impl<'a> Policies<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self { client }
    }

    /// Sets the rule of a retention class for the client's tenant. Setting the same rule again has no effect.
    pub async fn put_retention(&self, mut request: PutRetentionRequest) -> Result<Retention, ClientError> {
        request.tenant = self.client.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).put_retention(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.retention)
    }

    /// Returns the sorted names of the tenants that the client's credential may act for.
    pub async fn tenants(&self) -> Result<Vec<String>, ClientError> {
        let mut tenants = Vec::new();
        let mut page_token = String::new();
        loop {
            let rpc = |channel, request| async move { stub(channel).list_tenants(request).await };
            let page = self
                .client
                .call(Repeat::Safe, ListTenantsRequest { page_token }, rpc)
                .await?;
            tenants.extend(page.tenants);
            page_token = page.next_page_token;
            if page_token.is_empty() {
                tenants.sort_unstable();
                tenants.dedup();
                return Ok(tenants);
            }
        }
    }

    /// Returns those of them that have no processing policy (role dpo, auditor or platform).
    pub async fn tenants_without_policy(&self) -> Result<Vec<String>, ClientError> {
        let mut lacking = Vec::new();
        for tenant in self.tenants().await? {
            let request = GetProcessingPolicyRequest {
                tenant: tenant.clone(),
                ..Default::default()
            };
            let rpc = |channel, request| async move { stub(channel).get_processing_policy(request).await };
            let response = self.client.call(Repeat::Safe, request, rpc).await?;
            lacking.extend(response.policy.is_none().then_some(tenant));
        }
        Ok(lacking)
    }

    /// Returns what those tenants store, sorted by name (role operator or platform). `measure` starts a measurement,
    /// and waits up to five seconds for it.
    pub async fn usage(&self, measure: bool) -> Result<ListUsageResponse, ClientError> {
        let mut all = ListUsageResponse::default();
        loop {
            let request = ListUsageRequest {
                measure: measure && all.next_page_token.is_empty(),
                page_token: all.next_page_token,
            };
            let rpc = |channel, request| async move { stub(channel).list_usage(request).await };
            let page = self.client.call(Repeat::Safe, request, rpc).await?;
            all.tenants.extend(page.tenants);
            all.measuring |= page.measuring;
            all.next_page_token = page.next_page_token;
            if all.next_page_token.is_empty() {
                all.tenants.sort_by(|a, b| a.tenant.cmp(&b.tenant));
                return Ok(all);
            }
        }
    }

    /// Sets a soft limit on the bytes of the client's tenant, or removes it (role operator).
    pub async fn set_quota(&self, quota_bytes: Option<u64>) -> Result<Usage, ClientError> {
        let request = SetQuotaRequest {
            tenant: self.client.tenant().to_owned(),
            quota_bytes,
        };
        let rpc = |channel, request| async move { stub(channel).set_quota(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.usage)
    }

    /// Returns the rules of all the tenant's retention classes, starting with "default".
    pub async fn retentions(&self) -> Result<Vec<Retention>, ClientError> {
        let request = ListRetentionsRequest {
            tenant: self.client.tenant().to_owned(),
        };
        let rpc = |channel, request| async move { stub(channel).list_retentions(request).await };
        Ok(self.client.call(Repeat::Safe, request, rpc).await?.retentions)
    }
}
