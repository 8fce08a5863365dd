//! `eunoe.cluster.v1.ClusterService`, which forwards authenticated calls to [`Cluster`].

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::Command;
use eunoe_proto::cluster as proto;

use super::Cluster;
use crate::grpc::service::service;
use crate::tls::ClientIdentity;

impl Cluster {
    async fn node_list(&self) -> ApiResult<proto::ListNodesResponse> {
        let nodes = self.nodes().await?;
        Ok(proto::ListNodesResponse { nodes })
    }

    async fn shard_list(&self) -> ApiResult<proto::ListShardsResponse> {
        let ranges = self.shards();
        Ok(proto::ListShardsResponse { ranges })
    }

    async fn identify(&self, caller: ClientIdentity) -> ApiResult<proto::DescribeCallerResponse> {
        let version = self.control().with_view(eunoe_core::control::cluster_version)??;
        Ok(proto::DescribeCallerResponse {
            cluster_version: version.unwrap_or_default(),
            role: caller.role.name().to_owned(),
            tenant: caller.tenant.name().map(ToString::to_string).unwrap_or_default(),
            has_subject: caller.subject.is_some(),
        })
    }

    async fn lift_seal(&self) -> ApiResult<proto::UnsealResponse> {
        self.propose(&Command::Seal(false)).await?;
        Ok(proto::UnsealResponse {})
    }
}

service! {
    CLUSTER: cluster_service_server for Cluster {
        create_backup(CreateBackupRequest) -> [CreateBackupResponse] = backup();
        check_cluster(CheckClusterRequest) -> CheckClusterResponse = check();
        check_stop(CheckStopRequest) -> CheckStopResponse = may_stop(body);
        get_load_history(GetLoadHistoryRequest) -> GetLoadHistoryResponse = load_history();
        list_backups(ListBackupsRequest) -> ListBackupsResponse = backups();
        drill_restore(DrillRestoreRequest) -> [DrillRestoreResponse] = drill_restore();
        prune_backups(PruneBackupsRequest) -> [PruneBackupsResponse] = prune_backups(body);
        disable_backups(DisableBackupsRequest) -> DisableBackupsResponse = turn_backups_off();
        get_status(GetStatusRequest) -> GetStatusResponse = status();
        list_nodes(ListNodesRequest) -> ListNodesResponse = node_list();
        list_shards(ListShardsRequest) -> ListShardsResponse = shard_list();
        add_node(AddNodeRequest) -> AddNodeResponse = add(body);
        promote_node(PromoteNodeRequest) -> PromoteNodeResponse = promote(body);
        remove_node(RemoveNodeRequest) -> RemoveNodeResponse = remove(body);
        set_node_address(SetNodeAddressRequest) -> SetNodeAddressResponse = set_addresses(body);
        change_node_key(ChangeNodeKeyRequest) -> ChangeNodeKeyResponse = change_key(body);
        revoke_key(RevokeKeyRequest) -> RevokeKeyResponse = handle_revoke_key(caller, body);
        revoke_tokens(RevokeTokensRequest) -> RevokeTokensResponse = handle_revoke_tokens(caller, body);
        list_revocations(ListRevocationsRequest) -> ListRevocationsResponse = revocations();
        drain_node(DrainNodeRequest) -> DrainNodeResponse = drain(body);
        transfer_leader(TransferLeaderRequest) -> TransferLeaderResponse = transfer(body);
        set_leader_site(SetLeaderSiteRequest) -> SetLeaderSiteResponse = name_leader_site(body);
        set_replicas(SetReplicasRequest) -> SetReplicasResponse = configure_replicas(body);
        move_replica(MoveReplicaRequest) -> MoveReplicaResponse = start_move(body);
        split_groups(SplitGroupsRequest) -> SplitGroupsResponse = start_split(body);
        describe_node(DescribeNodeRequest) -> DescribeNodeResponse = description();
        describe_caller(DescribeCallerRequest) -> DescribeCallerResponse = identify(caller);
        recover_group(RecoverGroupRequest) -> RecoverGroupResponse = recover(body);
        drain_replicas(DrainReplicasRequest) -> DrainReplicasResponse = empty_node(body);
        decommission_node(DecommissionNodeRequest) -> DecommissionNodeResponse = decommission(body);
        suspend_node(SuspendNodeRequest) -> SuspendNodeResponse = suspend(body);
        readmit_node(ReadmitNodeRequest) -> ReadmitNodeResponse = readmit(body);
        declare_node(DeclareNodeRequest) -> DeclareNodeResponse = declare(body);
        record_document(RecordDocumentRequest) -> RecordDocumentResponse = handle_record_document(body);
        record_site(RecordSiteRequest) -> RecordSiteResponse = handle_record_site(body);
        confirm_time(ConfirmTimeRequest) -> ConfirmTimeResponse = confirm(body);
        limit_distance(LimitDistanceRequest) -> LimitDistanceResponse = limit(body);
        record_transfer(RecordTransferRequest) -> RecordTransferResponse = record_instrument(body);
        seal(SealRequest) -> SealResponse = seal();
        unseal(UnsealRequest) -> UnsealResponse = lift_seal();
        rotate_root(RotateRootRequest) -> RotateRootResponse = rotate(body);
    }
}
