//! The Raft transport over the peer links.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use eunoe_proto::peer::{RaftAppendRequest, RaftCallRequest, RaftSnapshotRequest};
use eunoe_raft::{CallKind, PeerTransport, Target, TransportError, with_idle_timeout};
use eunoe_types::GroupId;
use futures::future::{BoxFuture, FutureExt as _, ready};
use futures::stream::{self, BoxStream, Stream, StreamExt as _, TryStreamExt as _};
use tonic::Request;

use super::links::{Link, LinkChannel};
use super::{PeerLinks, status};

type Responses = BoxStream<'static, Result<Bytes, TransportError>>;

/// Carries Raft messages. Each Raft channel has its own connection.
///
/// The address and the key come from the directory. The target has those with which the node joined the
/// group, and both may have changed since.
#[derive(Clone, Debug)]
pub struct GrpcTransport {
    links: PeerLinks,
}

impl GrpcTransport {
    /// Creates a transport that uses these links.
    pub fn new(links: PeerLinks) -> Self {
        Self { links }
    }

    /// The link to `to`. Fails for a data group if the node is suspended.
    fn link(&self, to: &Target, group: GroupId, channel: LinkChannel) -> Result<Link, TransportError> {
        let link = self.links.link(to.id, channel)?;
        if link.entry.may_join(group) {
            Ok(link)
        } else {
            Err(TransportError::Refused)
        }
    }
}

impl PeerTransport for GrpcTransport {
    fn call(
        &self,
        to: Target,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let link = self.link(&to, group, LinkChannel::Control);
        let links = self.links.clone();
        async move {
            let message = RaftCallRequest {
                group: group.0,
                kind: u32::from(kind.number()),
                body,
            };
            let mut request = Request::new(message);
            request.set_timeout(timeout);
            let mut client = link?.client;
            let call = client
                .raft_call(request)
                .map(|result| Ok(result?.into_inner().body));
            let result = within(timeout, call).await;
            // Heartbeats use this path.
            links.record_outcome(to.id, &result);
            result
        }
        .boxed()
    }

    fn open_append_stream(
        &self,
        to: Target,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
        connect_timeout: Duration,
    ) -> BoxFuture<'static, Result<Responses, TransportError>> {
        let link = self.link(&to, group, LinkChannel::Append);
        let directory = self.links.directory().clone();
        async move {
            let Link {
                mut client, entry, ..
            } = link?;
            let requests = requests.map(move |body| RaftAppendRequest { group: group.0, body });
            let requests = Messages(requests.boxed());
            let response = within(connect_timeout, client.raft_append(requests)).await?;
            let responses = response.into_inner().map(|result| match result {
                Ok(result) => Ok(result.body),
                Err(status) => Err(status::transport_error(&status)),
            });
            // Stop sending on the open stream once the node is removed, has moved or changes its key.
            let replaced = directory.changed(to.id, entry);
            let last = stream::once(ready(Err(TransportError::Refused)));
            Ok(until(responses.boxed(), replaced, last.boxed()))
        }
        .boxed()
    }

    fn send_snapshot(
        &self,
        to: Target,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, Result<Bytes, io::Error>>,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let link = self.link(&to, group, LinkChannel::Bulk);
        let directory = self.links.directory().clone();
        async move {
            let Link {
                mut client, entry, ..
            } = link?;
            let (chunks, stalled) = with_idle_timeout(chunks, timeout);
            let pieces = pieces(group, header, chunks);
            tokio::select! {
                biased;
                result = client.raft_snapshot(pieces) => match result {
                    Ok(response) => Ok(response.into_inner().body),
                    Err(status) => Err(status::transport_error(&status)),
                },
                () = stalled => Err(TransportError::Timeout),
                () = directory.changed(to.id, entry) => Err(TransportError::Refused),
            }
        }
        .boxed()
    }
}

/// Encodes the header, the chunks and the end marker as requests. If a chunk cannot be read, the stream stops
/// without the end marker.
fn pieces(
    group: GroupId,
    header: Bytes,
    chunks: BoxStream<'static, Result<Bytes, io::Error>>,
) -> Messages<RaftSnapshotRequest> {
    let piece = move |body: Bytes, last: bool| RaftSnapshotRequest {
        group: group.0,
        body,
        last,
    };
    let bodies = stream::once(ready(Ok(header))).chain(chunks);
    let pieces = bodies
        .map_ok(move |body| piece(body, false))
        .chain(stream::once(ready(Ok(piece(Bytes::new(), true)))));
    let readable = pieces.scan((), |(), piece| {
        let piece = piece.inspect_err(|error| {
            tracing::error!(kind = ?error.kind(), "failed to read a snapshot while sending it");
        });
        ready(piece.ok())
    });
    Messages(readable.boxed())
}

/// A newtype for a boxed stream. The compiler cannot prove that a generic call holding the bare stream is
/// `Send`.
pub(super) struct Messages<T>(pub(super) BoxStream<'static, T>);

impl<T> Stream for Messages<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.poll_next_unpin(cx)
    }
}

/// Yields `responses` until `end` completes, then yields `last`.
fn until(responses: Responses, end: BoxFuture<'static, ()>, last: Responses) -> Responses {
    let state = (responses, Some((end, last)));
    stream::unfold(state, |(mut responses, mut end)| async move {
        if let Some((ended, _)) = &mut end {
            tokio::select! {
                biased;
                () = ended => {}
                result = responses.next() => return result.map(|result| (result, (responses, end))),
            }
            responses = end.take()?.1;
        }
        let result = responses.next().await?;
        Some((result, (responses, None)))
    })
    .boxed()
}

/// Awaits a call with a timeout, which also covers the wait for a connection.
pub(super) async fn within<T>(
    timeout: Duration,
    call: impl Future<Output = Result<T, tonic::Status>>,
) -> Result<T, TransportError> {
    match tokio::time::timeout(timeout, call).await {
        Ok(result) => result.map_err(|status| status::transport_error(&status)),
        Err(_) => Err(TransportError::Timeout),
    }
}
