//! gRPC servers on the TLS listeners: HTTP/2 limits and shutdown.

use std::error::Error;
use std::time::Duration;

use bytes::Bytes;
use futures::future::{Either, select};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::Router;
use tower::layer::util::{Identity, Stack};
use tower::{Layer, Service};

use crate::grpc::Gate;
use crate::json::Json;
use crate::peer::{CONNECTION_WINDOW_BYTES, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT, STREAM_WINDOW_BYTES};
use crate::telemetry::Calls;
use crate::tls::{Acceptor, ConnectionIdentity};

/// Maximum size of a client request: a batch plus protobuf overhead.
pub const REQUEST_BYTES_MAX: usize = 5 << 20;
/// Maximum size of a request's headers.
const HEADER_BYTES_MAX: u32 = 16 << 10;
/// Maximum number of streams that a client may reset before the server has accepted them. More indicates a
/// rapid reset attack.
const PENDING_RESETS_MAX: usize = 64;
/// Maximum number of concurrent requests and streams on a peer connection. Each group uses one append stream.
const PEER_STREAMS_MAX: u32 = 4_096;
/// Maximum HTTP/2 frame size for peers. A peer writes each frame separately, so a command with many messages
/// should need few frames. Clients stay at the HTTP/2 default of 16 KiB.
const PEER_FRAME_BYTES_MAX: u32 = 256 << 10;
/// Flow-control windows for clients: per stream, and per connection.
const CLIENT_STREAM_WINDOW_BYTES: u32 = 1 << 20;
const CLIENT_CONNECTION_WINDOW_BYTES: u32 = 8 << 20;
/// Interval between keepalive pings to an idle client.
const CLIENT_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(20);

/// Why a server stopped early.
#[derive(Debug, thiserror::Error)]
#[error("the gRPC server failed")]
pub struct ServerFailed(#[from] tonic::transport::Error);

/// The layers of the client listener.
pub type ClientLayers = Stack<Gate, Stack<Calls, Stack<Json, Identity>>>;

/// A server builder for the client listener, with JSON, the gate, and call metrics and tracing. Add services,
/// then [`serve`] the router.
pub fn client_server(streams_per_connection: u32, gate: Gate) -> Server<ClientLayers> {
    client_limits(Server::builder(), streams_per_connection)
        .layer(Json {
            passes_grpc_web: false,
        })
        .layer(Calls)
        .layer(gate)
}

/// Applies the resource limits for a client connection.
pub(crate) fn client_limits(server: Server, streams_per_connection: u32) -> Server {
    server
        .accept_http1(true)
        .max_concurrent_streams(streams_per_connection)
        .initial_stream_window_size(CLIENT_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CLIENT_CONNECTION_WINDOW_BYTES)
        .http2_keepalive_interval(Some(CLIENT_KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .http2_max_header_list_size(HEADER_BYTES_MAX)
        .http2_max_pending_accept_reset_streams(Some(PENDING_RESETS_MAX))
}

/// A builder for the peer listener: add the [`PeerServer`](crate::peer::PeerServer), then [`serve`] the
/// router.
pub fn peer_server() -> Server {
    Server::builder()
        .max_concurrent_streams(PEER_STREAMS_MAX)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_frame_size(PEER_FRAME_BYTES_MAX)
        .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .http2_max_header_list_size(HEADER_BYTES_MAX)
}

/// Serves `router` on `listener` until `shutdown` completes. It then stops accepting connections, gives
/// requests `grace` to finish, and closes whatever is still open, because tails and append streams never end
/// by themselves.
pub async fn serve<I, L, B>(
    listener: TcpListener,
    acceptor: Acceptor<I>,
    router: Router<L>,
    grace: Duration,
    shutdown: impl Future<Output = ()> + Send,
) -> Result<(), ServerFailed>
where
    I: ConnectionIdentity + Clone + Sync + Unpin,
    L: Layer<Routes>,
    L::Service: Service<Request<Body>, Response = Response<B>> + Clone + Send + 'static,
    <L::Service as Service<Request<Body>>>::Future: Send,
    <L::Service as Service<Request<Body>>>::Error: Into<Box<dyn Error + Send + Sync>> + Send,
    B: tonic::codegen::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let close = CancellationToken::new();
    let stopping = CancellationToken::new();
    let incoming = acceptor.incoming(listener, close.clone());
    // No connection outlives this future, even if it is dropped.
    let _close = close.clone().drop_guard();
    let announced = stopping.clone();
    let signal = async move {
        shutdown.await;
        announced.cancel();
    };
    let overdue = async {
        stopping.cancelled().await;
        tokio::time::sleep(grace).await;
    };
    let served = Box::pin(router.serve_with_incoming_shutdown(incoming, signal));
    match select(served, Box::pin(overdue)).await {
        Either::Left((result, _)) => Ok(result?),
        Either::Right(((), served)) => {
            close.cancel();
            Ok(served.await?)
        }
    }
}

/// How long calls in progress may continue after a signal.
pub(crate) const GRACE: Duration = Duration::from_secs(5);
