//! A `PolicyService` with a default class that keeps everything, and a class `short` that keeps a day.

use eunoe_proto::policy::policy_service_server::PolicyService;
use eunoe_proto::policy::*;
use tonic::{Request, Response};

use super::service::{RpcResult, unused};

pub(crate) struct Policy;

#[tonic::async_trait]
impl PolicyService for Policy {
    async fn list_retentions(&self, _: Request<ListRetentionsRequest>) -> RpcResult<ListRetentionsResponse> {
        let retentions = [("default", 36_525), ("short", 1)].map(|(class, message_days)| Retention {
            retention_class: class.to_owned(),
            version: 1,
            message_days,
            ..Default::default()
        });
        Ok(Response::new(ListRetentionsResponse {
            retentions: retentions.into(),
        }))
    }

    async fn list_tenants(&self, _: Request<ListTenantsRequest>) -> RpcResult<ListTenantsResponse> {
        unused()
    }

    async fn list_usage(&self, _: Request<ListUsageRequest>) -> RpcResult<ListUsageResponse> {
        unused()
    }

    async fn set_quota(&self, _: Request<SetQuotaRequest>) -> RpcResult<SetQuotaResponse> {
        unused()
    }

    async fn put_retention(&self, _: Request<PutRetentionRequest>) -> RpcResult<PutRetentionResponse> {
        unused()
    }

    async fn put_processing_policy(
        &self,
        _: Request<PutProcessingPolicyRequest>,
    ) -> RpcResult<PutProcessingPolicyResponse> {
        unused()
    }

    async fn get_processing_policy(
        &self,
        _: Request<GetProcessingPolicyRequest>,
    ) -> RpcResult<GetProcessingPolicyResponse> {
        unused()
    }

    async fn put_reference_rule(
        &self,
        _: Request<PutReferenceRuleRequest>,
    ) -> RpcResult<PutReferenceRuleResponse> {
        unused()
    }

    async fn confirm_restore(&self, _: Request<ConfirmRestoreRequest>) -> RpcResult<ConfirmRestoreResponse> {
        unused()
    }

    async fn leave_out_changes(
        &self,
        _: Request<LeaveOutChangesRequest>,
    ) -> RpcResult<LeaveOutChangesResponse> {
        unused()
    }

    async fn await_backup(&self, _: Request<AwaitBackupRequest>) -> RpcResult<AwaitBackupResponse> {
        unused()
    }
}
