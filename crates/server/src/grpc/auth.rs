//! Authorisation within a call: the tenants and people that a caller may act for, and for how long.

use std::time::SystemTime;

use eunoe_chat::messaging::{Caller, Reader};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_types::{ErrorCode, TenantId};
use futures::stream::{self, Stream, StreamExt as _};
use tonic::Request;

use crate::audit_trail::{FOREIGN_TENANT, trace};
use crate::oidc::TokenError;
use crate::tls::{ClientIdentity, TenantScope};

/// Returns the caller's identity, as authenticated by the [`Gate`](super::Gate).
pub(super) fn caller<T>(request: &Request<T>) -> ApiResult<ClientIdentity> {
    let identity = request.extensions().get::<ClientIdentity>().cloned();
    identity.ok_or_else(|| {
        let message = "the caller is not authenticated";
        ApiError::new(ErrorCode::Unauthenticated, "NO_IDENTITY", message)
    })
}

/// Returns the tenant named in a request, if the caller may act for it. Without a name, it is the credential's.
pub(super) fn tenant(identity: &ClientIdentity, name: &str) -> ApiResult<TenantId> {
    if name.is_empty() {
        let missing = || {
            ApiError::invalid(
                "tenant",
                "must be set, because the credential is for every tenant",
            )
        };
        return identity.tenant.name().cloned().ok_or_else(missing);
    }
    let tenant = TenantId::new(name).map_err(|error| ApiError::invalid("tenant", error.to_string()))?;
    if !matches!(&identity.tenant, TenantScope::Name(own) if *own == tenant) {
        trace::note_tenant(&tenant);
    }
    if identity.tenant.includes(&tenant) {
        Ok(tenant)
    } else {
        let message = "the caller may not act for this tenant";
        Err(ApiError::new(
            ErrorCode::PermissionDenied,
            FOREIGN_TENANT,
            message,
        ))
    }
}

/// Checks the tenant in a nested request or in a later one of a stream, which may leave it empty.
pub(super) fn same_tenant(first: &TenantId, name: &str) -> ApiResult<()> {
    match name.is_empty() || name == first.as_str() {
        true => Ok(()),
        false => Err(ApiError::invalid("tenant", "must stay the same in a call")),
    }
}

/// Returns the caller as the node knows it.
pub(super) fn accessor(identity: &ClientIdentity) -> Caller {
    Caller {
        role: identity.role,
        name: identity.subject.clone(),
        country: identity.country,
        as_visitor: None,
    }
}

/// Returns which of its tenant's conversations the caller may read.
pub(super) fn reader(identity: &ClientIdentity) -> ApiResult<Reader> {
    accessor(identity).reader()
}

/// Like [`accessor`], for a caller that may read conversations.
pub(super) fn reading(identity: &ClientIdentity) -> ApiResult<Caller> {
    reader(identity).map(|_| accessor(identity))
}

/// Like [`reading`], and takes `as_visitor` out of a name. Calls that leave it there refuse it.
pub(super) fn viewing(
    identity: &ClientIdentity,
    name: &mut Option<eunoe_proto::chat::ConversationName>,
) -> ApiResult<Caller> {
    let mut caller = reading(identity)?;
    if let Some(name) = name.as_mut().filter(|name| !name.as_visitor.is_empty()) {
        let field = "conversation.as_visitor";
        let visitor = super::input::subject(field, std::mem::take(&mut name.as_visitor))?;
        only_self(&caller.reader()?, field, &visitor)?;
        caller.as_visitor = Some(visitor);
    }
    Ok(caller)
}

/// Rejects a person who names another subject.
pub(super) fn only_self(reader: &Reader, field: &str, subject: &str) -> ApiResult<()> {
    match reader {
        Reader::Tenant => Ok(()),
        Reader::Participant(own) | Reader::Visitor(own) if own == subject => Ok(()),
        Reader::Participant(_) | Reader::Visitor(_) => Err(ApiError {
            field: Some(field.to_owned()),
            ..ApiError::new(
                ErrorCode::PermissionDenied,
                "SUBJECT",
                "the caller may name only itself here",
            )
        }),
    }
}

/// Completes when the caller's token expires. Never completes for a caller authenticated by certificate.
pub(super) async fn expired(identity: ClientIdentity) -> ApiError {
    let remaining = identity
        .until
        .map(|until| until.duration_since(SystemTime::now()).unwrap_or_default());
    match remaining {
        Some(remaining) => tokio::time::sleep(remaining).await,
        None => std::future::pending().await,
    }
    TokenError::Expired.into()
}

/// Wraps a stream so that it ends when the caller's token expires, at the latest.
pub(super) fn until_expired<T>(
    identity: ClientIdentity,
    items: impl Stream<Item = ApiResult<T>> + Unpin,
) -> impl Stream<Item = ApiResult<T>> {
    let state = Some((items, Box::pin(expired(identity))));
    stream::unfold(state, |state| async {
        let (mut items, mut expired) = state?;
        tokio::select! {
            biased;
            error = &mut expired => Some((Err(error), None)),
            item = items.next() => item.map(|item| (item, Some((items, expired)))),
        }
    })
}

#[cfg(test)]
mod tests {
    use eunoe_types::Role;
    use eunoe_types::limits::REFERENCE_BYTES_MAX;

    use super::*;

    #[test]
    fn people_may_access_only_their_own_subject() {
        let identity = |role, subject: Option<String>| ClientIdentity {
            by_token: subject.is_some(),
            subject,
            ..ClientIdentity::new(TenantScope::Any, role)
        };
        let anna = Some("a".repeat(REFERENCE_BYTES_MAX));
        for role in [Role::Agent, Role::Subject] {
            let reader = reader(&identity(role, anna.clone())).unwrap();
            assert!(only_self(&reader, "subject", anna.as_deref().unwrap()).is_ok());
            let refused = only_self(&reader, "subject", "b").unwrap_err();
            assert_eq!(
                (refused.reason, refused.field.as_deref()),
                ("SUBJECT", Some("subject"))
            );
            assert!(!format!("{refused:?}").contains("aaaa"));
            assert_eq!(
                super::reader(&identity(role, None)).err().unwrap().reason,
                "SUBJECT"
            );
        }
        let platform = reader(&identity(Role::Platform, None)).unwrap();
        assert!(only_self(&platform, "subject", "b").is_ok());
        for role in [Role::Dpo, Role::Auditor, Role::Operator] {
            assert_eq!(
                reader(&identity(role, anna.clone())).err().unwrap().reason,
                "ROLE"
            );
        }
    }
}
