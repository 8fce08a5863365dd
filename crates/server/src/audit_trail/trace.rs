//! Follows one call from the gate to the end of its response. The gate makes its trace the current one whenever the
//! call is polled, so that the handler's request, response and errors reach it without being passed along.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::record::AuditOutcome;
use eunoe_types::{ErrorCode, Kid, Retry, Role, TenantId, TimeMs};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use prost_reflect::{DynamicMessage, MethodDescriptor};
use sha2::{Digest as _, Sha256};

use super::event::{Audit, Credential, Ending, Event, ObjectId, ending};
use super::{Trail, message};
use crate::descriptors;
use crate::tls::{ClientIdentity, TenantScope};

tokio::task_local! {
    static CURRENT: Option<Arc<Trace>>;
}

/// The reason of a stream that its caller has left before its end.
const STREAMING: &str = "CANCELLED";
/// The reason of a call that has succeeded, but whose erasure the brake holds.
const BRAKED: &str = "BRAKED";

/// What is known of a call so far.
#[derive(Default)]
struct Found {
    tenant: Option<TenantId>,
    /// The tenant's key id before the call, which may erase it.
    kid: Option<Kid>,
    object: Option<(&'static str, ObjectId)>,
    /// The call's number in the spool, and its start.
    started: Option<(u64, TimeMs)>,
    ending: Ending,
}

/// A call that has an event of its own.
struct Privileged {
    method: MethodDescriptor,
    credential: Credential,
    is_urgent: bool,
}

/// A call that has passed the gate. A privileged one gets its event when this is dropped.
pub(crate) struct Trace {
    trail: Arc<Trail>,
    action: &'static str,
    caller: Arc<ClientIdentity>,
    privileged: Option<Box<Privileged>>,
    found: Mutex<Found>,
}

impl Trail {
    fn credential(&self, caller: &ClientIdentity, token: Option<&str>) -> Credential {
        let presented = Credential {
            role: Some(caller.role),
            key: caller.key,
            ..Credential::default()
        };
        if caller.role == Role::Subject {
            // A certificate with a visitor's token is the platform's or the console's.
            return presented;
        }
        let subject = caller.subject.as_deref().filter(|_| caller.by_token);
        let user = subject.and_then(|subject| self.user(subject));
        let token = token.filter(|_| caller.by_token && user.is_none());
        let token = token.map(|token| Sha256::digest(token).into());
        Credential {
            user,
            token,
            ..presented
        }
        .declaring(caller.country)
    }

    fn own_tenant(&self, caller: &ClientIdentity) -> Option<Kid> {
        match &caller.tenant {
            TenantScope::Name(name) => self.tenant(name),
            TenantScope::Any => None,
        }
    }

    /// Counts an error of the gate, if it is a refusal. `caller` is what has been authenticated.
    pub(crate) fn count_at_gate(
        &self,
        action: &'static str,
        caller: Option<(&ClientIdentity, Option<&str>)>,
        error: &ApiError,
    ) {
        let ending = ending(error);
        if ending.0 == AuditOutcome::Denied {
            self.count(Event {
                // Otherwise anyone could fill the counters.
                action: caller.map_or("Authenticate", |_| action),
                ending,
                credential: caller
                    .map(|(it, token)| self.credential(it, token))
                    .unwrap_or_default(),
                tenant: caller.and_then(|(it, _)| self.own_tenant(it)),
                object: None,
            });
        }
    }

    /// Starts to follow a call of the method with this path. Unless it is privileged, this does no further work.
    pub(crate) fn trace(
        self: &Arc<Self>,
        path: &str,
        action: &'static str,
        audit: Audit,
        caller: &Arc<ClientIdentity>,
        token: Option<&str>,
    ) -> Arc<Trace> {
        let method = audit
            .records(caller.role)
            .then(|| descriptors::method(path))
            .flatten();
        let privileged = method.map(|method| Privileged {
            method,
            credential: self.credential(caller, token),
            is_urgent: audit == Audit::Urgent,
        });
        Arc::new(Trace {
            trail: Arc::clone(self),
            action,
            caller: Arc::clone(caller),
            privileged: privileged.map(Box::new),
            found: Mutex::default(),
        })
    }
}

impl Trace {
    fn found(&self) -> MutexGuard<'_, Found> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn event(&self, found: &Found) -> Event {
        let credential = self.privileged.as_ref().map(|it| it.credential);
        let named = found
            .tenant
            .as_ref()
            .map(|name| found.kid.or_else(|| self.trail.tenant(name)));
        Event {
            action: self.action,
            ending: found.ending,
            credential: credential.unwrap_or_else(|| self.trail.credential(&self.caller, None)),
            tenant: named.unwrap_or_else(|| self.trail.own_tenant(&self.caller)),
            object: found.object.filter(|_| self.caller.role != Role::Subject),
        }
    }

    /// Records that the response has reached its end.
    pub(crate) fn succeed(&self) {
        if self.privileged.is_some() {
            let ending = &mut self.found().ending;
            if *ending == (AuditOutcome::Unspecified, STREAMING) {
                *ending = (AuditOutcome::Success, "");
            }
        }
    }
}

impl Drop for Trace {
    fn drop(&mut self) {
        if self.privileged.is_none() {
            return;
        }
        let found = self.found();
        match found.started {
            Some((call, started)) => self.trail.end(call, self.event(&found), started),
            None => self.trail.count(self.event(&found)),
        }
    }
}

fn current() -> Option<Arc<Trace>> {
    CURRENT.try_with(Clone::clone).ok().flatten()
}

/// Makes a trace the current one for a future.
pub(crate) fn during<F: Future>(trace: Option<Arc<Trace>>, future: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(trace, future)
}

/// Makes a trace the current one for a closure.
pub(crate) fn within<T>(trace: Option<Arc<Trace>>, work: impl FnOnce() -> T) -> T {
    CURRENT.sync_scope(trace, work)
}

/// Notes the tenant that a request names, where its credential does not imply it.
pub(crate) fn note_tenant(tenant: &TenantId) {
    if let Some(trace) = current() {
        trace.found().tenant.get_or_insert_with(|| tenant.clone());
    }
}

/// Notes an error of the current call, or of an item in it.
pub(crate) fn note_error(error: &ApiError) {
    let Some(trace) = current() else { return };
    let mut found = trace.found();
    let (outcome, reason) = ending(error);
    if trace.privileged.is_some() {
        // A stream that has responded may have had an effect. A unary call's outcome is final.
        found.ending = match found.ending {
            (AuditOutcome::Unspecified, STREAMING) => (AuditOutcome::Unspecified, reason),
            (AuditOutcome::Unspecified, "") => (outcome, reason),
            known => known,
        };
    } else if outcome == AuditOutcome::Denied || error.code == ErrorCode::Unauthenticated {
        // A revocation ends a stream with an unknown outcome.
        found.ending = (AuditOutcome::Denied, reason);
        trace.trail.count(trace.event(&found));
    }
}

/// Writes the event of a privileged call before it runs. Visitors can call without limit, so theirs are only counted.
pub(crate) fn note_request(encode: impl FnOnce() -> Vec<u8>) -> Option<BoxFuture<'static, ApiResult<()>>> {
    let trace = current()?;
    let call = trace.privileged.as_ref()?;
    let mut found = trace.found();
    let trail = Arc::clone(&trace.trail);
    let is_urgent = call.is_urgent;
    if let Ok(request) = DynamicMessage::decode(call.method.input(), &encode()[..]) {
        found.tenant = message::tenant(&request);
        found.object = message::object(&request);
        found.kid = found.tenant.as_ref().and_then(|name| trail.tenant(name));
    }
    if trace.caller.role == Role::Subject {
        return None;
    }
    let now = trail.now();
    found.started = Some((trail.start(trace.event(&found), now), now));
    let unavailable = || ApiError {
        retry: Retry::OtherNode,
        ..ApiError::unavailable(
            "AUDIT_UNAVAILABLE",
            "this node cannot write the call's audit event; try another node",
        )
    };
    Some(
        async move {
            (trail.sync().await || is_urgent)
                .then_some(())
                .ok_or_else(unavailable)
        }
        .boxed(),
    )
}

/// Notes the response of a privileged call, or with `None` the start of its stream.
pub(crate) fn note_response(encode: impl FnOnce() -> Option<Vec<u8>>) {
    let Some(trace) = current() else { return };
    let Some(call) = &trace.privileged else { return };
    let mut found = trace.found();
    let Some(encoded) = encode() else {
        found.ending = (AuditOutcome::Unspecified, STREAMING);
        return;
    };
    let response = DynamicMessage::decode(call.method.output(), &encoded[..]).ok();
    found.object = response.as_ref().and_then(message::object).or(found.object);
    let is_braked = response.as_ref().is_some_and(message::is_braked);
    found.ending = (AuditOutcome::Success, if is_braked { BRAKED } else { "" });
}
