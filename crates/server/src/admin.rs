//! The plain-HTTP admin listener: liveness, start-up and readiness probes, metrics, and the transparency log,
//! which is public.

use std::borrow::Cow;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::serve::Listener;
use eunoe_cluster::health::{Health, HealthState};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Sleep, sleep};

use crate::telemetry;

/// Maximum concurrent connections. Further ones wait.
const CONNECTIONS_MAX: usize = 32;
/// A connection is closed after this time even if it is active, because probes are short.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(15);
/// Prometheus' text format.
const METRICS_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";
/// Time that probes in flight get to finish after shutdown is signalled.
const GRACE: Duration = Duration::from_secs(2);

/// Serves `/livez`, `/startupz`, `/readyz`, `/metrics` and the node's public routes until `shutdown`
/// completes.
pub async fn serve(
    listener: TcpListener,
    health: Health,
    public: Router,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> io::Result<()> {
    let router = Router::new()
        .route("/livez", get(livez))
        .route("/startupz", get(startupz))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .with_state(health)
        .merge(public);
    let (announce, announced) = tokio::sync::oneshot::channel();
    let signal = async move {
        shutdown.await;
        let _ = announce.send(());
    };
    let listener = BoundedListener {
        listener,
        permits: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
    };
    let served = axum::serve(listener, router).with_graceful_shutdown(signal);
    tokio::select! {
        result = served.into_future() => result,
        () = async { let _ = announced.await; sleep(GRACE).await } => Ok(()),
    }
}

type Answer = (StatusCode, Cow<'static, str>);

fn ok(state: &'static str) -> Answer {
    (StatusCode::OK, state.into())
}

fn unavailable(reason: impl Into<Cow<'static, str>>) -> Answer {
    (StatusCode::SERVICE_UNAVAILABLE, reason.into())
}

async fn livez(State(health): State<Health>) -> Answer {
    match health.get() {
        HealthState::Faulted(reason) => unavailable(reason),
        HealthState::Starting(_) | HealthState::Serving | HealthState::Draining => ok("lives"),
    }
}

async fn startupz(State(health): State<Health>) -> Answer {
    match health.get() {
        HealthState::Starting(reason) | HealthState::Faulted(reason) => unavailable(reason),
        HealthState::Serving | HealthState::Draining => ok("started"),
    }
}

async fn readyz(State(health): State<Health>) -> Answer {
    match (health.get(), health.impaired()) {
        (HealthState::Starting(_) | HealthState::Serving, Some(impaired)) => {
            unavailable(impaired.to_string())
        }
        (HealthState::Starting(reason) | HealthState::Faulted(reason), _) => unavailable(reason),
        (HealthState::Draining, _) => unavailable("draining"),
        (HealthState::Serving, None) => ok("ready"),
    }
}

async fn metrics() -> Response {
    match telemetry::text() {
        Some(text) => ([(CONTENT_TYPE, METRICS_TYPE)], text).into_response(),
        None => (StatusCode::INTERNAL_SERVER_ERROR, "cannot encode the metrics").into_response(),
    }
}

/// A listener with a limited number of connections.
struct BoundedListener {
    listener: TcpListener,
    permits: Arc<Semaphore>,
}

/// A connection with a permit and a deadline.
struct BoundedStream {
    tcp: TcpStream,
    deadline: Pin<Box<Sleep>>,
    _permit: Option<OwnedSemaphorePermit>,
}

impl Listener for BoundedListener {
    type Io = BoundedStream;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (BoundedStream, SocketAddr) {
        // The semaphore is never closed, so a permit is eventually acquired.
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok();
        let (tcp, address) = Listener::accept(&mut self.listener).await;
        (
            BoundedStream {
                tcp,
                deadline: Box::pin(sleep(CONNECTION_AGE_MAX)),
                _permit: permit,
            },
            address,
        )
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
        if self.deadline.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        Pin::new(&mut self.tcp).poll_read(cx, buf)
    }
}

impl AsyncWrite for BoundedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.tcp).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}
