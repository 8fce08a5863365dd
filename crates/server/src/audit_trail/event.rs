//! An event before it is stored.

use std::sync::Arc;

use eunoe_cluster::api_error::ApiError;
use eunoe_core::placement::Country;
use eunoe_proto::record::{AuditEvent, AuditOutcome, AuditValue};
use eunoe_types::{ErrorCode, Kid, Outcome, Role, TimeMs};

/// Which calls of a method leave an event of their own. Refusals are counted for every method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audit {
    /// None.
    Refusals,
    /// Those of a DPO. For others it is routine, and the access ledger has it.
    ByDpo,
    /// Those of a DPO, and any other that erases or removes data.
    ByEffect,
    /// All but repetitions. Otherwise a reader who follows the events would never run out of their own.
    Reads,
    /// All. A call is refused if its event cannot be written.
    Always,
    /// All. A call runs even if its event cannot be written, because it protects data.
    Urgent,
}

/// When the event of one call is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recording {
    /// Before the call runs, which it does not without the event.
    Before,
    /// Before the call runs, which it also does without the event.
    BeforeIfPossible,
    /// After the call. Visitors can call without limit, so they cause no wait for the disk.
    After,
    /// After the call, unless it is known to have removed nothing.
    AfterRemoval,
    /// After the call, if it succeeded and the same credential has not just made it.
    AfterNewRead,
}

impl Audit {
    /// Whether a call that this role may make can have an event of its own.
    pub fn records(self, role: Role) -> bool {
        self.recording(role).is_some()
    }

    pub(super) fn recording(self, role: Role) -> Option<Recording> {
        match self {
            Self::ByDpo | Self::ByEffect if role == Role::Dpo => Some(Recording::Before),
            Self::Refusals | Self::ByDpo => None,
            Self::ByEffect => Some(Recording::AfterRemoval),
            Self::Reads => Some(Recording::AfterNewRead),
            Self::Always | Self::Urgent if role == Role::Subject => Some(Recording::After),
            Self::Always => Some(Recording::Before),
            Self::Urgent => Some(Recording::BeforeIfPossible),
        }
    }
}

/// What a call presented. A visitor's token contributes only its role.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Credential {
    pub(super) role: Option<Role>,
    pub(super) country: Option<&'static str>,
    pub(super) key: Option<[u8; 32]>,
    /// From the configuration, not from the token.
    pub(super) issuer: Option<Arc<str>>,
    pub(super) user: Option<[u8; 32]>,
    pub(super) token: Option<[u8; 32]>,
}

impl Credential {
    pub(super) fn declaring(self, country: Option<Country>) -> Self {
        Self {
            country: country.map(Country::code),
            ..self
        }
    }
}

/// The id of what a call is about. None has text that a caller wrote.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ObjectId {
    /// The cluster, the event's tenant, or the person whose tag it has.
    Implied,
    Number(u64),
    Id([u8; 16]),
    Hash([u8; 32]),
    /// A name that the node has made.
    Name(String),
}

/// What a call is about: a kind and an id.
pub(super) type Object = (&'static str, ObjectId);

/// The reason of a call that names a tenant for which its credential may not act.
pub(crate) const FOREIGN_TENANT: &str = "TENANT";

/// How a call ended, with the reason of its error.
pub(super) type Ending = (AuditOutcome, &'static str);

/// Returns how an error ends a call.
pub(super) fn ending(error: &ApiError) -> Ending {
    let is_denied = matches!(
        error.code,
        ErrorCode::Unauthenticated | ErrorCode::PermissionDenied | ErrorCode::FailedPrecondition
    );
    let outcome = match error.outcome {
        Outcome::NoEffect if is_denied => AuditOutcome::Denied,
        Outcome::NoEffect => AuditOutcome::Failure,
        Outcome::Partial | Outcome::Unknown => AuditOutcome::Unspecified,
    };
    (outcome, error.reason)
}

/// What calls that are counted together have in common.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Event {
    pub(super) action: &'static str,
    pub(super) ending: Ending,
    pub(super) credential: Credential,
    pub(super) tenant: Option<Kid>,
    pub(super) object: Option<Object>,
}

/// What only the event of a single call has.
#[derive(Clone, Default)]
pub(super) struct Details {
    /// The tags of the people whom it was about.
    pub(super) people: Vec<Vec<u8>>,
    pub(super) values: Vec<AuditValue>,
}

impl Event {
    /// Returns the stored form of `count` such calls.
    pub(super) fn stored(self, first: TimeMs, last: TimeMs, count: u64) -> AuditEvent {
        let who = self.credential;
        let hash = |hash: Option<[u8; 32]>| hash.map(Vec::from).unwrap_or_default().into();
        let (object_type, object_id) = self.object.unwrap_or(("", ObjectId::Implied));
        AuditEvent {
            time_ms: first.0,
            end_ms: last.0,
            count,
            action: self.action.to_owned(),
            outcome: self.ending.0.into(),
            reason: self.ending.1.to_owned(),
            role: who.role.map_or("", Role::name).to_owned(),
            country: who.country.unwrap_or_default().to_owned(),
            tenant: self.tenant.map(|kid| kid.0.to_vec()).unwrap_or_default().into(),
            key: hash(who.key),
            issuer: who.issuer.as_deref().unwrap_or_default().to_owned(),
            user: hash(who.user),
            token: hash(who.token),
            object_type: object_type.to_owned(),
            object_id: match object_id {
                ObjectId::Implied => String::new(),
                ObjectId::Number(number) => number.to_string(),
                ObjectId::Id(id) => hex::encode(id),
                ObjectId::Hash(hash) => hex::encode(hash),
                ObjectId::Name(name) => name,
            },
            people: Vec::new(),
            values: Vec::new(),
        }
    }

    /// Returns the stored form of one call.
    pub(super) fn stored_with(self, details: Details, started: TimeMs, ended: TimeMs) -> AuditEvent {
        AuditEvent {
            people: details.people.into_iter().map(Into::into).collect(),
            values: details.values,
            ..self.stored(started, ended, 1)
        }
    }
}
