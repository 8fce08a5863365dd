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

use super::{Trail, trust};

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

    fn is_object_of(&mut self, event: &AuditEvent) -> bool {
        let is_tagged = |key: &EventKey| event.people.iter().any(|tag| key.has_made(tag));
        self.people.iter().any(is_tagged)
            || (event.object_type == "account" && event.object_id == hex::encode(self.account("")))
    }
}

/// A tenant, as events name it.
struct Tenant {
    kid: Kid,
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
    /// Validates a request whose caller may read the events of `scope`, or with `None` all events.
    pub(super) async fn new(
        trail: &Trail,
        scope: Option<&TenantId>,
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
        let tenant = scope.map(|name| {
            root()?;
            let kid = trail.tenant(name);
            ApiResult::Ok(Tenant {
                kid: kid.ok_or_else(|| ApiError::not_found("tenant", "no such tenant"))?,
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
                people: trail.people.keys_to_find_events(scope, name).await?,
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
        let equals = |wanted: &str, found: &str| wanted.is_empty() || wanted == found;
        let ended = TimeMs(event.end_ms.max(event.time_ms));
        equals(&self.request.issuer, &event.issuer)
            && equals(&self.request.action, &event.action)
            && equals(&self.request.object_id, &event.object_id)
            && self.since.is_none_or(|since| ended >= since)
            && self.until.is_none_or(|until| TimeMs(event.time_ms) < until)
            && self.user.as_mut().is_none_or(|user| user.is_caller_of(event))
            && self
                .subject
                .as_mut()
                .is_none_or(|subject| subject.is_object_of(event))
            && self
                .tenant
                .as_ref()
                .is_none_or(|tenant| match event.action == trust::ACTION {
                    true => trust::narrow_to_tenant(event, &tenant.in_grants),
                    false => event.tenant == tenant.kid.0[..],
                })
    }
}
