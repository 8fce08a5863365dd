//! Delivers peers' Raft messages from the link to the groups.

use std::io;

use bytes::Bytes;
use eunoe_raft::{CallKind, RaftNode, ServeError};
use eunoe_types::{GroupId, NodeId};
use futures::stream::BoxStream;

type Responses = BoxStream<'static, Result<Bytes, ServeError>>;

/// The receiver of Raft messages, implemented by the node's groups. It is given each sender's id as
/// authenticated by its certificate, and rejects a message that impersonates another node.
#[async_trait::async_trait]
pub trait RaftInbound: Send + Sync + 'static {
    /// Handles a single call.
    async fn call(
        &self,
        from: NodeId,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
    ) -> Result<Bytes, ServeError>;

    /// Handles a stream of append requests, in order.
    fn append(
        &self,
        from: NodeId,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
    ) -> Result<Responses, ServeError>;

    /// Receives a snapshot. If the stream ends with an error, the snapshot is incomplete.
    async fn snapshot(
        &self,
        from: NodeId,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, io::Result<Bytes>>,
    ) -> Result<Bytes, ServeError>;
}

#[async_trait::async_trait]
impl RaftInbound for RaftNode {
    async fn call(
        &self,
        from: NodeId,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
    ) -> Result<Bytes, ServeError> {
        self.handle_call(from, group, kind, body).await
    }

    fn append(
        &self,
        from: NodeId,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
    ) -> Result<Responses, ServeError> {
        self.handle_append_stream(from, group, requests)
    }

    async fn snapshot(
        &self,
        from: NodeId,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, io::Result<Bytes>>,
    ) -> Result<Bytes, ServeError> {
        self.handle_snapshot(from, group, header, chunks).await
    }
}
