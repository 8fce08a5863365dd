//! Decides which stored events a listing shows.

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_chat::wire;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_crypto::EventKey;
use eunoe_keyring::Unsealed;
use eunoe_proto::audit::ListAuditEventsRequest;
use eunoe_proto::record::AuditEvent;
use eunoe_types::{Kid, Retry, TenantId, TimeMs, limits};

use super::event::FOREIGN_TENANT;
use super::message::ACCOUNT;
use super::{Trail, action, trust};

const TEXT_BYTES_MAX: usize = 256;
const NAMES_MAX: usize = 64;

pub(super) fn sealed() -> ApiError {
    ApiError {
        retry: Retry::OtherNode,
        ..ApiError::unavailable("NODE_SEALED", "this node has no root key; try another node")
    }
}

/// The pseudonyms under which events can have one name.
struct Pseudonyms {
    name: String,
    root: Arc<Unsealed>,
    /// Those of the people who are stored under it.
    people: Vec<EventKey>,
    /// That of a staff account, for each issuer that an event has named so far.
    accounts: BTreeMap<String, [u8; 32]>,
}

impl Pseudonyms {
    fn account(&mut self, issuer: &str) -> [u8; 32] {
        if let Some(known) = self.accounts.get(issuer) {
            return *known;
        }
        let pseudonym = self.root.account(issuer, &self.name);
        self.accounts.insert(issuer.to_owned(), pseudonym);
        pseudonym
    }

    fn is_caller_of(&mut self, event: &AuditEvent) -> bool {
        if event.user.is_empty() {
            false
        } else if event.issuer.is_empty() {
            // Release 0.3.0 recorded no issuer.
            event.user == self.root.token_subject(&self.name)[..]
        } else {
            event.user == self.account(&event.issuer)[..]
                || self.people.iter().any(|key| event.user == key.caller()[..])
        }
    }

    fn is_tagged_in(&self, event: &AuditEvent) -> bool {
        let is_tagged = |key: &EventKey| event.people.iter().any(|tag| key.has_made(tag));
        self.people.iter().any(is_tagged)
    }

    fn is_object_of(&mut self, event: &AuditEvent) -> bool {
        self.is_tagged_in(event)
            || (event.object_type == ACCOUNT && event.object_id == hex::encode(self.account("")))
    }
}

/// Whose events a listing has.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    /// `None` for all events.
    pub(crate) tenant: Option<&'a TenantId>,
    /// Whether the reader may read all events. Any other must learn nothing about other tenants' credentials.
    pub(crate) may_read_all: bool,
}

/// A tenant, as events name it.
struct Tenant {
    kid: Kid,
    /// Whether it includes the refused attempts of other tenants' credentials.
    with_strangers: bool,
    /// Its name in the events about trust.
    in_grants: String,
}

/// The filters of one request.
pub(super) struct Filter<'a> {
    request: &'a ListAuditEventsRequest,
    tenant: Option<Tenant>,
    user: Option<Pseudonyms>,
    subject: Option<Pseudonyms>,
    names: Vec<Pseudonyms>,
    since: Option<TimeMs>,
    until: Option<TimeMs>,
}

impl<'a> Filter<'a> {
    /// Validates a request.
    pub(super) async fn new(
        trail: &Trail,
        scope: Scope<'_>,
        request: &'a ListAuditEventsRequest,
    ) -> ApiResult<Self> {
        for (field, text, bytes_max) in [
            ("user", &request.user, limits::REFERENCE_BYTES_MAX),
            ("subject", &request.subject, limits::REFERENCE_BYTES_MAX),
            ("issuer", &request.issuer, TEXT_BYTES_MAX),
            ("action", &request.action, TEXT_BYTES_MAX),
            ("object_id", &request.object_id, TEXT_BYTES_MAX),
        ] {
            wire::bounded(field, text, 0, bytes_max)?;
        }
        if !request.action.is_empty() && !action::exists(&request.action) {
            let expected =
                "must be a method such as ExportSubject, or Authenticate, Handshake, Trust, Gap or Various";
            return Err(ApiError::invalid("action", expected));
        }
        if request.names.len() > NAMES_MAX {
            return Err(ApiError::invalid("names", "must be at most 64"));
        }
        for name in &request.names {
            wire::required("names", name, limits::REFERENCE_BYTES_MAX)?;
        }
        let since = wire::optional_time("since_time", request.since_time)?;
        let until = wire::optional_time("until_time", request.until_time)?;
        if since.zip(until).is_some_and(|(since, until)| until <= since) {
            return Err(ApiError::invalid("until_time", "must be after since_time"));
        }
        let root = || trail.shared.keyring.unsealed().map_err(|_| sealed());
        let tenant = scope.tenant.map(|name| {
            root()?;
            let kid = trail.tenant(name);
            ApiResult::Ok(Tenant {
                kid: kid.ok_or_else(|| ApiError::not_found("tenant", "no such tenant"))?,
                with_strangers: scope.may_read_all,
                in_grants: trust::tenant_hash(name),
            })
        });
        let tenant = tenant.transpose()?;
        let pseudonyms = async |name: &str| {
            if name.is_empty() {
                return ApiResult::Ok(None);
            }
            Ok(Some(Pseudonyms {
                name: name.to_owned(),
                root: root()?,
                people: trail.people.keys_to_find_events(scope.tenant, name).await?,
                accounts: BTreeMap::new(),
            }))
        };
        let mut names = Vec::new();
        for name in &request.names {
            names.extend(pseudonyms(name).await?);
        }
        Ok(Self {
            request,
            names,
            tenant,
            user: pseudonyms(&request.user).await?,
            subject: pseudonyms(&request.subject).await?,
            since,
            until,
        })
    }

    /// Returns which of the request's names is that of an event's caller.
    pub(super) fn name_of_caller(&mut self, event: &AuditEvent) -> Option<&str> {
        let position = self.names.iter_mut().position(|it| it.is_caller_of(event))?;
        Some(&self.names[position].name)
    }

    /// Returns whether an event is shown, and removes from it what concerns only other tenants.
    pub(super) fn shows(&mut self, event: &mut AuditEvent) -> bool {
        let equals = |wanted: &str, found: &str| wanted.is_empty() || wanted.eq_ignore_ascii_case(found);
        let ended = TimeMs(event.end_ms.max(event.time_ms));
        (self.request.issuer.is_empty() || self.request.issuer == event.issuer)
            && equals(&self.request.action, &event.action)
            && equals(&self.request.object_id, &event.object_id)
            && self.since.is_none_or(|since| ended >= since)
            && self.until.is_none_or(|until| TimeMs(event.time_ms) < until)
            && self.user.as_mut().is_none_or(|user| user.is_caller_of(event))
            && self
                .subject
                .as_mut()
                .is_none_or(|subject| subject.is_object_of(event))
            && self.is_in_scope(event)
    }

    fn is_in_scope(&self, event: &mut AuditEvent) -> bool {
        let Some(tenant) = &self.tenant else {
            return true;
        };
        if event.action == action::TRUST {
            trust::narrow_to_tenant(event, &tenant.in_grants)
        } else if event.tenant.is_empty() {
            // A revocation for all tenants has none, but can be about this one's person.
            self.subject.as_ref().is_some_and(|it| it.is_tagged_in(event))
        } else {
            event.tenant == tenant.kid.0[..] && (tenant.with_strangers || event.reason != FOREIGN_TENANT)
        }
    }
}
