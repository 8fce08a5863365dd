//! The calls with which a node reads a data group that it does not store (ADR 0037).

use std::time::Duration;

use bytes::Bytes;
use eunoe_proto::peer::{
    DescribeReplicasResponse, FindCandidatesRequest, FindCandidatesResponse, FollowRequest, FollowResponse,
    MeasureUsageRequest, MeasureUsageResponse, QueryRequest, QueryResponse, UploadPartRequest,
    UploadPartResponse,
};
use eunoe_raft::TransportError;
use eunoe_types::{ConversationId, GroupId, NodeId};
use futures::stream::BoxStream;

/// Maximum queries in one request.
pub(crate) const QUERIES_MAX: usize = 1_024;
/// Maximum conversations in one message of a stream of changes.
pub(crate) const FOLLOW_IDS_MAX: usize = 4_096;
/// How long a replica waits for the barrier before a heartbeat. It allows for one election.
pub(crate) const FOLLOW_BARRIER_MAX: Duration = Duration::from_secs(2);
/// The silence after which a stream counts as broken: the interval of heartbeats, their barrier and a margin.
pub(crate) const FOLLOW_SILENCE_MAX: Duration = Duration::from_millis(3_500);

/// A stream of changes.
pub type Changes = BoxStream<'static, Result<FollowResponse, TransportError>>;

/// Calls to the replicas of data groups. None changes a group. The other end is a [`ReplicaHandler`].
#[async_trait::async_trait]
pub trait ReplicaCalls: Send + Sync + 'static {
    /// Sends queries to `to`. Completes within `timeout`.
    async fn query(
        &self,
        to: NodeId,
        request: QueryRequest,
        timeout: Duration,
    ) -> Result<QueryResponse, TransportError>;

    /// Opens a stream of changes within `timeout`. Both directions keep their order and have no gaps.
    async fn follow(
        &self,
        to: NodeId,
        group: GroupId,
        requests: BoxStream<'static, FollowRequest>,
        timeout: Duration,
    ) -> Result<Changes, TransportError>;

    /// Fetches the status of the replicas on `to`.
    async fn describe_replicas(&self, to: NodeId) -> Result<DescribeReplicasResponse, TransportError>;

    /// Makes `to` add up some rows of its replica.
    async fn measure_usage(
        &self,
        to: NodeId,
        request: MeasureUsageRequest,
    ) -> Result<MeasureUsageResponse, TransportError>;

    /// Asks the search index of `to`. Completes within `timeout`.
    async fn find_candidates(
        &self,
        to: NodeId,
        request: FindCandidatesRequest,
        timeout: Duration,
    ) -> Result<FindCandidatesResponse, TransportError>;

    /// Makes `to` upload its replica as a part of a backup set. Completes within `timeout`.
    async fn upload_part(
        &self,
        to: NodeId,
        request: UploadPartRequest,
        timeout: Duration,
    ) -> Result<UploadPartResponse, TransportError>;
}

/// Serves those calls. The transport has checked that the caller may join the group.
#[async_trait::async_trait]
pub trait ReplicaHandler: Send + Sync + 'static {
    /// Answers queries. `None` if this node cannot.
    async fn query(&self, request: QueryRequest) -> Option<QueryResponse>;

    /// Reports changes of the requested conversations, for as long as this node can.
    fn follow(
        &self,
        group: GroupId,
        requests: BoxStream<'static, FollowRequest>,
    ) -> BoxStream<'static, FollowResponse>;

    /// Describes this node's replicas.
    async fn describe_replicas(&self) -> DescribeReplicasResponse;

    /// Adds up some rows of a replica. `None` if this node cannot.
    async fn measure_usage(&self, request: MeasureUsageRequest) -> Option<MeasureUsageResponse>;

    /// Names the candidates of a search. `None` if this node cannot.
    async fn find_candidates(&self, request: FindCandidatesRequest) -> Option<FindCandidatesResponse>;

    /// Uploads a replica for the backup set that `from` has started. `None` if the upload failed.
    async fn upload_part(&self, from: NodeId, request: UploadPartRequest) -> Option<UploadPartResponse>;
}

/// Concatenates ids.
pub(crate) fn pack(ids: impl IntoIterator<Item = ConversationId>) -> Bytes {
    ids.into_iter().flat_map(|id| id.0).collect()
}

/// Splits concatenated ids. `None` if the last is incomplete, or there are too many.
pub(crate) fn unpack(bytes: &[u8]) -> Option<Vec<ConversationId>> {
    let (ids, rest) = bytes.as_chunks();
    (rest.is_empty() && ids.len() <= FOLLOW_IDS_MAX)
        .then(|| ids.iter().copied().map(ConversationId).collect())
}
