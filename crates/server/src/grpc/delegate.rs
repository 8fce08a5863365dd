//! Implements the methods of a service that only check the caller and pass the request to the node.

use eunoe_node::api_error::ApiResult;
use eunoe_types::{Role, TenantId};

use super::auth;
use crate::tls::ClientIdentity;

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

/// Implements a service for a type with the fields `service` and `faults`. Each listed method calls the node's
/// method of the same name, with messages from the module `proto`. `Request.field` marks the field that names
/// a person, and `, accessor` passes the caller too. Other items of the implementation follow the list.
macro_rules! delegate {
    (
        $service:ident for $type:ty { $($method:ident($request:ident $(.$subject:ident)? $(, $describe:ident)?) -> $response:ident;)* }
        $($other:tt)*
    ) => {
        #[tonic::async_trait]
        impl $service for $type {
            $(
                async fn $method(
                    &self,
                    request: Request<proto::$request>,
                ) -> Result<Response<proto::$response>, Status> {
                    let call = async {
                        let (caller, body) = (auth::caller(&request)?, request.into_inner());
                        let subject = None $(.or(Some(body.$subject.as_str())))?;
                        let tenant = tenant_for(&caller, &body.tenant, subject)?;
                        self.service.$method(&tenant, body $(, &auth::$describe(&caller))?).await
                    };
                    self.faults.respond(call.await)
                }
            )*
            $($other)*
        }
    };
}

pub(super) use delegate;
