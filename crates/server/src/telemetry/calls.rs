//! Records one span and one histogram sample for every call on the client listener. It reads the path, the
//! status and `traceparent`, never a message.

use std::pin::Pin;
use std::task::{Context as TaskContext, Poll, ready};
use std::time::Instant;

use bytes::Bytes;
use eunoe_cluster::telemetry::attribute::{Attribute, Method};
use eunoe_cluster::telemetry::metrics::{self, record_duration};
use eunoe_cluster::telemetry::trace;
use futures::future::BoxFuture;
use opentelemetry::Context;
use opentelemetry::trace::FutureExt as _;
use tonic::codegen::Body;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::{Code, Status};
use tower::{Layer, Service};

/// Wraps the services of the client listener.
#[derive(Clone, Copy, Debug)]
pub struct Calls;

impl<Inner> Layer<Inner> for Calls {
    type Service = CallService<Inner>;

    fn layer(&self, inner: Inner) -> CallService<Inner> {
        CallService { inner }
    }
}

/// A service whose calls are recorded.
#[derive(Clone, Debug)]
pub struct CallService<Inner> {
    inner: Inner,
}

impl<Inner, In, Out> Service<Request<In>> for CallService<Inner>
where
    Inner: Service<Request<In>, Response = Response<Out>>,
    Inner::Future: Send + 'static,
    Inner::Error: Send + 'static,
    Out: Send + 'static,
{
    type Response = Response<CallBody<Out>>;
    type Error = Inner::Error;
    type Future = BoxFuture<'static, Result<Self::Response, Inner::Error>>;

    fn poll_ready(&mut self, context: &mut TaskContext<'_>) -> Poll<Result<(), Inner::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<In>) -> Self::Future {
        let mut call = Call::start(&request);
        let span = call.span.clone();
        let is_load = super::load::is_counted(request.uri().path());
        let response = {
            // The gate checks the request before the future exists, and records the caller's role on the
            // span.
            let _attached = span.clone().map(Context::attach);
            self.inner.call(request)
        };
        Box::pin(async move {
            let response = match span {
                Some(span) => response.with_context(span).await,
                None => response.await,
            }?;
            if is_load {
                super::load::record(call.started.elapsed());
            }
            // An error without a body has its status in the headers. Other responses have it in the trailers.
            call.record_status(response.headers());
            Ok(response.map(|body| CallBody { body, call }))
        })
    }
}

/// A call in progress. It is recorded when this is dropped, whatever the outcome.
struct Call {
    method: Method,
    started: Instant,
    code: Option<Code>,
    span: Option<Context>,
}

impl Call {
    fn start<In>(request: &Request<In>) -> Self {
        let method = Method::of_path(request.uri().path());
        let traceparent = request.headers().get(trace::TRACEPARENT);
        let traceparent = traceparent.and_then(|header| header.to_str().ok());
        Self {
            span: trace::of_call(&method, traceparent),
            method,
            started: Instant::now(),
            code: None,
        }
    }

    fn record_status(&mut self, headers: &HeaderMap) {
        if let Some(status) = Status::from_header_map(headers) {
            self.code = Some(status.code());
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        // Without a status, the caller stopped waiting before the call completed.
        let code = self.code.unwrap_or(Code::Cancelled);
        if let Some(span) = &self.span {
            trace::end_call(span, &self.method, code);
        }
        record_duration(
            &metrics::CALLS,
            self.started.elapsed(),
            &[Attribute::Method(self.method.clone()), Attribute::Code(code)],
        );
    }
}

/// A response body whose trailers carry the status.
pub struct CallBody<Inner> {
    body: Inner,
    call: Call,
}

impl<Inner> Body for CallBody<Inner>
where
    Inner: Body<Data = Bytes> + Unpin,
{
    type Data = Bytes;
    type Error = Inner::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut TaskContext<'_>,
    ) -> Poll<Option<Result<http_body::Frame<Bytes>, Inner::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if let Some(Ok(frame)) = &frame
            && let Some(trailers) = frame.trailers_ref()
        {
            self.call.record_status(trailers);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> http_body::SizeHint {
        self.body.size_hint()
    }
}
