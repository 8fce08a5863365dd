//! Defines the methods of [`crate::Client`] that take a request and return its response.

/// Response size limit, larger than the largest evidence pack.
pub(crate) const PACK_BYTES_MAX: usize = 48 * 1024 * 1024;

/// Defines the methods of one service, whose types are in the caller's module `proto`. Each call must be safe
/// to repeat. `Request.field` marks a request id, which is generated if it is empty.
macro_rules! calls {
    ($stub:ident { $($(#[$doc:meta])* $method:ident($request:ident $(.$id:ident)?) -> $response:ident;)* }) => {
        impl $crate::Client {
            $(
                $(#[$doc])*
                pub async fn $method(
                    &self,
                    mut request: proto::$request,
                ) -> Result<proto::$response, $crate::ClientError> {
                    request.tenant = self.tenant().to_owned();
                    $($crate::retry::ensure_request_id(&mut request.$id);)?
                    let rpc = |channel, request| async move {
                        let bytes_max = $crate::calls::PACK_BYTES_MAX;
                        let mut stub = $stub::new(channel).max_decoding_message_size(bytes_max);
                        stub.$method(request).await
                    };
                    self.call($crate::retry::Repeat::Safe, request, rpc).await
                }
            )*
        }
    };
}

pub(crate) use calls;
