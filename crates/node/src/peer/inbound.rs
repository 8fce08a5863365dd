//! The way of peers' Raft messages from the link to the groups.

use std::io;

use bytes::Bytes;
use eunoe_raft::{CallKind, RaftNode, ServeError};
use eunoe_types::{GroupId, NodeId};
use futures::stream::BoxStream;

type Answers = BoxStream<'static, Result<Bytes, ServeError>>;

/// What takes Raft's messages: the node's groups. It is told who sent each, as his certificate says, and lets nobody speak as another.
#[async_trait::async_trait]
pub trait RaftInbound: Send + Sync + 'static {
    /// Answers one call.
    async fn call(
        &self,
        from: NodeId,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
    ) -> Result<Bytes, ServeError>;

    /// Answers a stream of append requests, in their order.
    fn append(
        &self,
        from: NodeId,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
    ) -> Result<Answers, ServeError>;

    /// Takes a snapshot. A stream that ends with an error did not arrive whole.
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
    ) -> Result<Answers, ServeError> {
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
