//! The macro that implements every public gRPC service (docs/contributing/extending.md#adding-an-rpc).

use eunoe_cluster::api_error::ApiResult;
use eunoe_types::{Role, TenantId};
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use tonic::Status;

use super::auth;
use crate::tls::ClientIdentity;

/// A call in progress.
pub(super) type Call<'a, T> = BoxFuture<'a, Result<tonic::Response<T>, Status>>;

/// The responses of a streaming method.
pub(super) type ResponseStream<T> = BoxStream<'static, Result<T, Status>>;

/// Returns the tenant that a request names, if the caller may act for it. The role subject may name only
/// itself.
pub(super) fn tenant_for(
    caller: &ClientIdentity,
    tenant: &str,
    subject: Option<&str>,
) -> ApiResult<TenantId> {
    let tenant = auth::tenant(caller, tenant)?;
    if let (Role::Subject, Some(subject)) = (caller.role, subject) {
        auth::only_self(&auth::reader(caller)?, "subject", subject)?;
    }
    Ok(tenant)
}

/// Declares a constant [`Service`](super::dispatch::Service) of a type with the field `faults`, with one line for each
/// method. Messages are from the module `proto`, and `[Message]` is a stream of them. Every method requires an
/// authenticated caller.
///
/// * `method(Request) -> Response;` checks the tenant and calls the method of the same name on the field
///   `service`. `Request.field` marks the field that names a person, by default the caller, and `, accessor` passes the caller too.
///   `Response in field` calls another field.
/// * `method(Request) -> Response = handler(caller, body);` calls a method of the type itself, which lists the
///   arguments that it takes. It checks the tenant.
macro_rules! service {
    (
        $name:ident: $module:ident for $type:ty {$(
            $method:ident($request:tt $(.$subject:ident)? $(, $describe:ident)?) -> $response:tt
                $(in $field:ident)? $(= $handler:ident $arguments:tt)?;
        )*}
    ) => {
        pub(in crate::grpc) const $name: $crate::grpc::dispatch::Service<$type> = $crate::grpc::dispatch::Service {
            name: proto::$module::SERVICE_NAME,
            methods: &[$({
                // The compiler caches its proofs of `Send` for each set of lifetime bounds. This function has none,
                // so all methods share the proofs about the node's types, which are slow.
                async fn $method(
                    this: &$type,
                    request: tonic::Request<service!(@request $request)>,
                ) -> Result<tonic::Response<service!(@response $response)>, tonic::Status> {
                    let call = async {
                        let _caller = $crate::grpc::auth::caller(&request)?;
                        let _body = request.into_inner();
                        let written = $crate::audit_trail::trace::note_request(&|| {
                            service!(@encoded $request _body).unwrap_or_default()
                        });
                        if let Some(written) = written {
                            written.await?;
                        }
                        service!(
                            @call this, _caller, _body, $method[$($subject)?][$($describe)?][$($field)?]
                            $($handler $arguments)?
                        )
                    };
                    let response: tonic::Response<service!(@response $response)> =
                        $crate::grpc::status::respond(call.await, &this.faults)?;
                    let _message = response.get_ref();
                    $crate::audit_trail::trace::note_response(&|| service!(@encoded $response *_message));
                    Ok(response)
                }
                $crate::grpc::dispatch::Method {
                    request: stringify!($request),
                    response: stringify!($response),
                    call: |this, request| service!(@dispatch $method, this, request, $request $response),
                }
            },)*],
        };
    };
    (@dispatch $method:ident, $this:ident, $request:ident, $in:ident $out:ident) => {
        $crate::grpc::dispatch::unary($this, $request, |this, request| {
            Box::pin(async move {
                let response = $method(this, $crate::grpc::dispatch::decode(request)?).await?;
                Ok(response.map(|message| prost::Message::encode_to_vec(&message)))
            })
        })
    };
    (@dispatch $method:ident, $this:ident, $request:ident, $in:ident [$out:ident]) => {
        $crate::grpc::dispatch::server_streaming($this, $request, |this, request| Box::pin($method(this, request)))
    };
    (@dispatch $method:ident, $this:ident, $request:ident, [$in:ident] $out:ident) => {
        $crate::grpc::dispatch::client_streaming($this, $request, |this, request| Box::pin($method(this, request)))
    };
    (@dispatch $method:ident, $this:ident, $request:ident, [$in:ident] [$out:ident]) => {
        $crate::grpc::dispatch::streaming($this, $request, |this, request| Box::pin($method(this, request)))
    };
    (@encoded [$message:ident] $value:expr) => { None::<Vec<u8>> };
    (@encoded $message:ident $value:expr) => { Some(prost::Message::encode_to_vec(&$value)) };
    (@request [$message:ident]) => { tonic::Streaming<proto::$message> };
    (@request $message:ident) => { proto::$message };
    (@response [$message:ident]) => { $crate::grpc::service::ResponseStream<proto::$message> };
    (@response $message:ident) => { proto::$message };
    (@call $this:ident, $caller:ident, $body:ident, $method:ident $subject:tt $describe:tt []) => {
        service!(@call $this, $caller, $body, $method $subject $describe [service])
    };
    (
        @call $this:ident, $caller:ident, $body:ident,
        $method:ident[$($subject:ident)?][$($describe:ident)?][$field:ident]
    ) => {{
        $(
            let mut $body = $body;
            $crate::grpc::own::subject(&$caller, &mut $body.$subject);
        )?
        let subject = None $(.or(Some($body.$subject.as_str())))?;
        let tenant = $crate::grpc::service::tenant_for(&$caller, &$body.tenant, subject)?;
        $this.$field.$method(&tenant, $body $(, &$crate::grpc::auth::$describe(&$caller))?).await
    }};
    (@call $this:ident, $caller:ident, $body:ident, $method:ident[][][] $handler:ident($($argument:ident),*)) => {
        $this.$handler($(service!(@argument $argument, $caller, $body)),*).await
    };
    (@argument caller, $caller:ident, $body:ident) => { $caller };
    (@argument body, $caller:ident, $body:ident) => { $body };
}

pub(super) use service;
