//! Routes calls to the methods that [`service!`](super::service::service) declares. All unary methods share tonic's code,
//! over bytes. tonic's generated servers have a copy of it for each method, which is slow to compile.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::{Buf as _, BufMut as _, Bytes};
use eunoe_proto::codec::{SizedCodec, buffers};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use prost::Message;
use prost_reflect::MessageDescriptor;
use tonic::body::Body;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http;
use tonic::server::Grpc;
use tonic::service::Routes;
use tonic::{Request, Status, Streaming};
use tower::service_fn;

use super::service::{Call, ResponseStream};
use crate::descriptors;
use crate::serve::REQUEST_BYTES_MAX;

/// A call as HTTP sees it.
type Exchange = BoxFuture<'static, http::Response<Body>>;

/// Starts a method of `T`.
type Start<T, In, Out> = for<'a> fn(&'a T, Request<In>) -> Call<'a, Out>;

/// A message of the protocol.
pub(super) trait Wire: Message + Default + 'static {}

impl<M: Message + Default + 'static> Wire for M {}

/// A gRPC service that `T` implements.
pub(super) struct Service<T: 'static> {
    /// With its package.
    pub(super) name: &'static str,
    pub(super) methods: &'static [Method<T>],
}

/// A method, with the names of its messages. That of a stream is in brackets.
pub(super) struct Method<T> {
    pub(super) request: &'static str,
    pub(super) response: &'static str,
    pub(super) call: fn(Arc<T>, http::Request<Body>) -> Exchange,
}

impl<T: Send + Sync> Service<T> {
    /// Adds a route for each method of the protocol.
    ///
    /// # Panics
    ///
    /// If no method has its messages, so that no test can start a node with such a mistake.
    pub(super) fn add_to(&self, routes: &mut Routes, this: &Arc<T>) {
        let written = |message: MessageDescriptor, is_stream| match is_stream {
            true => format!("[{}]", message.name()),
            false => message.name().to_owned(),
        };
        let router = routes.axum_router_mut();
        for declared in descriptors::methods_of(self.name) {
            let path = format!("/{}/{}", self.name, declared.name());
            let request = written(declared.input(), declared.is_client_streaming());
            let response = written(declared.output(), declared.is_server_streaming());
            let mut methods = self.methods.iter();
            let Some(&Method { call, .. }) =
                methods.find(|it| it.request == request && it.response == response)
            else {
                panic!("{path} is not implemented");
            };
            let this = Arc::clone(this);
            let method = service_fn(move |request: http::Request<axum::body::Body>| {
                call(Arc::clone(&this), request.map(Body::new)).map(Ok::<_, Infallible>)
            });
            *router = std::mem::take(router).route_service(&path, method);
        }
    }
}

fn grpc<C: Codec + Default>() -> Grpc<C> {
    Grpc::new(C::default()).max_decoding_message_size(REQUEST_BYTES_MAX)
}

pub(super) fn unary<T: Send + Sync + 'static>(
    this: Arc<T>,
    request: http::Request<Body>,
    start: Start<T, Bytes, Vec<u8>>,
) -> Exchange {
    Box::pin(async move {
        let method = service_fn(|request| start(&this, request));
        grpc::<BytesCodec>().unary(method, request).await
    })
}

/// A stream has its own codec, which writes each message without an allocation.
pub(super) fn server_streaming<T: Send + Sync + 'static, In: Wire, Out: Wire>(
    this: Arc<T>,
    request: http::Request<Body>,
    start: Start<T, In, ResponseStream<Out>>,
) -> Exchange {
    Box::pin(async move {
        let method = service_fn(|request| start(&this, request));
        grpc::<SizedCodec<Out, In>>()
            .server_streaming(method, request)
            .await
    })
}

pub(super) fn client_streaming<T: Send + Sync + 'static, In: Wire, Out: Wire>(
    this: Arc<T>,
    request: http::Request<Body>,
    start: Start<T, Streaming<In>, Out>,
) -> Exchange {
    Box::pin(async move {
        let method = service_fn(|request| start(&this, request));
        grpc::<SizedCodec<Out, In>>()
            .client_streaming(method, request)
            .await
    })
}

pub(super) fn streaming<T: Send + Sync + 'static, In: Wire, Out: Wire>(
    this: Arc<T>,
    request: http::Request<Body>,
    start: Start<T, Streaming<In>, ResponseStream<Out>>,
) -> Exchange {
    Box::pin(async move {
        let method = service_fn(|request| start(&this, request));
        grpc::<SizedCodec<Out, In>>().streaming(method, request).await
    })
}

/// Decodes a unary request, with the status that tonic's codec gives a malformed one.
pub(super) fn decode<In: Wire>(request: Request<Bytes>) -> Result<Request<In>, Status> {
    let (metadata, extensions, bytes) = request.into_parts();
    let message = In::decode(bytes).map_err(|error| Status::internal(error.to_string()))?;
    Ok(Request::from_parts(metadata, extensions, message))
}

/// Passes encoded messages through.
#[derive(Default)]
struct BytesCodec;

impl Codec for BytesCodec {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for BytesCodec {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, item: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&item);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}

impl Decoder for BytesCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}
