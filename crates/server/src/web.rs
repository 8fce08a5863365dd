//! The client listener for browsers, which also takes gRPC-Web. That is translated, so the gate and the
//! services see ordinary calls. The browser itself blocks pages from origins that are not configured (CORS).

use std::time::Duration;

use eunoe_cluster::config::WebConfig;
use tonic::body::Body;
use tonic::codegen::http::{HeaderName, HeaderValue, Method, Response, header};
use tonic::transport::Server;
use tonic_web::GrpcWebLayer;
use tower::layer::util::{Identity, Stack};
use tower::util::MapResponseLayer;
use tower_http::cors::{AllowOrigin, CorsLayer};

use crate::grpc::Gate;
use crate::json::Json;
use crate::serve::client_limits;
use crate::telemetry::Calls;

/// How long a browser may cache a preflight response.
const PREFLIGHT_MAX_AGE: Duration = Duration::from_hours(1);
/// Request headers that pages may send in addition to the CORS-safelisted ones.
const ALLOWED_HEADERS: [HeaderName; 10] = [
    header::AUTHORIZATION,
    header::CONTENT_TYPE,
    HeaderName::from_static("x-grpc-web"),
    HeaderName::from_static("x-user-agent"),
    HeaderName::from_static("grpc-timeout"),
    HeaderName::from_static("connect-protocol-version"),
    HeaderName::from_static("connect-timeout-ms"),
    HeaderName::from_static("traceparent"),
    // Nodes ignore these two, but tracing libraries add them.
    HeaderName::from_static("tracestate"),
    HeaderName::from_static("baggage"),
];
/// Response headers that pages may read.
const EXPOSED_HEADERS: [HeaderName; 5] = [
    header::RETRY_AFTER,
    HeaderName::from_static("grpc-status"),
    HeaderName::from_static("grpc-message"),
    HeaderName::from_static("grpc-status-details-bin"),
    HeaderName::from_static("eunoe-leader"),
];

/// The layers of a listener that browsers may call.
pub(crate) type Layers = Stack<Gate, Stack<Calls, Stack<GrpcWebLayer, OuterLayers>>>;
type OuterLayers = Stack<MapResponseLayer<Unbuffered>, Stack<Json, Stack<CorsLayer, Identity>>>;
type Unbuffered = fn(Response<Body>) -> Response<Body>;

/// nginx holds back a response without this header, so that a tail would never open.
fn unbuffered(mut response: Response<Body>) -> Response<Body> {
    response
        .headers_mut()
        .insert("x-accel-buffering", HeaderValue::from_static("no"));
    response
}

/// Like [`client_server`](crate::serve::client_server), but also serves pages from the configured origins.
pub(crate) fn web_server(config: &WebConfig, streams_per_connection: u32, gate: Gate) -> Server<Layers> {
    let config = config.clone();
    let cors = CorsLayer::new()
        .allow_origin(AllowOrigin::predicate(move |page, _| config.allows(page)))
        .allow_methods([Method::POST])
        .allow_headers(ALLOWED_HEADERS)
        .expose_headers(EXPOSED_HEADERS)
        .max_age(PREFLIGHT_MAX_AGE);
    client_limits(Server::builder(), streams_per_connection)
        .layer(cors)
        .layer(Json {
            passes_grpc_web: true,
        })
        .layer(MapResponseLayer::new(unbuffered as Unbuffered))
        .layer(GrpcWebLayer::new())
        .layer(Calls)
        .layer(gate)
}
