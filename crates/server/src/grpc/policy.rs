//! `eunoe.policy.v1.PolicyService`.

use std::sync::Arc;

use eunoe_chat::retention_rules::{NewRetention, RetentionService};
use eunoe_chat::usage::UsageService;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_node::services::Services;
use eunoe_proto::policy as proto;
use eunoe_rights::policy;
use eunoe_rights::subjects::RightsService;
use eunoe_types::{RetentionPeriods, limits};

use super::service::service;
use super::{auth, input};
use crate::tls::ClientIdentity;

/// The policy service of one node.
#[derive(Clone)]
pub struct Policies {
    service: Arc<policy::PolicyService>,
    rights: Arc<RightsService>,
    retention: Arc<RetentionService>,
    usage: Arc<UsageService>,
    faults: Faults,
}

impl Policies {
    /// Serves a node's services over gRPC.
    pub fn new(node: &Services, faults: Faults) -> Self {
        Self {
            service: Arc::clone(&node.policies),
            rights: Arc::clone(&node.rights),
            retention: Arc::clone(&node.retention),
            usage: Arc::clone(&node.usage),
            faults,
        }
    }

    async fn put(
        &self,
        caller: ClientIdentity,
        request: proto::PutRetentionRequest,
    ) -> ApiResult<proto::PutRetentionResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let keeps_period = request.closed_days.is_none() && !request.keep_closed;
        let mut new = new_retention(request)?;
        if keeps_period {
            new.periods.closed_days = self.retention.closed_days(&tenant, &new).await?;
        }
        let view = self.retention.put_retention(&tenant, new).await?;
        Ok(proto::PutRetentionResponse {
            retention: Some(view.into()),
        })
    }

    async fn tenants(
        &self,
        caller: ClientIdentity,
        request: proto::ListTenantsRequest,
    ) -> ApiResult<proto::ListTenantsResponse> {
        let mut page = self.service.list_tenants(&request.page_token).await?;
        page.tenants.retain(|name| auth::tenant(&caller, name).is_ok());
        Ok(page)
    }

    async fn usage(
        &self,
        caller: ClientIdentity,
        request: proto::ListUsageRequest,
    ) -> ApiResult<proto::ListUsageResponse> {
        let mut page = self.usage.list(&request).await?;
        page.tenants
            .retain(|it| auth::tenant(&caller, &it.tenant).is_ok());
        Ok(page)
    }

    async fn quota(
        &self,
        caller: ClientIdentity,
        request: proto::SetQuotaRequest,
    ) -> ApiResult<proto::SetQuotaResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let usage = Some(self.usage.set_quota(&tenant, request.quota_bytes).await?);
        Ok(proto::SetQuotaResponse { usage })
    }

    async fn list(
        &self,
        caller: ClientIdentity,
        request: proto::ListRetentionsRequest,
    ) -> ApiResult<proto::ListRetentionsResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let rules = self.retention.retentions(&tenant).await?;
        Ok(proto::ListRetentionsResponse {
            retentions: rules.into_iter().map(Into::into).collect(),
        })
    }
}

pub(super) fn new_retention(request: proto::PutRetentionRequest) -> ApiResult<NewRetention> {
    if request.retention_class.is_empty() {
        return Err(ApiError::invalid("retention_class", "must be 1 to 64 bytes"));
    }
    let name = input::retention_class(request.retention_class)?;
    let problem = |min: u32| format!("must be {min} to {}", limits::RETENTION_DAYS_MAX);
    if !(1..=limits::RETENTION_DAYS_MAX).contains(&request.message_days) {
        return Err(ApiError::invalid("message_days", problem(1)));
    }
    if request
        .closed_days
        .is_some_and(|days| days > limits::RETENTION_DAYS_MAX)
    {
        return Err(ApiError::invalid("closed_days", problem(0)));
    }
    if request.keep_closed && request.closed_days.is_some() {
        return Err(ApiError::invalid(
            "closed_days",
            "must be absent with keep_closed",
        ));
    }
    Ok(NewRetention {
        name,
        periods: RetentionPeriods {
            message_days: request.message_days,
            closed_days: request.closed_days,
        },
        after: request.after_version,
    })
}

service! {
    POLICY: policy_service_server for Policies {
        put_processing_policy(PutProcessingPolicyRequest) -> PutProcessingPolicyResponse;
        get_processing_policy(GetProcessingPolicyRequest) -> GetProcessingPolicyResponse in rights;
        put_reference_rule(PutReferenceRuleRequest) -> PutReferenceRuleResponse;
        confirm_restore(ConfirmRestoreRequest) -> ConfirmRestoreResponse in rights;
        leave_out_changes(LeaveOutChangesRequest) -> LeaveOutChangesResponse in rights;
        await_backup(AwaitBackupRequest) -> AwaitBackupResponse in rights;
        put_retention(PutRetentionRequest) -> PutRetentionResponse = put(caller, body);
        list_retentions(ListRetentionsRequest) -> ListRetentionsResponse = list(caller, body);
        list_tenants(ListTenantsRequest) -> ListTenantsResponse = tenants(caller, body);
        list_usage(ListUsageRequest) -> ListUsageResponse = usage(caller, body);
        set_quota(SetQuotaRequest) -> SetQuotaResponse = quota(caller, body);
    }
}
