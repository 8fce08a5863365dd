//! JSON, server-sent events and the Connect protocol on the client listener (ADR 34). Calls are translated to
//! gRPC from the descriptors alone, so the gate and the services see ordinary calls.

mod error;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod message;
pub mod openapi;
mod protocol;
mod request;
mod response;

use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt as _, TryFutureExt as _};
use tonic::body::Body;
use tonic::codegen::StdError;
use tonic::codegen::http::header::CONTENT_TYPE;
use tonic::codegen::http::{HeaderValue, Request, Response, Uri, Version};
use tower::{Layer, Service};

use protocol::Call;
use request::Upload;

/// Translates every request that is not gRPC.
#[derive(Clone, Copy, Debug)]
pub struct Json {
    /// Whether an inner layer translates gRPC-Web.
    pub(crate) passes_grpc_web: bool,
}

impl<S> Layer<S> for Json {
    type Service = JsonService<S>;

    fn layer(&self, inner: S) -> JsonService<S> {
        JsonService { layer: *self, inner }
    }
}

/// gRPC services that also take JSON.
#[derive(Clone, Debug)]
pub struct JsonService<S> {
    layer: Json,
    inner: S,
}

impl Json {
    fn passes(self, request: &Request<Body>) -> bool {
        match request.headers().get(CONTENT_TYPE).map(HeaderValue::as_bytes) {
            Some(name) if name.starts_with(b"application/grpc-web") => self.passes_grpc_web,
            Some(name) => name.starts_with(b"application/grpc") && request.version() == Version::HTTP_2,
            None => false,
        }
    }
}

impl<S, B> Service<Request<Body>> for JsonService<S>
where
    S: Service<Request<Body>, Response = Response<B>>,
    S::Future: Send + 'static,
    S::Error: Send + 'static,
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<StdError>,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, S::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if self.layer.passes(&request) {
            return self
                .inner
                .call(request)
                .map_ok(|response| response.map(Body::new))
                .boxed();
        }
        let (mut head, body) = request.into_parts();
        let upload = Upload::new(body);
        let call = match Call::of(&head) {
            Ok(call) => Arc::new(call),
            Err((status, failure)) => {
                return std::future::ready(Ok(error::refused(status, &failure))).boxed();
            }
        };
        head.version = Version::HTTP_2;
        call.translate_headers(&mut head.headers);
        // The body is read only when a service asks for it, which is after the gate has admitted the call.
        let body = match &call.method {
            Some(method) => request::translate(upload, Arc::clone(&call), method),
            None => {
                // The gate reports the missing method, but only to an authenticated caller.
                head.uri = Uri::from_static("/");
                Body::empty()
            }
        };
        let response = self.inner.call(Request::from_parts(head, body));
        async move {
            let response = response.await?.map(Body::new);
            Ok(response::translate(response, call).await)
        }
        .boxed()
    }
}
