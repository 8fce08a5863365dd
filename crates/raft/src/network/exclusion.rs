//! Sends nothing to an excluded peer, so that neither its vote nor its acknowledgement counts.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_types::GroupId;
use futures::future::{BoxFuture, FutureExt as _, ready};
use futures::stream::BoxStream;

use crate::{CallKind, PeerTransport, StateObserver, Target, TransportError};

type Sent<T> = BoxFuture<'static, Result<T, TransportError>>;

/// A transport that obeys [`StateObserver::excludes`].
pub(crate) struct Excluding {
    pub(crate) transport: Arc<dyn PeerTransport>,
    pub(crate) observer: Arc<dyn StateObserver>,
}

impl Excluding {
    fn send<T: Send + 'static>(&self, to: Target, send: impl FnOnce(Target) -> Sent<T>) -> Sent<T> {
        match self.observer.excludes(to.id) {
            true => ready(Err(TransportError::Unreachable)).boxed(),
            false => send(to),
        }
    }
}

impl PeerTransport for Excluding {
    fn call(
        &self,
        to: Target,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
        timeout: Duration,
    ) -> Sent<Bytes> {
        self.send(to, |to| self.transport.call(to, group, kind, body, timeout))
    }

    fn open_append_stream(
        &self,
        to: Target,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
        timeout: Duration,
    ) -> Sent<BoxStream<'static, Result<Bytes, TransportError>>> {
        self.send(to, |to| {
            self.transport.open_append_stream(to, group, requests, timeout)
        })
    }

    fn send_snapshot(
        &self,
        to: Target,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, Result<Bytes, std::io::Error>>,
        timeout: Duration,
    ) -> Sent<Bytes> {
        self.send(to, |to| {
            self.transport.send_snapshot(to, group, header, chunks, timeout)
        })
    }
}
