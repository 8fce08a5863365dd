//! Limits the number of concurrent connections and the lifetime of each, whether it is active or idle.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::serve::Listener;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Sleep, sleep};

/// Maximum number of concurrent connections; further ones wait.
const CONNECTIONS_MAX: usize = 64;
/// Maximum lifetime of a connection: enough for a few consecutive requests from a log, and for the slowest
/// request.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(30);

/// A listener that limits the number and the lifetime of its connections.
pub struct BoundedListener {
    listener: TcpListener,
    permits: Arc<Semaphore>,
    age_max: Duration,
}

impl BoundedListener {
    /// Applies the limits to a bound listener.
    pub fn new(listener: TcpListener) -> Self {
        Self::with_limits(listener, CONNECTIONS_MAX, CONNECTION_AGE_MAX)
    }

    /// Like [`new`](Self::new), with other limits than a witness needs.
    pub fn with_limits(listener: TcpListener, connections_max: usize, age_max: Duration) -> Self {
        let permits = Arc::new(Semaphore::new(connections_max));
        Self {
            listener,
            permits,
            age_max,
        }
    }
}

/// A connection with a permit and a deadline.
pub struct BoundedStream {
    tcp: TcpStream,
    deadline: Pin<Box<Sleep>>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl BoundedStream {
    fn check_age(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if self.deadline.as_mut().poll(cx).is_ready() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        Ok(())
    }
}

impl Listener for BoundedListener {
    type Io = BoundedStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (BoundedStream, SocketAddr) {
        // The semaphore is never closed, so a permit is always acquired eventually.
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok();
        let (tcp, address) = Listener::accept(&mut self.listener).await;
        let deadline = Box::pin(sleep(self.age_max));
        let stream = BoundedStream {
            tcp,
            deadline,
            _permit: permit,
        };
        (stream, address)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

impl AsyncRead for BoundedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check_age(cx)?;
        Pin::new(&mut self.tcp).poll_read(cx, buf)
    }
}

impl AsyncWrite for BoundedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.check_age(cx)?;
        Pin::new(&mut self.tcp).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}
