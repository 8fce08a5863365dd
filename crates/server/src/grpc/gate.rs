//! The gate of the client listener. Every request of every service either passes it or is rejected here.
//!
//! The gate authenticates the caller (by certificate, token or both), looks up the method in the role table
//! and rejects calls that a node without the root cannot serve. Only then does it add a [`ClientIdentity`] to
//! the request's extensions. Services read the caller only from there, so a request that bypassed the gate is
//! unauthenticated.

use std::sync::Arc;
use std::task::{Context, Poll};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::{Faults, Health, HealthState, Impairment};
use eunoe_cluster::telemetry::attribute::Attribute;
use eunoe_cluster::telemetry::trace;
use eunoe_node::residency::transfers::{Recipient, TransferPolicy};
use eunoe_rights::requests::{RequestService, link};
use eunoe_types::{ErrorCode, Retry, Role};
use futures::FutureExt as _;
use futures::future::{BoxFuture, select};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tower::{Layer, Service};

use super::abort::{FrameCheck, until};
use super::methods::{administers_cluster, audit_of, delivers_notices, is_chat, reads_content, works_sealed};
use super::response::{deadline, respond};
use super::status::to_status;
use crate::audit_trail::action::AUTHENTICATE;
use crate::audit_trail::{Trail, trace as audit};
use crate::oidc::{Issuers, TokenError};
use crate::revocation::RevokedCallers;
use crate::telemetry::log_refusal;
use crate::tls::{Authenticated, ClientConnection, ClientIdentity, TenantScope};

/// Returns the roles that may call a method, by its path. `None` if the method does not exist.
pub type Roles = fn(&str) -> Option<&'static [Role]>;

/// Admits callers to the services. A layer for [`crate::serve::client_server`].
#[derive(Clone)]
pub struct Gate {
    issuers: Issuers,
    links: Option<Arc<RequestService>>,
    roles: Roles,
    health: Health,
    readers: TransferPolicy,
    revoked: RevokedCallers,
    faults: Faults,
    trail: Option<Arc<Trail>>,
}

/// An authenticated caller.
struct Caller {
    identity: ClientIdentity,
    /// All parties that receive the response.
    recipients: Vec<Recipient>,
}

impl Caller {
    fn new(identity: ClientIdentity, certified: Option<&ClientIdentity>) -> Self {
        let all = certified.into_iter().chain([&identity]);
        Self {
            recipients: all.map(|one| (one.role, one.country)).collect(),
            identity,
        }
    }
}

impl Gate {
    /// Creates a gate that accepts tokens from `issuers`, and looks up methods in `roles`. Until
    /// `health` reports that the node is serving, only operator calls pass. `readers` holds the permitted
    /// countries and counts reads by country.
    pub fn new(issuers: Issuers, roles: Roles, health: Health, readers: TransferPolicy) -> Self {
        Self {
            issuers,
            links: None,
            roles,
            health,
            readers,
            revoked: RevokedCallers::default(),
            faults: Faults::default(),
            trail: None,
        }
    }

    /// Also refuses revoked keys and tokens, and ends their calls in progress.
    #[must_use]
    pub fn refusing(mut self, revoked: RevokedCallers) -> Self {
        self.revoked = revoked;
        self
    }

    /// Also accepts the tokens of privacy links.
    #[must_use]
    pub fn with_links(mut self, links: Arc<RequestService>) -> Self {
        self.links = Some(links);
        self
    }

    /// Also records privileged calls and refusals.
    #[must_use]
    pub(crate) fn auditing(mut self, trail: Arc<Trail>) -> Self {
        self.trail = Some(trail);
        self
    }

    fn admit<B>(&self, request: &Request<B>) -> Result<Caller, Status> {
        let headers = request.headers();
        let path = request.uri().path();
        let refuse = |error: ApiError, caller: Option<&ClientIdentity>| {
            if let Some(trail) = &self.trail {
                let action = audit_of(path).map_or(AUTHENTICATE, |(name, _)| name);
                trail.count_at_gate(
                    action,
                    caller.map(|it| (it, bearer(headers).ok().flatten())),
                    &error,
                );
            }
            to_status(&error, &self.faults)
        };
        // Authenticate first, so that an unauthenticated caller cannot discover which methods exist.
        let connection = request.extensions().get::<Authenticated<ClientConnection>>();
        let connection = connection.map(|authenticated| &authenticated.identity);
        let mut verified = None;
        let mut caller = self
            .caller(connection, headers, path, &mut verified)
            .map_err(|error| {
                log_refusal(error.reason, &error.message);
                refuse(
                    error,
                    verified
                        .as_ref()
                        .or(connection.and_then(|it| it.certified.as_ref())),
                )
            })?;
        if let Err(error) = self.readers.admit(&caller.recipients) {
            // Otherwise a recipient would keep, for lack of an instrument, the data that it must erase.
            if caller.identity.role != Role::Recipient || !delivers_notices(path) {
                return Err(refuse(error, Some(&caller.identity)));
            }
            caller.identity.is_transfer_blocked = true;
        }
        let roles = (self.roles)(path).ok_or_else(super::status::no_such_method)?;
        self.authorise(&caller, roles, path)
            .map_err(|error| refuse(error, Some(&caller.identity)))?;
        Ok(caller)
    }

    fn authorise(&self, caller: &Caller, roles: &[Role], path: &str) -> ApiResult<()> {
        if !roles.contains(&caller.identity.role) {
            let names: Vec<&str> = roles.iter().map(|role| role.name()).collect();
            let message = format!("this call needs the role {}", names.join(" or "));
            return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
        }
        if caller.identity.role == Role::Operator
            && caller.identity.tenant != TenantScope::Any
            && administers_cluster(path)
        {
            let message =
                "this call concerns all tenants, so it needs an operator's credential for the tenant `*`";
            return Err(ApiError::new(ErrorCode::PermissionDenied, "TENANT", message));
        }
        if let Some(impairment @ Impairment::Suspended { .. }) = self.health.impaired()
            && is_chat(path)
        {
            return Err(without_majority(&impairment));
        }
        if matches!(self.health.get(), HealthState::Starting(_)) && !works_sealed(path) {
            return Err(sealed());
        }
        if reads_content(path) && !caller.identity.is_transfer_blocked {
            self.readers.count(&caller.recipients);
        }
        Ok(())
    }

    fn trace<B>(&self, request: &Request<B>, caller: &Arc<ClientIdentity>) -> Option<Arc<audit::Trace>> {
        let path = request.uri().path();
        let trail = self.trail.as_ref()?;
        let (name, audit) = audit_of(path)?;
        Some(trail.trace(
            path,
            name,
            audit,
            caller,
            bearer(request.headers()).ok().flatten(),
        ))
    }

    fn frame_check(&self, recipients: Vec<Recipient>) -> FrameCheck {
        let readers = self.readers.clone();
        let faults = self.faults.clone();
        Box::new(move || {
            readers
                .admit(&recipients)
                .map_err(|error| to_status(&error, &faults))
        })
    }

    /// Authenticates a caller. If it refuses a genuine token, `verified` gets that token's identity.
    fn caller(
        &self,
        connection: Option<&ClientConnection>,
        headers: &HeaderMap,
        path: &str,
        verified: &mut Option<ClientIdentity>,
    ) -> ApiResult<Caller> {
        let certified = connection.and_then(|connection| connection.certified.as_ref());
        let Some(token) = bearer(headers)? else {
            let certified = certified.ok_or_else(unauthenticated)?;
            self.revoked.check(certified)?;
            return Ok(Caller::new(certified.clone(), None));
        };
        // An invalid token fails the call. There is never a fallback to the certificate.
        let links = self.links.as_ref().filter(|_| token.starts_with(link::PREFIX));
        let mut from_token = match links {
            Some(links) => super::link::identity(links.open_link(token)?, path)?,
            None => self.issuers.verify(token)?,
        };
        from_token.key = certified.and_then(|certified| certified.key);
        let mut refused = |_: &ApiError| *verified = Some(from_token.clone());
        self.revoked.check(&from_token).inspect_err(&mut refused)?;
        if let Some(certified) = certified {
            // A cluster without an issuer accepts no connection without a certificate, and a console has the DPO's.
            let is_console = links.is_some() && certified.role == Role::Dpo;
            let role = if is_console { Role::Subject } else { certified.role };
            covers(
                &ClientIdentity {
                    role,
                    ..certified.clone()
                },
                &from_token,
            )
            .inspect_err(refused)?;
        }
        if let Some(connection) = connection {
            connection.token_verified.cancel();
        }
        // The response goes to the certificate's holder, on behalf of a person who may be in another country.
        Ok(Caller::new(from_token, certified))
    }
}

/// The error for a node without the root. Another node may have it; if none does, `ClusterService` reports
/// why.
fn sealed() -> ApiError {
    ApiError {
        retry: Retry::OtherNode,
        ..ApiError::unavailable("NODE_SEALED", "this node has no root key yet; try another node")
    }
}

/// Fails fast without a quorum. Otherwise each call would time out with no explanation.
fn without_majority(impairment: &Impairment) -> ApiError {
    ApiError {
        retry: Retry::AfterMs(1_000),
        ..ApiError::new(ErrorCode::Unavailable, "VOTERS_SUSPENDED", impairment.to_string())
    }
}

fn unauthenticated() -> ApiError {
    let message = "the call has neither a client certificate nor an `authorization: Bearer` token";
    ApiError::new(ErrorCode::Unauthenticated, "NO_IDENTITY", message)
}

/// Returns the request's bearer token, if it has an authorization header.
fn bearer(headers: &HeaderMap) -> Result<Option<&str>, TokenError> {
    let mut values = headers.get_all(AUTHORIZATION).iter();
    let value = match (values.next(), values.next()) {
        (None, _) => return Ok(None),
        (Some(value), None) => value.to_str().map_err(|_| TokenError::Malformed)?,
        (Some(_), Some(_)) => return Err(TokenError::Malformed),
    };
    match value.split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(Some(token.trim())),
        Some(_) | None => Err(TokenError::Malformed),
    }
}

/// Checks that a token sent with a certificate only narrows what the certificate allows.
fn covers(certified: &ClientIdentity, from_token: &ClientIdentity) -> ApiResult<()> {
    let role = certified.role == from_token.role
        || (certified.role == Role::Platform && matches!(from_token.role, Role::Agent | Role::Subject));
    if !role {
        let message = "the certificate's role does not cover the token's";
        return Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message));
    }
    let tenant = match (&certified.tenant, &from_token.tenant) {
        (TenantScope::Any, _) => true,
        (TenantScope::Name(_), TenantScope::Any) => false,
        (scope @ TenantScope::Name(_), TenantScope::Name(tenant)) => scope.includes(tenant),
    };
    if tenant {
        Ok(())
    } else {
        let message = "the certificate's tenant does not cover the token's";
        Err(ApiError::new(ErrorCode::PermissionDenied, "TENANT", message))
    }
}

impl<S> Layer<S> for Gate {
    type Service = Gated<S>;

    fn layer(&self, inner: S) -> Gated<S> {
        Gated {
            gate: self.clone(),
            inner,
        }
    }
}

/// Services behind the gate.
#[derive(Clone)]
pub struct Gated<S> {
    gate: Gate,
    inner: S,
}

impl<S, B> Service<Request<B>> for Gated<S>
where
    S: Service<Request<B>, Response = Response<Body>>,
    S::Error: Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, S::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<B>) -> Self::Future {
        match self.gate.admit(&request) {
            Ok(Caller { identity, recipients }) => {
                let shared = Arc::new(identity.clone());
                let audited = self.gate.trace(&request, &shared);
                // Remove the token: no service needs it, and so none can log it.
                request.headers_mut().remove(AUTHORIZATION);
                trace::set_on_current(Attribute::Role(identity.role));
                let refusal = (!identity.is_transfer_blocked)
                    .then(|| self.gate.readers.revocation(recipients.clone()))
                    .flatten();
                let check = refusal.is_some().then(|| self.gate.frame_check(recipients));
                let mut revoked = self.gate.revoked.until_refused(shared);
                request.extensions_mut().insert(identity);
                let deadline = deadline(request.headers());
                let faults = self.gate.faults.clone();
                let result = respond(self.inner.call(request), deadline, faults.clone());
                audit::during(audited.clone(), async move {
                    let result = tokio::select! {
                        biased;
                        error = &mut revoked => return Ok(to_status(&error, &faults).into_http()),
                        result = result => result,
                    };
                    let end = match refusal {
                        Some(refusal) => select(revoked, refusal)
                            .map(|first| first.factor_first().0)
                            .boxed(),
                        None => revoked,
                    };
                    let end = end.map(move |error| to_status(&error, &faults)).boxed();
                    result.map(|response| until(response, end, check, audited))
                })
                .boxed()
            }
            Err(status) => std::future::ready(Ok(status.into_http())).boxed(),
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_core::placement::Country;
    use eunoe_types::TenantId;

    use super::*;
    use crate::oidc::tests::{TestIssuer, valid_claims};

    fn identity(role: Role, tenant: &str) -> ClientIdentity {
        let tenant = match tenant {
            "*" => TenantScope::Any,
            name => TenantScope::Name(TenantId::new(name).unwrap()),
        };
        ClientIdentity::new(tenant, role)
    }

    #[test]
    fn a_token_narrows_a_certificate_and_never_widens_it() {
        let reason = |certified: (Role, &str), from_token: (Role, &str)| {
            let covered = covers(
                &identity(certified.0, certified.1),
                &identity(from_token.0, from_token.1),
            );
            covered.err().map(|error| error.reason)
        };
        let acme = |role| (role, "acme");
        assert_eq!(reason((Role::Platform, "*"), acme(Role::Subject)), None);
        assert_eq!(reason(acme(Role::Platform), acme(Role::Agent)), None);
        assert_eq!(reason(acme(Role::Dpo), acme(Role::Dpo)), None);
        assert_eq!(reason(acme(Role::Agent), acme(Role::Platform)), Some("ROLE"));
        assert_eq!(reason((Role::Platform, "*"), acme(Role::Dpo)), Some("ROLE"));
        assert_eq!(
            reason(acme(Role::Platform), (Role::Subject, "other")),
            Some("TENANT")
        );
        assert_eq!(
            reason(acme(Role::Operator), (Role::Operator, "*")),
            Some("TENANT")
        );
    }

    #[test]
    fn certificate_holder_and_token_subject_both_count_as_recipients() {
        let world = TestIssuer::new();
        let readers = TransferPolicy::default();
        let us = Country::from_lower_case("us");
        readers.set_transfers(us.into_iter().collect());
        let gate = Gate::new(
            Issuers::from_iter([world.issuer()]),
            |_| None,
            Health::default(),
            readers.clone(),
        );
        let front_end = ClientIdentity {
            country: us,
            ..identity(Role::Platform, "acme")
        };
        let connection = ClientConnection::new(Some(front_end));
        let mut claims = valid_claims();
        claims["where"] = "de".into();
        let token = format!("Bearer {}", world.token(&claims));
        let headers = HeaderMap::from_iter([(AUTHORIZATION, token.parse().unwrap())]);
        let caller = gate.caller(Some(&connection), &headers, "", &mut None).unwrap();
        assert_eq!(caller.identity.role, Role::Subject);
        readers.count(&caller.recipients);
        assert_eq!(
            readers.take().get(&us),
            Some(&1),
            "the front end counts as a reader too"
        );
        // Calls allowed by the standard contractual clauses end when the clauses are withdrawn.
        readers.set_transfers(Vec::new());
        let refusal = readers.revocation(caller.recipients).unwrap();
        assert_eq!(refusal.now_or_never().unwrap().reason, "TRANSFER");
    }

    #[test]
    fn an_authorization_is_one_bearer_token() {
        let read = |values: &[&'static str]| {
            let mut headers = HeaderMap::new();
            for value in values {
                headers.append(AUTHORIZATION, value.parse().unwrap());
            }
            bearer(&headers).map(|token| token.map(str::to_owned))
        };
        assert_eq!(read(&[]), Ok(None));
        assert_eq!(read(&["Bearer a.b.c"]), Ok(Some("a.b.c".to_owned())));
        assert_eq!(read(&["bearer a.b.c"]), Ok(Some("a.b.c".to_owned())));
        for wrong in [
            &["Basic dTpw"][..],
            &["Bearer"],
            &["a.b.c"],
            &["Bearer a.b.c", "Bearer a.b.c"],
        ] {
            assert_eq!(read(wrong), Err(TokenError::Malformed));
        }
    }
}
