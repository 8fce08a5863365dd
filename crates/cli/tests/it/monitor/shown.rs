//! A fake node that serves the transparency log in a directory to auditors.

use std::fs;
use std::path::{Path, PathBuf};

use eunoe_proto::audit::audit_service_server::{AuditService, AuditServiceServer};
use eunoe_proto::audit::*;
use tokio::runtime::Runtime;
use tonic::{Request, Response, Status};

use crate::support::authority::Authority;
use crate::support::context;

struct Shown(PathBuf);

type Answer<T> = Result<Response<T>, Status>;

fn unused<T>() -> Answer<T> {
    Err(Status::unimplemented("not used by `audit fetch`"))
}

#[tonic::async_trait]
impl AuditService for Shown {
    async fn get_checkpoint(&self, _: Request<GetCheckpointRequest>) -> Answer<GetCheckpointResponse> {
        let checkpoint = fs::read_to_string(self.0.join("checkpoint")).unwrap();
        Ok(Response::new(GetCheckpointResponse { checkpoint }))
    }

    async fn get_tile(&self, request: Request<GetTileRequest>) -> Answer<GetTileResponse> {
        let content = fs::read(self.0.join(request.into_inner().path)).unwrap().into();
        Ok(Response::new(GetTileResponse { content }))
    }

    async fn get_policy(&self, _: Request<GetPolicyRequest>) -> Answer<GetPolicyResponse> {
        unused()
    }

    async fn get_residency_report(
        &self,
        _: Request<GetResidencyReportRequest>,
    ) -> Answer<GetResidencyReportResponse> {
        unused()
    }

    async fn replace_log_key(&self, _: Request<ReplaceLogKeyRequest>) -> Answer<ReplaceLogKeyResponse> {
        unused()
    }
}

/// Serves the log until the runtime is dropped, and writes an auditor's context to `context_dir`.
pub(crate) fn show(log: &Path, desk: &Path) -> Runtime {
    let (runtime, authority) = (Runtime::new().unwrap(), Authority::new());
    let (address, incoming) = runtime.block_on(authority.listen());
    runtime.spawn(
        tonic::transport::Server::builder()
            .add_service(AuditServiceServer::new(Shown(log.to_owned())))
            .serve_with_incoming(incoming),
    );
    let contexts: [(&str, &[&str]); 1] = [("context.toml", &["auditor"])];
    context::write(desk, &authority, &address, &contexts);
    runtime
}
