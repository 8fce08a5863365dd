//! Follows one call from the gate to the end of its response. The gate makes its trace the current one whenever the
//! call is polled, so that the handler's request, response and errors reach it without being passed along.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_crypto::EventKey;
use eunoe_proto::record::{AuditOutcome, AuditValue};
use eunoe_types::{ErasureId, ErrorCode, Kid, Retry, Role, TenantId, TimeMs};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use prost_reflect::{DynamicMessage, MethodDescriptor};

use super::action::AUTHENTICATE;
use super::event::{
    Audit, Credential, Details, Ending, Event, FOREIGN_TENANT, Object, ObjectId, Recording, ending,
};
use super::pseudonyms::{TokenHash, tag, token_hash};
use super::trail::Call;
use super::{Trail, message, values};
use crate::descriptors;
use crate::tls::ClientIdentity;

tokio::task_local! {
    static CURRENT: Option<Arc<Trace>>;
}

/// The reason of a stream that its caller has left before its end.
const STREAMING: &str = "CANCELLED";
/// The reason of a call that has succeeded, but whose erasure the brake holds.
const BRAKED: &str = "BRAKED";
/// The most people that an event names. Bulk calls take pages of this size.
const PEOPLE_MAX: usize = 64;

/// What is known of a call so far.
#[derive(Default)]
struct Found {
    tenant: Option<TenantId>,
    /// The tenant's key id before the call, which may erase it.
    kid: Option<Kid>,
    object: Option<Object>,
    /// The reference that the request names, until this node finds its key. The call may create it.
    untagged: Option<String>,
    /// The references that the request lists. The call may create their keys too.
    listed: BTreeSet<String>,
    details: Details,
    /// The people, or keys of a person, for whose tags the event has no room.
    left_out: usize,
    /// Values that count only if the call succeeds.
    unvalidated: Vec<AuditValue>,
    /// The hash of a read's filters.
    filters: [u8; 32],
    has_removed: bool,
    /// Why the erasure that a response returns is deferred.
    deferral: &'static str,
    /// Set once the request is decoded.
    call: Option<Call>,
    ending: Ending,
}

impl Found {
    fn tag(&mut self, keys: &[EventKey]) {
        let room = PEOPLE_MAX.saturating_sub(self.details.people.len());
        self.details.people.extend(keys.iter().take(room).filter_map(tag));
        self.left_out += keys.len().saturating_sub(room);
    }
}

/// A call that can have an event of its own.
struct Privileged {
    method: MethodDescriptor,
    credential: Credential,
    recording: Recording,
}

/// A call that has passed the gate. A privileged one gets its event when this is dropped.
pub(crate) struct Trace {
    trail: Arc<Trail>,
    action: &'static str,
    caller: Arc<ClientIdentity>,
    /// That of an agent, who may have no other pseudonym.
    token: Option<TokenHash>,
    privileged: Option<Box<Privileged>>,
    found: Mutex<Found>,
}

impl Trail {
    fn own_tenant(&self, caller: &ClientIdentity) -> Option<Kid> {
        caller.tenant.name().and_then(|name| self.tenant(name))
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
                action: caller.map_or(AUTHENTICATE, |_| action),
                ending,
                credential: caller
                    .map(|(it, token)| self.credential(it, token.map(token_hash)))
                    .unwrap_or_default(),
                tenant: caller.and_then(|(it, _)| self.own_tenant(it)),
                object: None,
            });
        }
    }

    /// Starts to follow a call of the method with this path. Unless it is privileged, this looks up no key.
    pub(crate) fn trace(
        self: &Arc<Self>,
        path: &str,
        action: &'static str,
        audit: Audit,
        caller: &Arc<ClientIdentity>,
        token: Option<&str>,
    ) -> Arc<Trace> {
        let privileged = audit.recording(caller.role).and_then(|recording| {
            Some(Privileged {
                method: descriptors::method(path)?,
                credential: self.credential(caller, token.map(token_hash)),
                recording,
            })
        });
        Arc::new(Trace {
            trail: Arc::clone(self),
            action,
            caller: Arc::clone(caller),
            token: token.filter(|_| caller.role == Role::Agent).map(token_hash),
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
        let credential = self.privileged.as_ref().map(|it| it.credential.clone());
        // Another tenant's listing hides only this refusal, so any other event stays with the caller's tenant.
        let named = found
            .tenant
            .as_ref()
            .filter(|name| self.caller.tenant.includes(name) || found.ending.1 == FOREIGN_TENANT)
            .map(|name| found.kid.or_else(|| self.trail.tenant(name)));
        // A visitor's case or erasure would still identify them after their tag has ended.
        let object = match self.caller.role {
            Role::Subject => found.call.map(|_| (message::PERSON, ObjectId::Implied)),
            Role::Platform | Role::Agent | Role::Dpo | Role::Auditor | Role::Operator | Role::Recipient => {
                found.object.clone()
            }
        };
        Event {
            action: self.action,
            ending: found.ending,
            credential: credential.unwrap_or_else(|| self.trail.credential(&self.caller, self.token)),
            tenant: named.unwrap_or_else(|| self.trail.own_tenant(&self.caller)),
            object,
        }
    }

    /// Returns the keys of a person in the call's tenant, if this node has them and the caller acts for it.
    fn keys_of(&self, found: &Found, subject: &str) -> Vec<EventKey> {
        let tenant = found.tenant.as_ref().or(self.caller.tenant.name());
        let tenant = tenant.filter(|name| self.caller.tenant.includes(name));
        tenant
            .and_then(|tenant| self.trail.people.keys_to_tag(tenant, subject).ok())
            .unwrap_or_default()
    }

    /// Tags the person whom the request names, if this node now has their key.
    fn tag_person(&self, found: &mut Found) {
        let Some(subject) = &found.untagged else { return };
        let keys = self.keys_of(found, subject);
        if !keys.is_empty() {
            found.tag(&keys);
            found.untagged = None;
        }
    }

    /// Tags the people whom a response lists.
    fn tag_listed(&self, response: &DynamicMessage, found: &mut Found) {
        for subject in message::listed_people(response) {
            match found.details.people.len() < PEOPLE_MAX {
                true => found.tag(&self.keys_of(found, &subject)),
                false => found.left_out += 1,
            }
        }
    }

    fn read_request(&self, request: &DynamicMessage, found: &mut Found) {
        found.tenant = message::tenant(request);
        found.kid = found.tenant.as_ref().and_then(|name| self.trail.tenant(name));
        found.object = Some(message::object_of_request(
            request,
            self.caller.tenant.name().is_some(),
        ));
        found.untagged = match self.caller.role == Role::Subject {
            true => self.caller.subject.clone(),
            false => message::person(request),
        };
        found.listed = BTreeSet::from_iter(message::listed_people(request));
        found.details.values = values::of_request(request);
        found.unvalidated = values::public_texts(request);
        // Before the call, which may erase them.
        self.tag_person(found);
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
        let Some(privileged) = &self.privileged else {
            return;
        };
        let mut found = std::mem::take(&mut *self.found());
        let outcome = found.ending.0;
        let has_succeeded = outcome == AuditOutcome::Success;
        let is_routine = match privileged.recording {
            _ if outcome == AuditOutcome::Denied => false,
            Recording::Before | Recording::BeforeIfPossible | Recording::After => false,
            Recording::AfterRemoval => {
                outcome == AuditOutcome::Failure || (has_succeeded && !found.has_removed)
            }
            Recording::AfterNewRead => {
                !has_succeeded || !self.trail.is_new_read(&privileged.credential, found.filters)
            }
        };
        if is_routine {
            return;
        }
        self.tag_person(&mut found);
        for subject in std::mem::take(&mut found.listed) {
            // One key finds a person, so that everyone has room.
            let keys = self.keys_of(&found, &subject);
            found.tag(&keys[..keys.len().min(1)]);
        }
        let event = self.event(&found);
        if has_succeeded {
            found.details.values.append(&mut found.unvalidated);
        }
        if found.left_out > 0 {
            let left_out = values::value("result.untagged_people", found.left_out);
            found.details.values.push(left_out);
        }
        match found.call {
            Some(call) => self.trail.end(call, event, found.details),
            None => self.trail.count(event),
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

/// Notes whose tokens are revoked: the people who are stored under the name, or else the staff account with this
/// pseudonym. A pseudonym of the name would outlast those people's erasure.
pub(crate) fn note_account(people: &[EventKey], pseudonym: [u8; 32]) {
    let Some(trace) = current() else { return };
    let mut found = trace.found();
    found.tag(people);
    let id = match people.is_empty() {
        true => ObjectId::Hash(pseudonym),
        false => ObjectId::Implied,
    };
    found.object = Some((message::ACCOUNT, id));
}

/// Notes people whom a call concerns, although neither its request nor its response names them.
pub(crate) fn note_people(people: &[EventKey]) {
    if let Some(trace) = current() {
        trace.found().tag(people);
    }
}

/// Notes the erasure that a failed call has recorded or may have started. An error does not have its id.
pub(crate) fn note_erasure(id: ErasureId) {
    if let Some(trace) = current() {
        trace.found().object = Some((message::ERASURE, ObjectId::Id(id.0)));
    }
}

/// Notes why the erasure that a call returns is deferred, because its success would otherwise mean a fence.
pub(crate) fn note_deferral(why: &ApiError) {
    if let Some(trace) = current() {
        trace.found().deferral = why.reason;
    }
}

/// Notes the backup sets that a call has written. Its stream of responses does not pass the trace.
pub(crate) fn note_backup_sets(names: &[String]) {
    let Some((trace, first)) = current().zip(names.first()) else {
        return;
    };
    let mut found = trace.found();
    found.object = Some(("backup_set", ObjectId::Name(first.clone())));
    found
        .details
        .values
        .push(values::value("result.sets", names.join(" ")));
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

/// Notes the request of a privileged call. If its event is written before it runs, returns the wait for that.
pub(crate) fn note_request(encode: &dyn Fn() -> Vec<u8>) -> Option<BoxFuture<'static, ApiResult<()>>> {
    let trace = current()?;
    let privileged = trace.privileged.as_ref()?;
    let recording = privileged.recording;
    let mut found = trace.found();
    let trail = Arc::clone(&trace.trail);
    if let Ok(request) = DynamicMessage::decode(privileged.method.input(), &encode()[..]) {
        trace.read_request(&request, &mut found);
        if recording == Recording::AfterNewRead {
            found.filters = message::hash_without_cursor(request);
        }
    }
    let call = trail.new_call(recording, trace.caller.role);
    found.call = Some(call);
    let runs_anyway = match recording {
        Recording::Before => false,
        Recording::BeforeIfPossible => true,
        Recording::After | Recording::AfterRemoval | Recording::AfterNewRead => return None,
    };
    let event = trace.event(&found);
    trail.start(
        call,
        event.stored_with(found.details.clone(), call.started, TimeMs(0)),
    );
    let unavailable = || ApiError {
        retry: Retry::OtherNode,
        ..ApiError::unavailable(
            "AUDIT_UNAVAILABLE",
            "this node cannot write the call's audit event; try another node",
        )
    };
    Some(
        async move {
            (trail.sync().await || runs_anyway)
                .then_some(())
                .ok_or_else(unavailable)
        }
        .boxed(),
    )
}

/// Notes the response of a privileged call, or with `None` the start of its stream.
pub(crate) fn note_response(encode: &dyn Fn() -> Option<Vec<u8>>) {
    let Some(trace) = current() else { return };
    let Some(call) = &trace.privileged else { return };
    let mut found = trace.found();
    // The handler has passed a barrier, so a node that lagged now has the person.
    trace.tag_person(&mut found);
    let Some(encoded) = encode() else {
        found.ending = (AuditOutcome::Unspecified, STREAMING);
        return;
    };
    found.ending = (AuditOutcome::Success, found.deferral);
    let Ok(response) = DynamicMessage::decode(call.method.output(), &encoded[..]) else {
        return;
    };
    if let Some(object) = message::object(&response) {
        found.object = Some(object);
    }
    trace.tag_listed(&response, &mut found);
    found.details.values.extend(values::of_response(&response));
    found.has_removed = values::has_removed(&response);
    if message::is_braked(&response) {
        found.ending.1 = BRAKED;
    }
}
