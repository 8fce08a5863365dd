//! `eunoe.audit.v1.AuditService`.

use std::sync::Arc;

use eunoe_evidence::{Logged, LoggedStatement};
use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_node::health::Faults;
use eunoe_proto::audit as proto;
use eunoe_proto::audit::audit_service_server::AuditService;
use eunoe_types::ErrorCode;
use tonic::{Request, Response, Status};

use super::auth;
use crate::transparency::audit::{Audit, AuditError};

/// The audit service of one node.
pub struct Audits {
    log: Arc<dyn Audit>,
    faults: Faults,
}

impl Audits {
    /// Creates a service for `log`.
    pub fn new(log: Arc<dyn Audit>, faults: Faults) -> Self {
        Self { log, faults }
    }

    /// Runs `handler` for an authenticated caller.
    async fn respond<Q, A>(
        &self,
        request: Request<Q>,
        handler: impl AsyncFnOnce(Q) -> Result<A, AuditError>,
    ) -> Result<Response<A>, Status> {
        let handler = async |request| handler(request).await.map_err(api_error);
        auth::authenticated(&self.faults, request, handler).await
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
        AuditError::TooManyResidencyEntries => ApiError::precondition(
            "TOO_MANY_PLACES",
            "the transparency log has more residency entries than fit in a report, and they cannot be \
             removed; a later release may raise the limit",
        ),
        AuditError::Incomplete => ApiError::new(
            ErrorCode::Internal,
            "RECEIPT_INCOMPLETE",
            "the transparency log's entries do not form a complete receipt or report",
        ),
        AuditError::NotAccepted(error) => error.into(),
        AuditError::Fault(fault) => fault.into(),
    }
}

#[tonic::async_trait]
impl AuditService for Audits {
    async fn get_checkpoint(
        &self,
        request: Request<proto::GetCheckpointRequest>,
    ) -> Result<Response<proto::GetCheckpointResponse>, Status> {
        let checkpoint = async |_| {
            let checkpoint = self.log.checkpoint().await?;
            Ok(proto::GetCheckpointResponse { checkpoint })
        };
        self.respond(request, checkpoint).await
    }

    async fn get_tile(
        &self,
        request: Request<proto::GetTileRequest>,
    ) -> Result<Response<proto::GetTileResponse>, Status> {
        let tile = async |request: proto::GetTileRequest| {
            let content = self.log.tile(&request.path).await?.into();
            Ok(proto::GetTileResponse { content })
        };
        self.respond(request, tile).await
    }

    async fn get_policy(
        &self,
        request: Request<proto::GetPolicyRequest>,
    ) -> Result<Response<proto::GetPolicyResponse>, Status> {
        let policy = async |_| {
            let policy = self.log.policy().await?;
            Ok(proto::GetPolicyResponse { policy })
        };
        self.respond(request, policy).await
    }

    async fn get_residency_report(
        &self,
        request: Request<proto::GetResidencyReportRequest>,
    ) -> Result<Response<proto::GetResidencyReportResponse>, Status> {
        let residency = async |_| {
            let report = self.log.residency().await?;
            Ok(proto::GetResidencyReportResponse { report })
        };
        self.respond(request, residency).await
    }

    async fn replace_log_key(
        &self,
        request: Request<proto::ReplaceLogKeyRequest>,
    ) -> Result<Response<proto::ReplaceLogKeyResponse>, Status> {
        let replace = async |_| {
            self.log.replace_key().await?;
            Ok(proto::ReplaceLogKeyResponse {})
        };
        self.respond(request, replace).await
    }
}

#[cfg(test)]
mod tests {
    use eunoe_node::groups::SubmitError;
    use eunoe_types::Outcome;

    use super::*;

    #[test]
    fn uncertain_key_replacement_reports_an_unknown_outcome() {
        let outcome = |error| api_error(AuditError::NotAccepted(error)).outcome;
        assert_eq!(outcome(SubmitError::Unknown), Outcome::Unknown);
        assert_eq!(outcome(SubmitError::NoLeader), Outcome::NoEffect);
    }
}
