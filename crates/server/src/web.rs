//! gRPC-Web for browsers, on the client listener: translated on the way in and out, so that the gate and the services see
//! the calls as any other. Pages of other origins than the configured ones are refused by the browser itself (CORS).

use std::time::Duration;

use eunoe_node::config::WebConfig;
use tonic::codegen::http::{HeaderName, Method, header};
use tonic::transport::Server;
use tonic_web::GrpcWebLayer;
use tower::layer::util::{Identity, Stack};
use tower_http::cors::{AllowOrigin, CorsLayer};

use crate::grpc::Gate;
use crate::serve::client_limits;
use crate::telemetry::Calls;

/// How long a browser may remember what it may send.
const MEMORY: Duration = Duration::from_secs(3_600);
/// What pages send beside what every page may.
const SENT: [HeaderName; 6] = [
    header::AUTHORIZATION,
    header::CONTENT_TYPE,
    HeaderName::from_static("x-grpc-web"),
    HeaderName::from_static("x-user-agent"),
    HeaderName::from_static("grpc-timeout"),
    HeaderName::from_static("traceparent"),
];
/// What pages may read of an answer's headers.
const READ: [HeaderName; 4] = [
    HeaderName::from_static("grpc-status"),
    HeaderName::from_static("grpc-message"),
    HeaderName::from_static("grpc-status-details-bin"),
    HeaderName::from_static("eunoe-leader"),
];

/// The layers of a listener that browsers may call.
pub(crate) type Layers = Stack<Gate, Stack<Calls, Stack<GrpcWebLayer, Stack<CorsLayer, Identity>>>>;

/// As [`client_server`](crate::serve::client_server), for the pages of the configured origins too.
pub(crate) fn web_server(config: &WebConfig, streams_per_connection: u32, gate: Gate) -> Server<Layers> {
    let cors = CorsLayer::new()
        .allow_origin(AllowOrigin::list(config.origins.clone()))
        .allow_methods([Method::POST])
        .allow_headers(SENT)
        .expose_headers(READ)
        .max_age(MEMORY);
    // Browsers may speak HTTP/1.1; whoever shows no good token in time is cut off there too.
    let server = client_limits(Server::builder(), streams_per_connection).accept_http1(true);
    server
        .layer(cors)
        .layer(GrpcWebLayer::new())
        .layer(Calls)
        .layer(gate)
}
