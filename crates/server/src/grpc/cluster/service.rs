//! The tonic service implementation, which forwards authenticated calls to [`Cluster`].

use eunoe_core::control::Command;
use eunoe_node::api_error::ApiResult;
use eunoe_proto::cluster as proto;
use eunoe_proto::cluster::cluster_service_server::ClusterService;
use tonic::{Request, Response, Status};

use super::Cluster;
use super::backup::Told;
use crate::grpc::auth;

impl Cluster {
    async fn answer<Q, A>(
        &self,
        request: Request<Q>,
        answer: impl AsyncFnOnce(Q) -> ApiResult<A>,
    ) -> Result<Response<A>, Status> {
        auth::answered(&self.operator.faults, request, answer).await
    }
}

#[tonic::async_trait]
impl ClusterService for Cluster {
    type CreateBackupStream = Told<proto::CreateBackupResponse>;
    type DrillRestoreStream = Told<proto::DrillRestoreResponse>;
    type PruneBackupsStream = Told<proto::PruneBackupsResponse>;

    async fn create_backup(
        &self,
        request: Request<proto::CreateBackupRequest>,
    ) -> Result<Response<Self::CreateBackupStream>, Status> {
        self.answer(request, async |_| self.backup()).await
    }

    async fn list_backups(
        &self,
        request: Request<proto::ListBackupsRequest>,
    ) -> Result<Response<proto::ListBackupsResponse>, Status> {
        self.answer(request, async |_| self.backups().await).await
    }

    async fn drill_restore(
        &self,
        request: Request<proto::DrillRestoreRequest>,
    ) -> Result<Response<Self::DrillRestoreStream>, Status> {
        self.answer(request, async |_| self.drill_restore()).await
    }

    async fn prune_backups(
        &self,
        request: Request<proto::PruneBackupsRequest>,
    ) -> Result<Response<Self::PruneBackupsStream>, Status> {
        self.answer(request, async |request| self.prune_backups(&request))
            .await
    }

    async fn get_status(
        &self,
        request: Request<proto::GetStatusRequest>,
    ) -> Result<Response<proto::GetStatusResponse>, Status> {
        self.answer(request, async |_| self.status().await).await
    }

    async fn list_nodes(
        &self,
        request: Request<proto::ListNodesRequest>,
    ) -> Result<Response<proto::ListNodesResponse>, Status> {
        let nodes = async |_| self.nodes().await.map(|nodes| proto::ListNodesResponse { nodes });
        self.answer(request, nodes).await
    }

    async fn list_shards(
        &self,
        request: Request<proto::ListShardsRequest>,
    ) -> Result<Response<proto::ListShardsResponse>, Status> {
        let ranges = async |_| {
            let ranges = self.shards();
            Ok(proto::ListShardsResponse { ranges })
        };
        self.answer(request, ranges).await
    }

    async fn add_node(
        &self,
        request: Request<proto::AddNodeRequest>,
    ) -> Result<Response<proto::AddNodeResponse>, Status> {
        self.answer(request, async |request| self.add(request).await)
            .await
    }

    async fn promote_node(
        &self,
        request: Request<proto::PromoteNodeRequest>,
    ) -> Result<Response<proto::PromoteNodeResponse>, Status> {
        self.answer(request, async |request| self.promote(request).await)
            .await
    }

    async fn remove_node(
        &self,
        request: Request<proto::RemoveNodeRequest>,
    ) -> Result<Response<proto::RemoveNodeResponse>, Status> {
        self.answer(request, async |request| self.remove(request).await)
            .await
    }

    async fn drain_node(
        &self,
        request: Request<proto::DrainNodeRequest>,
    ) -> Result<Response<proto::DrainNodeResponse>, Status> {
        self.answer(request, async |request| self.drain(request).await)
            .await
    }

    async fn transfer_leader(
        &self,
        request: Request<proto::TransferLeaderRequest>,
    ) -> Result<Response<proto::TransferLeaderResponse>, Status> {
        self.answer(request, async |request| self.transfer(request).await)
            .await
    }

    async fn decommission_node(
        &self,
        request: Request<proto::DecommissionNodeRequest>,
    ) -> Result<Response<proto::DecommissionNodeResponse>, Status> {
        self.answer(request, async |request| self.decommission(request).await)
            .await
    }

    async fn suspend_node(
        &self,
        request: Request<proto::SuspendNodeRequest>,
    ) -> Result<Response<proto::SuspendNodeResponse>, Status> {
        self.answer(request, async |request| self.suspend(request).await)
            .await
    }

    async fn readmit_node(
        &self,
        request: Request<proto::ReadmitNodeRequest>,
    ) -> Result<Response<proto::ReadmitNodeResponse>, Status> {
        self.answer(request, async |request| self.readmit(request).await)
            .await
    }

    async fn declare_node(
        &self,
        request: Request<proto::DeclareNodeRequest>,
    ) -> Result<Response<proto::DeclareNodeResponse>, Status> {
        self.answer(request, async |request| self.declare(request).await)
            .await
    }

    async fn record_document(
        &self,
        request: Request<proto::RecordDocumentRequest>,
    ) -> Result<Response<proto::RecordDocumentResponse>, Status> {
        self.answer(request, async |request| self.vouch(request).await)
            .await
    }

    async fn record_site(
        &self,
        request: Request<proto::RecordSiteRequest>,
    ) -> Result<Response<proto::RecordSiteResponse>, Status> {
        self.answer(request, async |request| self.record_place(request).await)
            .await
    }

    async fn limit_distance(
        &self,
        request: Request<proto::LimitDistanceRequest>,
    ) -> Result<Response<proto::LimitDistanceResponse>, Status> {
        self.answer(request, async |request| self.limit(request).await)
            .await
    }

    async fn record_transfer(
        &self,
        request: Request<proto::RecordTransferRequest>,
    ) -> Result<Response<proto::RecordTransferResponse>, Status> {
        self.answer(request, async |request| self.record_instrument(request).await)
            .await
    }

    async fn seal(
        &self,
        request: Request<proto::SealRequest>,
    ) -> Result<Response<proto::SealResponse>, Status> {
        self.answer(request, async |_| self.seal().await).await
    }

    async fn unseal(
        &self,
        request: Request<proto::UnsealRequest>,
    ) -> Result<Response<proto::UnsealResponse>, Status> {
        let unseal = async |_| {
            self.propose(&Command::Seal(false)).await?;
            Ok(proto::UnsealResponse {})
        };
        self.answer(request, unseal).await
    }

    async fn rotate_root(
        &self,
        request: Request<proto::RotateRootRequest>,
    ) -> Result<Response<proto::RotateRootResponse>, Status> {
        self.answer(request, async |request| self.rotate(request).await)
            .await
    }
}
