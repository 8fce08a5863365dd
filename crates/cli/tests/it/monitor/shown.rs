//! A fake node that serves the transparency log in a directory to auditors.

use std::fs;
use std::path::{Path, PathBuf};

use eunoe_proto::audit::audit_service_server::{AuditService, AuditServiceServer};
use eunoe_proto::audit::*;
use tokio::runtime::Runtime;
use tonic::{Request, Response, Status};

use crate::support::authority::Authority;
use crate::support::context;

struct LogServer(PathBuf);

type RpcResult<T> = Result<Response<T>, Status>;

fn unused<T>() -> RpcResult<T> {
    Err(Status::unimplemented("not used by `audit fetch`"))
}

#[tonic::async_trait]
impl AuditService for LogServer {
    async fn get_checkpoint(&self, _: Request<GetCheckpointRequest>) -> RpcResult<GetCheckpointResponse> {
        let checkpoint = fs::read_to_string(self.0.join("checkpoint")).unwrap();
        Ok(Response::new(GetCheckpointResponse { checkpoint }))
    }

    async fn get_tile(&self, request: Request<GetTileRequest>) -> RpcResult<GetTileResponse> {
        let content = fs::read(self.0.join(request.into_inner().path)).unwrap().into();
        Ok(Response::new(GetTileResponse { content }))
    }

    async fn get_policy(&self, _: Request<GetPolicyRequest>) -> RpcResult<GetPolicyResponse> {
        unused()
    }

    async fn get_residency_report(
        &self,
        _: Request<GetResidencyReportRequest>,
    ) -> RpcResult<GetResidencyReportResponse> {
        unused()
    }

    async fn list_audit_events(
        &self,
        _: Request<ListAuditEventsRequest>,
    ) -> RpcResult<ListAuditEventsResponse> {
        unused()
    }

    async fn announce_export(&self, _: Request<AnnounceExportRequest>) -> RpcResult<AnnounceExportResponse> {
        unused()
    }

    async fn replace_log_key(&self, _: Request<ReplaceLogKeyRequest>) -> RpcResult<ReplaceLogKeyResponse> {
        unused()
    }
}

/// Serves the log until the runtime is dropped, and writes an auditor's context to `context_dir`.
pub(crate) fn serve_log(log: &Path, context_dir: &Path) -> Runtime {
    let runtime = Runtime::new().unwrap();
    let authority = Authority::new();
    let (address, incoming) = runtime.block_on(authority.listen());
    runtime.spawn(
        tonic::transport::Server::builder()
            .add_service(AuditServiceServer::new(LogServer(log.to_owned())))
            .serve_with_incoming(incoming),
    );
    let contexts: [(&str, &[&str]); 1] = [("context.toml", &["auditor"])];
    context::write(context_dir, &authority, &address, &contexts);
    runtime
}
