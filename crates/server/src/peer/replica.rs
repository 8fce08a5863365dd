//! Both ends of the calls that read a data group on another node.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::peer::PeerIdentity;
use eunoe_cluster::peer::replica::{Changes, ReplicaCalls, ReplicaHandler};
use eunoe_proto::peer::{
    DescribeReplicasRequest, DescribeReplicasResponse, FindCandidatesRequest, FindCandidatesResponse,
    FollowRequest, FollowResponse, MeasureUsageRequest, MeasureUsageResponse, QueryRequest, QueryResponse,
    UploadPartRequest, UploadPartResponse,
};
use eunoe_raft::TransportError;
use eunoe_types::{GroupId, NodeId};
use futures::future::ready;
use futures::stream::{self, BoxStream, StreamExt as _, TryStreamExt as _};
use tonic::{Request, Response, Status, Streaming};

use super::authorise::authorise_group;
use super::authorise::identity;
use super::client::{PeerClient, with_timeout};
use super::links::Link;
use super::status;
use super::transport::{Messages, within};

/// How long a node may take to describe its replicas.
const DESCRIBE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long it may take for one step of a measurement.
const MEASURE_TIMEOUT: Duration = Duration::from_secs(5);

impl PeerClient {
    /// A suspended node does not learn which conversations are read.
    fn link_to_replica(&self, to: NodeId, group: GroupId) -> Result<Link, TransportError> {
        Some(self.link(to)?)
            .filter(|link| link.entry.may_join(group))
            .ok_or(TransportError::Refused)
    }
}

#[tonic::async_trait]
impl ReplicaCalls for PeerClient {
    async fn describe_replicas(&self, to: NodeId) -> Result<DescribeReplicasResponse, TransportError> {
        let mut link = self.link(to)?;
        let request = with_timeout(DescribeReplicasRequest {}, DESCRIBE_TIMEOUT);
        Ok(within(DESCRIBE_TIMEOUT, link.client.describe_replicas(request))
            .await?
            .into_inner())
    }

    async fn measure_usage(
        &self,
        to: NodeId,
        request: MeasureUsageRequest,
    ) -> Result<MeasureUsageResponse, TransportError> {
        let mut link = self.link(to)?;
        let request = with_timeout(request, MEASURE_TIMEOUT);
        Ok(within(MEASURE_TIMEOUT, link.client.measure_usage(request))
            .await?
            .into_inner())
    }

    async fn find_candidates(
        &self,
        to: NodeId,
        request: FindCandidatesRequest,
        timeout: Duration,
    ) -> Result<FindCandidatesResponse, TransportError> {
        let mut link = self.link_to_replica(to, GroupId(request.group))?;
        let response = within(
            timeout,
            link.client.find_candidates(with_timeout(request, timeout)),
        )
        .await?;
        Ok(response.into_inner())
    }

    async fn upload_part(
        &self,
        to: NodeId,
        request: UploadPartRequest,
        timeout: Duration,
    ) -> Result<UploadPartResponse, TransportError> {
        // Nothing was sent.
        let mut link = self
            .link_to_replica(to, GroupId(request.group))
            .map_err(|_| TransportError::Unreachable)?;
        Ok(
            within(timeout, link.client.upload_part(with_timeout(request, timeout)))
                .await?
                .into_inner(),
        )
    }

    async fn query(
        &self,
        to: NodeId,
        request: QueryRequest,
        timeout: Duration,
    ) -> Result<QueryResponse, TransportError> {
        let mut link = self.link_to_replica(to, GroupId(request.group))?;
        let response = within(timeout, link.client.query(with_timeout(request, timeout))).await?;
        Ok(response.into_inner())
    }

    async fn follow(
        &self,
        to: NodeId,
        group: GroupId,
        requests: BoxStream<'static, FollowRequest>,
        timeout: Duration,
    ) -> Result<Changes, TransportError> {
        let Link {
            mut client, entry, ..
        } = self.link_to_replica(to, group)?;
        let responses = within(timeout, client.follow(Messages(requests)))
            .await?
            .into_inner();
        // Stop once the node is removed or suspended, has moved or changes its key.
        let responses = responses.take_until(self.links.directory().changed(to, entry));
        Ok(responses
            .map_err(|status| status::transport_error(&status))
            .boxed())
    }
}

/// Serves a stream of changes for as long as the caller may join its group, which the first request names.
pub(super) fn serve_changes(
    handler: Arc<impl ReplicaHandler>,
    directory: PeerDirectory,
    peer: PeerIdentity,
    mut requests: Streaming<FollowRequest>,
) -> BoxStream<'static, Result<FollowResponse, Status>> {
    let responses = async move {
        let Some(first) = requests.message().await? else {
            return Ok(stream::empty().boxed());
        };
        let group = GroupId(first.group);
        authorise_group(&directory, &peer, group)?;
        let others = requests.scan((), |(), request| ready(request.ok()));
        let responses = handler.follow(group, stream::once(ready(first)).chain(others).boxed());
        Ok::<_, Status>(
            responses
                .take_until(directory.until_rejected(peer, group))
                .map(Ok)
                .boxed(),
        )
    };
    stream::once(responses).try_flatten().boxed()
}

/// Answers a request about a group, if the caller may join it. `refusal` is the error if `answer` returns nothing.
pub(super) async fn serve_group<Q, A, F: Future<Output = Option<A>>>(
    directory: &PeerDirectory,
    group: u32,
    request: Request<Q>,
    refusal: &'static str,
    answer: impl FnOnce(NodeId, Q) -> F,
) -> Result<Response<A>, Status> {
    let peer = identity(&request)?;
    authorise_group(directory, &peer, GroupId(group))?;
    let response = answer(peer.node, request.into_inner()).await;
    response
        .map(Response::new)
        .ok_or_else(|| Status::aborted(refusal))
}
