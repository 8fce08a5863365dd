//! Client for `ClusterService`. Its calls have no request id, because a retry does not repeat completed work.

use eunoe_proto::accountability::Finding;
use eunoe_proto::cluster::cluster_service_client::ClusterServiceClient;
use eunoe_proto::cluster::{
    AddNodeRequest, ChangeNodeKeyRequest, CheckClusterRequest, CheckClusterResponse, CheckStopRequest,
    CheckStopResponse, Clock, ConfirmTimeRequest, DeclareNodeRequest, DecommissionNodeRequest,
    DescribeCallerRequest, DescribeCallerResponse, DescribeNodeRequest, DescribeNodeResponse, DocumentKind,
    DrainNodeRequest, DrainReplicasRequest, GetLoadHistoryRequest, GetLoadHistoryResponse, GetStatusRequest,
    GetStatusResponse, LimitDistanceRequest, ListNodesRequest, ListRevocationsRequest,
    ListRevocationsResponse, ListShardsRequest, MoveReplicaRequest, Node, PromoteNodeRequest,
    ReadmitNodeRequest, RecordDocumentRequest, RecordSiteRequest, RecordTransferRequest, RecoverGroupRequest,
    RecoverGroupResponse, RemoveNodeRequest, Replication, RevokeKeyRequest, RevokeKeyResponse,
    RevokeTokensRequest, RevokeTokensResponse, RotateRootRequest, RotateRootResponse, SealRequest,
    SetLeaderSiteRequest, SetNodeAddressRequest, SetReplicasRequest, ShardRange, SplitGroupsRequest,
    SuspendNodeRequest, SuspensionReason, TransferLeaderRequest, TransferLeaderResponse, UnsealRequest,
};

use crate::channels::Connection;
use crate::chat::present;
use crate::retry::{Attempts, Repeat};
use crate::{Client, ClientError};

/// The cluster administration API. See [`Client::cluster`].
pub struct Cluster<'a> {
    pub(crate) client: &'a Client,
}

pub(crate) fn stub(channel: Connection) -> ClusterServiceClient<Connection> {
    ClusterServiceClient::new(channel)
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self { client }
    }

    /// Makes a call that every node answers from its own state. If that node has no quorum, the others are
    /// asked once each.
    pub(crate) async fn call_current<Request, Reply, Rpc, Answer>(
        &self,
        request: Request,
        rpc: Rpc,
        is_outdated: fn(&Reply) -> bool,
    ) -> Result<Reply, ClientError>
    where
        Request: Clone,
        Rpc: Fn(Connection, tonic::Request<Request>) -> Answer,
        Answer: Future<Output = Result<tonic::Response<Reply>, tonic::Status>>,
    {
        let mut reply = self.client.call(Repeat::Safe, request.clone(), &rpc).await?;
        let attempts = Attempts::within(self.client.timeouts().call);
        for _ in 1..self.client.channels().node_count() {
            if !is_outdated(&reply) {
                break;
            }
            if let Ok((other, _)) = self.client.attempt(&attempts, None, None, &request, &rpc).await {
                reply = other;
            }
        }
        Ok(reply)
    }

    /// Returns the cluster's status as the responding node sees it. A node with a quorum is preferred.
    pub async fn status(&self) -> Result<GetStatusResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).get_status(request).await };
        self.call_current(GetStatusRequest {}, rpc, |status: &GetStatusResponse| {
            status.outdated
        })
        .await
    }

    /// Checks the cluster's health. Each finding states how to fix it.
    pub async fn check(&self) -> Result<Vec<Finding>, ClientError> {
        let rpc = |channel, request| async move { stub(channel).check_cluster(request).await };
        let checked = self.call_current(CheckClusterRequest {}, rpc, |checked: &CheckClusterResponse| {
            checked.outdated
        });
        Ok(checked.await?.findings)
    }

    /// Returns whether every group would keep its quorum, and the root key enough shares, if these nodes stopped now.
    pub async fn check_stop(&self, node_ids: Vec<u64>) -> Result<CheckStopResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).check_stop(request).await };
        self.call_current(
            CheckStopRequest { node_ids },
            rpc,
            |checked: &CheckStopResponse| checked.outdated,
        )
        .await
    }

    /// Returns the load of the whole cluster in the last hour, as one node saw it.
    pub async fn load_history(&self) -> Result<GetLoadHistoryResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).get_load_history(request).await };
        self.client
            .call(Repeat::Safe, GetLoadHistoryRequest {}, rpc)
            .await
    }

    /// Returns all nodes, including removed ones.
    pub async fn nodes(&self) -> Result<Vec<Node>, ClientError> {
        let rpc = |channel, request| async move { stub(channel).list_nodes(request).await };
        Ok(self
            .client
            .call(Repeat::Safe, ListNodesRequest {}, rpc)
            .await?
            .nodes)
    }

    /// Returns the mapping of virtual shards to data groups.
    pub async fn shards(&self) -> Result<Vec<ShardRange>, ClientError> {
        let rpc = |channel, request| async move { stub(channel).list_shards(request).await };
        Ok(self
            .client
            .call(Repeat::Safe, ListShardsRequest {}, rpc)
            .await?
            .ranges)
    }

    /// Admits a new node as a learner of every group. Idempotent.
    pub async fn add_node(&self, node: AddNodeRequest) -> Result<Node, ClientError> {
        let rpc = |channel, request| async move { stub(channel).add_node(request).await };
        present(self.client.call(Repeat::Safe, node, rpc).await?.node)
    }

    /// Makes a caught-up learner a voter, and waits for its share of the root key if one can be dealt.
    /// Idempotent.
    pub async fn promote_node(&self, node_id: u64) -> Result<Node, ClientError> {
        let rpc = |channel, request| async move { stub(channel).promote_node(request).await };
        present(
            self.client
                .call(Repeat::Safe, PromoteNodeRequest { node_id }, rpc)
                .await?
                .node,
        )
    }

    /// Permanently removes a node from every group, after it has destroyed its keys and attested to that. A
    /// lost node is removed without its attestation. Repeating the call resumes an interrupted removal, and
    /// has no effect on a removed node.
    ///
    /// # Errors
    ///
    /// `FAILED_PRECONDITION` if the node cannot be removed safely. The protocol's `RemoveNode` lists the
    /// reasons.
    pub async fn remove_node(&self, request: RemoveNodeRequest) -> Result<Node, ClientError> {
        let rpc = |channel, request| async move { stub(channel).remove_node(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.node)
    }

    /// Changes the addresses at which a member is reached. Idempotent.
    pub async fn set_node_address(&self, request: SetNodeAddressRequest) -> Result<Node, ClientError> {
        let rpc = |channel, request| async move { stub(channel).set_node_address(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.node)
    }

    /// Announces a new TLS key for the member that a PEM certificate names, and returns once all other
    /// members accept it. The old key is retired when the node uses the new one. Idempotent.
    ///
    /// # Errors
    ///
    /// `FAILED_PRECONDITION` with one of the reasons that the protocol's `ChangeNodeKey` lists.
    pub async fn change_node_key(&self, certificate: String) -> Result<Node, ClientError> {
        let request = ChangeNodeKeyRequest { certificate };
        let rpc = |channel, request| async move { stub(channel).change_node_key(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.node)
    }

    /// Permanently revokes the client's or node's public key with this SHA-256, and returns once the responding
    /// nodes refuse it. Idempotent.
    ///
    /// # Errors
    ///
    /// `FAILED_PRECONDITION` with one of the reasons that the protocol's `RevokeKey` lists.
    pub async fn revoke_key(&self, key_sha256: [u8; 32]) -> Result<RevokeKeyResponse, ClientError> {
        let request = RevokeKeyRequest {
            key_sha256: key_sha256.to_vec().into(),
        };
        let rpc = |channel, request| async move { stub(channel).revoke_key(request).await };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Revokes a subject's tokens, and returns once the responding nodes refuse them. Repeating the call can
    /// only extend the revocation.
    ///
    /// # Errors
    ///
    /// `FAILED_PRECONDITION` with one of the reasons that the protocol's `RevokeTokens` lists.
    pub async fn revoke_tokens(
        &self,
        request: RevokeTokensRequest,
    ) -> Result<RevokeTokensResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).revoke_tokens(request).await };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Returns the revocations that the responding node enforces.
    pub async fn revocations(&self) -> Result<ListRevocationsResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).list_revocations(request).await };
        self.call_current(ListRevocationsRequest {}, rpc, |all: &ListRevocationsResponse| {
            all.outdated
        })
        .await
    }

    /// Moves all leaderships off a node, and returns the groups that it still leads.
    pub async fn drain_node(&self, node_id: u64) -> Result<Vec<u32>, ClientError> {
        let rpc = |channel, request| async move { stub(channel).drain_node(request).await };
        Ok(self
            .client
            .call(Repeat::Safe, DrainNodeRequest { node_id }, rpc)
            .await?
            .leader_of)
    }

    /// Keeps each data group on three or five nodes, and returns the choices now in effect.
    pub async fn set_replicas(&self, request: SetReplicasRequest) -> Result<Replication, ClientError> {
        let rpc = |channel, request| async move { stub(channel).set_replicas(request).await };
        Ok(self
            .client
            .call(Repeat::Safe, request, rpc)
            .await?
            .replication
            .unwrap_or_default())
    }

    /// Starts to move a group's replica from one node to another.
    pub async fn move_replica(
        &self,
        group: u32,
        from_node_id: u64,
        to_node_id: u64,
    ) -> Result<(), ClientError> {
        let rpc = |channel, request| async move { stub(channel).move_replica(request).await };
        let request = MoveReplicaRequest {
            group,
            from_node_id,
            to_node_id,
        };
        self.client.call(Repeat::Safe, request, rpc).await.map(drop)
    }

    /// Starts the next split unless the cluster has this many data groups, and returns their number. Repeat the call
    /// until that is enough.
    pub async fn split_groups(&self, groups: u32) -> Result<u32, ClientError> {
        let rpc = |channel, request| async move { stub(channel).split_groups(request).await };
        let request = SplitGroupsRequest { groups };
        Ok(self.client.call(Repeat::Safe, request, rpc).await?.groups)
    }

    /// Returns the version, the metrics and the settings of the node that responds.
    pub async fn describe_node(&self) -> Result<DescribeNodeResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).describe_node(request).await };
        self.client.call(Repeat::Safe, DescribeNodeRequest {}, rpc).await
    }

    /// Returns how a node reads this client's credential. Every role may call it.
    pub async fn describe_caller(&self) -> Result<DescribeCallerResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).describe_caller(request).await };
        self.client
            .call(Repeat::Safe, DescribeCallerRequest {}, rpc)
            .await
    }

    /// Plans the recovery of a data group that has lost its quorum, and starts it if the request accepts the loss.
    /// Repeat the call until the group has a quorum.
    pub async fn recover_group(
        &self,
        request: RecoverGroupRequest,
    ) -> Result<RecoverGroupResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).recover_group(request).await };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Starts to move all replicas off a node, or cancels that. Returns the groups of which it still has files.
    pub async fn drain_replicas(&self, node_id: u64, cancel: bool) -> Result<Vec<u32>, ClientError> {
        let rpc = |channel, request| async move { stub(channel).drain_replicas(request).await };
        Ok(self
            .client
            .call(Repeat::Safe, DrainReplicasRequest { node_id, cancel }, rpc)
            .await?
            .replica_of)
    }

    /// Transfers the leadership of one group, and returns the current leader.
    pub async fn transfer_leader(&self, group: u32, to_node_id: u64) -> Result<Option<u64>, ClientError> {
        Ok(self.pin_leader(group, to_node_id).await?.leader)
    }

    /// Like [`Self::transfer_leader`], but also returns whether the transfer holds.
    pub async fn pin_leader(
        &self,
        group: u32,
        to_node_id: u64,
    ) -> Result<TransferLeaderResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).transfer_leader(request).await };
        let request = TransferLeaderRequest { group, to_node_id };
        self.client.call(Repeat::OnlyWithoutEffect, request, rpc).await
    }

    /// Names the country, place or facility whose voters should lead, such as `de/fra`, or none if `site` is empty. It
    /// ends the effect of all transfers.
    pub async fn set_leader_site(&self, site: &str) -> Result<(), ClientError> {
        let rpc = |channel, request| async move { stub(channel).set_leader_site(request).await };
        let request = SetLeaderSiteRequest {
            site: site.to_owned(),
        };
        self.client.call(Repeat::Safe, request, rpc).await.map(drop)
    }

    /// Records the SHA-256 of evidence that a removed node's vault and memory are permanently gone.
    /// Idempotent.
    pub async fn decommission_node(&self, request: DecommissionNodeRequest) -> Result<Node, ClientError> {
        let rpc = |channel, request| async move { stub(channel).decommission_node(request).await };
        present(self.client.call(Repeat::Safe, request, rpc).await?.node)
    }

    /// Suspends a node whose location is in doubt, so that it gets no data, keys or leadership. `evidence` is
    /// the SHA-256 of the evidence. Idempotent.
    pub async fn suspend_node(
        &self,
        node_id: u64,
        reason: SuspensionReason,
        evidence: [u8; 32],
    ) -> Result<Node, ClientError> {
        let rpc = |channel, request| async move { stub(channel).suspend_node(request).await };
        let request = SuspendNodeRequest {
            node_id,
            reason: reason.into(),
            evidence_sha256: evidence.to_vec().into(),
        };
        present(self.client.call(Repeat::Safe, request, rpc).await?.node)
    }

    /// Lifts a node's suspension. `evidence` is the SHA-256 of the evidence that the node is at its declared
    /// site. Idempotent.
    pub async fn readmit_node(&self, node_id: u64, evidence: [u8; 32]) -> Result<Node, ClientError> {
        let rpc = |channel, request| async move { stub(channel).readmit_node(request).await };
        let request = ReadmitNodeRequest {
            node_id,
            evidence_sha256: evidence.to_vec().into(),
        };
        present(self.client.call(Repeat::Safe, request, rpc).await?.node)
    }

    /// Records the jurisdictions that a node is subject to. Idempotent.
    pub async fn declare_node(&self, request: DeclareNodeRequest) -> Result<(), ClientError> {
        let rpc = |channel, request| async move { stub(channel).declare_node(request).await };
        self.client.call(Repeat::Safe, request, rpc).await.map(drop)
    }

    /// Records the hash of a third-party document about a node's location. Idempotent.
    pub async fn record_document(
        &self,
        node_id: u64,
        kind: DocumentKind,
        evidence_sha256: [u8; 32],
    ) -> Result<(), ClientError> {
        let request = RecordDocumentRequest {
            node_id,
            kind: kind.into(),
            evidence_sha256: evidence_sha256.to_vec().into(),
        };
        let rpc = |channel, request| async move { stub(channel).record_document(request).await };
        self.client.call(Repeat::Safe, request, rpc).await.map(drop)
    }

    /// Records the coordinates of a site, and returns the admitted nodes located there. Idempotent.
    pub async fn record_site(&self, request: RecordSiteRequest) -> Result<Vec<u64>, ClientError> {
        let rpc = |channel, request| async move { stub(channel).record_site(request).await };
        Ok(self.client.call(Repeat::Safe, request, rpc).await?.nodes)
    }

    /// Sets the cluster's confirmed time to that of the nodes' clocks, if they show the requested time.
    pub async fn confirm_time(&self, request: ConfirmTimeRequest) -> Result<Clock, ClientError> {
        let rpc = |channel, request| async move { stub(channel).confirm_time(request).await };
        let response = self.client.call(Repeat::Safe, request, rpc).await?;
        present(response.clock)
    }

    /// Sets the distance limit. Nodes that may be more than `distance_km` from a majority of the others are
    /// suspended. 0 removes the limit. Idempotent.
    pub async fn limit_distance(&self, distance_km: u32) -> Result<(), ClientError> {
        let request = LimitDistanceRequest { distance_km };
        let rpc = |channel, request| async move { stub(channel).limit_distance(request).await };
        self.client.call(Repeat::Safe, request, rpc).await.map(drop)
    }

    /// Records the transfer instrument under which clients may read from a country that is covered neither by
    /// EEA law nor by an adequacy decision. Idempotent.
    pub async fn record_transfer(&self, request: RecordTransferRequest) -> Result<(), ClientError> {
        let rpc = |channel, request| async move { stub(channel).record_transfer(request).await };
        self.client.call(Repeat::Safe, request, rpc).await.map(drop)
    }

    /// Seals the cluster: every node drops the root key from memory. Idempotent.
    pub async fn seal(&self) -> Result<(), ClientError> {
        let rpc = |channel, request| async move { stub(channel).seal(request).await };
        self.client
            .call(Repeat::Safe, SealRequest {}, rpc)
            .await
            .map(drop)
    }

    /// Replaces the root key of `epoch` with a new one. Idempotent.
    pub async fn rotate_root(&self, epoch: u64) -> Result<RotateRootResponse, ClientError> {
        let rpc = |channel, request| async move { stub(channel).rotate_root(request).await };
        let request = RotateRootRequest { epoch: Some(epoch) };
        self.client.call(Repeat::Safe, request, rpc).await
    }

    /// Unseals the cluster: nodes may reconstruct the root key. Idempotent.
    pub async fn unseal(&self) -> Result<(), ClientError> {
        let rpc = |channel, request| async move { stub(channel).unseal(request).await };
        self.client
            .call(Repeat::Safe, UnsealRequest {}, rpc)
            .await
            .map(drop)
    }
}
