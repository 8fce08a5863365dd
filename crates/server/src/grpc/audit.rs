//! `eunoe.audit.v1.AuditService`.

use std::future::{Ready, ready};
use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_evidence::{Logged, LoggedStatement};
use eunoe_proto::audit as proto;
use eunoe_types::{ErrorCode, Role};

use super::service::service;
use crate::audit_trail::{Scope, Trail};
use crate::tls::{ClientIdentity, TenantScope};
use crate::transparency::audit::{Audit, AuditError};
use crate::transparency::residency_report::ReportPart;

/// The audit service of one node.
pub struct Audits {
    log: Arc<dyn Audit>,
    trail: Arc<Trail>,
    faults: Faults,
}

impl Audits {
    pub(crate) fn new(log: Arc<dyn Audit>, trail: Arc<Trail>, faults: Faults) -> Self {
        Self { log, trail, faults }
    }

    async fn events(
        &self,
        caller: ClientIdentity,
        request: proto::ListAuditEventsRequest,
    ) -> ApiResult<proto::ListAuditEventsResponse> {
        // The operators' acts belong to no tenant, and a DPO is a tenant's.
        let reads_all = caller.role == Role::Auditor && caller.tenant == TenantScope::Any;
        let tenant = match reads_all && request.tenant.is_empty() {
            true => None,
            false => Some(super::auth::tenant(&caller, &request.tenant)?),
        };
        let scope = Scope {
            tenant: tenant.as_ref(),
            may_read_all: reads_all,
        };
        self.trail.list(scope, &request).await
    }

    /// The call's event is its effect.
    fn announce(
        &self,
        caller: ClientIdentity,
        request: proto::AnnounceExportRequest,
    ) -> Ready<ApiResult<proto::AnnounceExportResponse>> {
        ready(super::auth::tenant(&caller, &request.tenant).map(|_| proto::AnnounceExportResponse {}))
    }

    async fn checkpoint(&self) -> ApiResult<proto::GetCheckpointResponse> {
        let checkpoint = self.log.checkpoint().await.map_err(api_error)?;
        Ok(proto::GetCheckpointResponse { checkpoint })
    }

    async fn tile(&self, request: proto::GetTileRequest) -> ApiResult<proto::GetTileResponse> {
        let content = self.log.tile(&request.path).await.map_err(api_error)?.into();
        Ok(proto::GetTileResponse { content })
    }

    async fn policy(&self) -> ApiResult<proto::GetPolicyResponse> {
        let policy = self.log.policy().await.map_err(api_error)?;
        Ok(proto::GetPolicyResponse { policy })
    }

    async fn residency(
        &self,
        request: proto::GetResidencyReportRequest,
    ) -> ApiResult<proto::GetResidencyReportResponse> {
        let part = match request.page {
            None => residency_report(&*self.log, request.accepts_pages).await?,
            Some(page) => self.log.residency_page(page).await.map_err(api_error)?,
        };
        Ok(proto::GetResidencyReportResponse {
            report: part.text,
            next_page: part.next,
        })
    }

    async fn replace_key(&self) -> ApiResult<proto::ReplaceLogKeyResponse> {
        self.log.replace_key().await.map_err(api_error)?;
        Ok(proto::ReplaceLogKeyResponse {})
    }
}

/// Returns the residency report, or its first page. A client that knows no pages would save that as the whole report.
pub(super) async fn residency_report(log: &dyn Audit, accepts_pages: bool) -> ApiResult<ReportPart> {
    let part = log.residency().await.map_err(api_error)?;
    match part.next.is_none() || accepts_pages {
        true => Ok(part),
        false => Err(ApiError::precondition(
            "TOO_MANY_PLACES",
            "the residency report needs pages; use a client of release 0.4.0 or later, or set `accepts_pages`",
        )),
    }
}

/// Returns each statement with the proof of its entry in the log, in its encoding.
pub(super) async fn prove_all<S: LoggedStatement>(
    log: &dyn Audit,
    statements: Vec<S>,
) -> ApiResult<Vec<String>> {
    if statements.is_empty() {
        return Ok(Vec::new());
    }
    let digests = statements.iter().map(S::digest).collect();
    let proofs = log.prove(digests).await.map_err(api_error)?;
    let proven = statements.into_iter().zip(proofs);
    Ok(proven
        .map(|(statement, proof)| Logged { statement, proof }.to_string())
        .collect())
}

pub(super) fn api_error(error: AuditError) -> ApiError {
    match error {
        AuditError::NotYet => ApiError::unavailable(
            "NO_CHECKPOINT",
            "the node has no checkpoint of the transparency log yet",
        ),
        AuditError::NoSuchTile => ApiError::not_found("path", "the transparency log has no such tile"),
        AuditError::NotDestroyed => {
            ApiError::precondition("NOT_DESTROYED", "the erasure is not DESTROYED yet")
        }
        AuditError::NotCosigned => {
            ApiError::unavailable("NOT_COSIGNED", "too few nodes have cosigned the transparency log")
        }
        AuditError::NoSuchPage => ApiError::invalid("page", "must be from a report of this cluster"),
        AuditError::Incomplete => ApiError::new(
            ErrorCode::Internal,
            "RECEIPT_INCOMPLETE",
            "the transparency log's entries do not form a complete receipt or report",
        ),
        AuditError::NotAccepted(error) => error.into(),
        AuditError::Fault(fault) => fault.into(),
    }
}

service! {
    AUDIT: audit_service_server for Audits {
        get_checkpoint(GetCheckpointRequest) -> GetCheckpointResponse = checkpoint();
        get_tile(GetTileRequest) -> GetTileResponse = tile(body);
        get_policy(GetPolicyRequest) -> GetPolicyResponse = policy();
        get_residency_report(GetResidencyReportRequest) -> GetResidencyReportResponse = residency(body);
        replace_log_key(ReplaceLogKeyRequest) -> ReplaceLogKeyResponse = replace_key();
        list_audit_events(ListAuditEventsRequest) -> ListAuditEventsResponse = events(caller, body);
        announce_export(AnnounceExportRequest) -> AnnounceExportResponse = announce(caller, body);
    }
}

#[cfg(test)]
mod tests {
    use eunoe_cluster::groups::SubmitError;
    use eunoe_types::Outcome;

    use super::*;

    #[test]
    fn uncertain_key_replacement_reports_an_unknown_outcome() {
        let outcome = |error| api_error(AuditError::NotAccepted(error)).outcome;
        assert_eq!(outcome(SubmitError::Unknown), Outcome::Unknown);
        assert_eq!(outcome(SubmitError::NoLeader), Outcome::NoEffect);
    }
}
