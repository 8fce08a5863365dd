//! The tonic service implementation, which forwards authenticated calls to [`Cluster`].

use eunoe_core::control::Command;
use eunoe_node::api_error::ApiResult;
use eunoe_proto::cluster as proto;
use eunoe_proto::cluster::cluster_service_server::ClusterService;
use tonic::{Request, Response, Status};

use super::Cluster;
use super::backup::ProgressStream;
use crate::grpc::auth;

impl Cluster {
    async fn respond<Q, A>(
        &self,
        request: Request<Q>,
        handler: impl AsyncFnOnce(Q) -> ApiResult<A>,
    ) -> Result<Response<A>, Status> {
        auth::authenticated(&self.context.faults, request, handler).await
    }
}

#[tonic::async_trait]
impl ClusterService for Cluster {
    type CreateBackupStream = ProgressStream<proto::CreateBackupResponse>;
    type DrillRestoreStream = ProgressStream<proto::DrillRestoreResponse>;
    type PruneBackupsStream = ProgressStream<proto::PruneBackupsResponse>;

    async fn create_backup(
        &self,
        request: Request<proto::CreateBackupRequest>,
    ) -> Result<Response<Self::CreateBackupStream>, Status> {
        self.respond(request, async |_| self.backup()).await
    }

    async fn check_cluster(
        &self,
        request: Request<proto::CheckClusterRequest>,
    ) -> Result<Response<proto::CheckClusterResponse>, Status> {
        self.respond(request, async |_| self.check().await).await
    }

    async fn list_backups(
        &self,
        request: Request<proto::ListBackupsRequest>,
    ) -> Result<Response<proto::ListBackupsResponse>, Status> {
        self.respond(request, async |_| self.backups().await).await
    }

    async fn drill_restore(
        &self,
        request: Request<proto::DrillRestoreRequest>,
    ) -> Result<Response<Self::DrillRestoreStream>, Status> {
        self.respond(request, async |_| self.drill_restore()).await
    }

    async fn prune_backups(
        &self,
        request: Request<proto::PruneBackupsRequest>,
    ) -> Result<Response<Self::PruneBackupsStream>, Status> {
        self.respond(request, async |request| self.prune_backups(&request))
            .await
    }

    async fn disable_backups(
        &self,
        request: Request<proto::DisableBackupsRequest>,
    ) -> Result<Response<proto::DisableBackupsResponse>, Status> {
        self.respond(request, async |_| self.turn_backups_off().await)
            .await
    }

    async fn get_status(
        &self,
        request: Request<proto::GetStatusRequest>,
    ) -> Result<Response<proto::GetStatusResponse>, Status> {
        self.respond(request, async |_| self.status().await).await
    }

    async fn list_nodes(
        &self,
        request: Request<proto::ListNodesRequest>,
    ) -> Result<Response<proto::ListNodesResponse>, Status> {
        let nodes = async |_| self.nodes().await.map(|nodes| proto::ListNodesResponse { nodes });
        self.respond(request, nodes).await
    }

    async fn list_shards(
        &self,
        request: Request<proto::ListShardsRequest>,
    ) -> Result<Response<proto::ListShardsResponse>, Status> {
        let ranges = async |_| {
            let ranges = self.shards();
            Ok(proto::ListShardsResponse { ranges })
        };
        self.respond(request, ranges).await
    }

    async fn add_node(
        &self,
        request: Request<proto::AddNodeRequest>,
    ) -> Result<Response<proto::AddNodeResponse>, Status> {
        self.respond(request, async |request| self.add(request).await)
            .await
    }

    async fn promote_node(
        &self,
        request: Request<proto::PromoteNodeRequest>,
    ) -> Result<Response<proto::PromoteNodeResponse>, Status> {
        self.respond(request, async |request| self.promote(request).await)
            .await
    }

    async fn remove_node(
        &self,
        request: Request<proto::RemoveNodeRequest>,
    ) -> Result<Response<proto::RemoveNodeResponse>, Status> {
        self.respond(request, async |request| self.remove(request).await)
            .await
    }

    async fn set_node_address(
        &self,
        request: Request<proto::SetNodeAddressRequest>,
    ) -> Result<Response<proto::SetNodeAddressResponse>, Status> {
        self.respond(request, async |request| self.set_addresses(request).await)
            .await
    }

    async fn change_node_key(
        &self,
        request: Request<proto::ChangeNodeKeyRequest>,
    ) -> Result<Response<proto::ChangeNodeKeyResponse>, Status> {
        self.respond(request, async |request| self.change_key(request).await)
            .await
    }

    async fn drain_node(
        &self,
        request: Request<proto::DrainNodeRequest>,
    ) -> Result<Response<proto::DrainNodeResponse>, Status> {
        self.respond(request, async |request| self.drain(request).await)
            .await
    }

    async fn transfer_leader(
        &self,
        request: Request<proto::TransferLeaderRequest>,
    ) -> Result<Response<proto::TransferLeaderResponse>, Status> {
        self.respond(request, async |request| self.transfer(request).await)
            .await
    }

    async fn decommission_node(
        &self,
        request: Request<proto::DecommissionNodeRequest>,
    ) -> Result<Response<proto::DecommissionNodeResponse>, Status> {
        self.respond(request, async |request| self.decommission(request).await)
            .await
    }

    async fn suspend_node(
        &self,
        request: Request<proto::SuspendNodeRequest>,
    ) -> Result<Response<proto::SuspendNodeResponse>, Status> {
        self.respond(request, async |request| self.suspend(request).await)
            .await
    }

    async fn readmit_node(
        &self,
        request: Request<proto::ReadmitNodeRequest>,
    ) -> Result<Response<proto::ReadmitNodeResponse>, Status> {
        self.respond(request, async |request| self.readmit(request).await)
            .await
    }

    async fn declare_node(
        &self,
        request: Request<proto::DeclareNodeRequest>,
    ) -> Result<Response<proto::DeclareNodeResponse>, Status> {
        self.respond(request, async |request| self.declare(request).await)
            .await
    }

    async fn record_document(
        &self,
        request: Request<proto::RecordDocumentRequest>,
    ) -> Result<Response<proto::RecordDocumentResponse>, Status> {
        self.respond(request, async |request| {
            self.handle_record_document(request).await
        })
        .await
    }

    async fn record_site(
        &self,
        request: Request<proto::RecordSiteRequest>,
    ) -> Result<Response<proto::RecordSiteResponse>, Status> {
        self.respond(request, async |request| self.handle_record_site(request).await)
            .await
    }

    async fn confirm_time(
        &self,
        request: Request<proto::ConfirmTimeRequest>,
    ) -> Result<Response<proto::ConfirmTimeResponse>, Status> {
        self.respond(request, async |request| self.confirm(request).await)
            .await
    }

    async fn limit_distance(
        &self,
        request: Request<proto::LimitDistanceRequest>,
    ) -> Result<Response<proto::LimitDistanceResponse>, Status> {
        self.respond(request, async |request| self.limit(request).await)
            .await
    }

    async fn record_transfer(
        &self,
        request: Request<proto::RecordTransferRequest>,
    ) -> Result<Response<proto::RecordTransferResponse>, Status> {
        self.respond(request, async |request| self.record_instrument(request).await)
            .await
    }

    async fn seal(
        &self,
        request: Request<proto::SealRequest>,
    ) -> Result<Response<proto::SealResponse>, Status> {
        self.respond(request, async |_| self.seal().await).await
    }

    async fn unseal(
        &self,
        request: Request<proto::UnsealRequest>,
    ) -> Result<Response<proto::UnsealResponse>, Status> {
        let unseal = async |_| {
            self.propose(&Command::Seal(false)).await?;
            Ok(proto::UnsealResponse {})
        };
        self.respond(request, unseal).await
    }

    async fn rotate_root(
        &self,
        request: Request<proto::RotateRootRequest>,
    ) -> Result<Response<proto::RotateRootResponse>, Status> {
        self.respond(request, async |request| self.rotate(request).await)
            .await
    }
}
