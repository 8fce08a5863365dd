//! A TLS connection with the identity that its handshake authenticated.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::OwnedSemaphorePermit;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tonic::transport::server::Connected;

use super::Binding;

/// The result of a connection's handshake. On a listener, it is in the extensions of each request.
#[derive(Clone, Debug)]
pub struct Authenticated<I> {
    /// The authenticated identity.
    pub identity: I,
    /// The secret shared only with the other end of this connection. `None` without TLS.
    pub binding: Option<Binding>,
}

/// A connection that a listener accepted. It has no TLS only under `web.localhost`.
pub(super) type Accepted = Either<TlsStream<TcpStream>, TcpStream>;

/// An authenticated TLS connection.
///
/// It fails once it is signalled to close. This bounds a graceful shutdown even with endless streams, and
/// ends a connection whose certificate has become invalid.
pub struct TlsConnection<I, S = Accepted> {
    stream: S,
    authenticated: Authenticated<I>,
    close: BoxFuture<'static, ()>,
    is_closed: bool,
    /// The connection's permit from the listener's connection limit.
    _permit: Option<OwnedSemaphorePermit>,
}

impl<I, S> TlsConnection<I, S> {
    /// Creates a connection that fails once `close` completes.
    pub(super) fn new(
        stream: S,
        authenticated: Authenticated<I>,
        close: BoxFuture<'static, ()>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Self {
        Self {
            stream,
            authenticated,
            close,
            is_closed: false,
            _permit: permit,
        }
    }

    /// The identity that the handshake authenticated.
    pub fn identity(&self) -> &I {
        &self.authenticated.identity
    }
}

impl<I: Clone + Send + Sync + 'static> Connected for TlsConnection<I> {
    type ConnectInfo = Authenticated<I>;

    fn connect_info(&self) -> Authenticated<I> {
        self.authenticated.clone()
    }
}

impl<I: Unpin, S: AsyncRead + Unpin> AsyncRead for TlsConnection<I, S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(cx, buf);
        // An idle connection waits in a read, so this is where the close signal wakes it. Busy connections
        // reach this point too.
        if read.is_pending() {
            self.is_closed = self.is_closed || self.close.as_mut().poll(cx).is_ready();
            if self.is_closed {
                return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
            }
        }
        read
    }
}

impl<I: Unpin, S: AsyncWrite + Unpin> AsyncWrite for TlsConnection<I, S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
