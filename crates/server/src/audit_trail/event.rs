//! An event before it is stored. It has no `String`, so nothing that a caller wrote can get into one.

use eunoe_cluster::api_error::ApiError;
use eunoe_core::placement::Country;
use eunoe_proto::record::{AuditEvent, AuditOutcome};
use eunoe_types::{ErrorCode, Kid, Outcome, Role, TimeMs};

/// Which calls of a method leave an event of their own. Refusals are counted for every method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audit {
    /// None.
    Refusals,
    /// Those of a DPO. For others it is routine, and the access ledger has it.
    ByDpo,
    /// All. A call is refused if its event cannot be written.
    Always,
    /// All. A call runs even if its event cannot be written, because it protects data.
    Urgent,
}

impl Audit {
    /// Whether a call that this role may make is recorded.
    pub fn records(self, role: Role) -> bool {
        match self {
            Self::Refusals => false,
            Self::ByDpo => role == Role::Dpo,
            Self::Always | Self::Urgent => true,
        }
    }
}

/// What a call presented. A visitor's token contributes only its role.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Credential {
    pub(super) role: Option<Role>,
    pub(super) country: Option<&'static str>,
    pub(super) key: Option<[u8; 32]>,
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

/// What a call is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ObjectId {
    Number(u64),
    Id([u8; 16]),
    Hash([u8; 32]),
}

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

/// A call, apart from its time.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Event {
    pub(super) action: &'static str,
    pub(super) ending: Ending,
    pub(super) credential: Credential,
    pub(super) tenant: Option<Kid>,
    pub(super) object: Option<(&'static str, ObjectId)>,
}

impl Event {
    /// Returns the stored form of `count` such calls.
    pub(super) fn stored(self, first: TimeMs, last: TimeMs, count: u64) -> AuditEvent {
        let who = self.credential;
        let hash = |hash: Option<[u8; 32]>| hash.map(Vec::from).unwrap_or_default().into();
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
            user: hash(who.user),
            token: hash(who.token),
            object_type: self.object.map_or("", |(kind, _)| kind).to_owned(),
            object_id: self.object.map_or_else(String::new, |(_, id)| match id {
                ObjectId::Number(number) => number.to_string(),
                ObjectId::Id(id) => hex::encode(id),
                ObjectId::Hash(hash) => hex::encode(hash),
            }),
        }
    }
}
