//! The API's single error type. It names a field and a rule, and never includes content, a reference or a
//! key.

use std::borrow::Cow;

use eunoe_keyring::KeyringError;
use eunoe_raft::ReadError;
use eunoe_types::{ErrorCode, Fault, Outcome, Retry};

use crate::clock::cluster_clock::NoDate;
use crate::groups::{QueryError, RemoteError, SubmitError};

/// Why a call, or one message of a call, failed.
#[derive(Debug)]
pub struct ApiError {
    /// The error class.
    pub code: ErrorCode,
    /// Stable upper-case identifier for programs to match.
    pub reason: &'static str,
    /// Human-readable description.
    pub message: Cow<'static, str>,
    /// Path of the invalid field, if any.
    pub field: Option<String>,
    /// Whether and how to retry.
    pub retry: Retry,
    /// Whether the call may have taken effect.
    pub outcome: Outcome,
    /// If set, the node must shut down.
    pub fault: Option<Fault>,
}

/// The result of an API call.
pub type ApiResult<T> = Result<T, ApiError>;

impl ApiError {
    /// Creates an error for a call that had no effect. A retry would fail again, unless the code is `Unavailable`.
    pub fn new(code: ErrorCode, reason: &'static str, message: impl Into<Cow<'static, str>>) -> Self {
        Self {
            code,
            reason,
            message: message.into(),
            field: None,
            retry: match code == ErrorCode::Unavailable {
                true => Retry::OtherNode,
                false => Retry::Never,
            },
            outcome: Outcome::NoEffect,
            fault: None,
        }
    }

    /// A field violates a rule.
    pub fn invalid(field: impl Into<String>, rule: impl Into<Cow<'static, str>>) -> Self {
        Self {
            field: Some(field.into()),
            ..Self::new(ErrorCode::InvalidArgument, "INVALID_FIELD", rule)
        }
    }

    /// The item does not exist, or the caller may not see it.
    pub fn not_found(field: impl Into<String>, what: &'static str) -> Self {
        Self {
            field: Some(field.into()),
            ..Self::new(ErrorCode::NotFound, "NOT_FOUND", what)
        }
    }

    /// The item's current state does not allow the call.
    pub fn precondition(reason: &'static str, message: &'static str) -> Self {
        Self::new(ErrorCode::FailedPrecondition, reason, message)
    }

    /// A required key is fenced or permanently erased.
    pub fn erased() -> Self {
        Self::precondition("ERASED", "a required key was erased")
    }

    /// A request id was used for a different request.
    pub fn request_id_reused() -> Self {
        let message = "this request id was used for another request";
        Self {
            field: Some("request_id".into()),
            ..Self::new(ErrorCode::AlreadyExists, "REQUEST_ID_REUSED", message)
        }
    }

    /// This node's clock is behind, so data that it accepted now would expire immediately.
    pub fn clock_behind() -> Self {
        let message = "this node's clock is behind the cluster's time, so data accepted now would expire too \
                       early; try another node. If all nodes report this, see `eunoe cluster status`";
        Self {
            retry: Retry::OtherNode,
            ..Self::unavailable("CLOCK_BEHIND", message)
        }
    }

    /// This node is shutting down.
    pub fn stopping() -> Self {
        Self::unavailable("STOPPING", "this node is stopping; resume on another node")
    }

    /// The call cannot be served at the moment.
    pub fn unavailable(reason: &'static str, message: &'static str) -> Self {
        Self {
            retry: Retry::AfterMs(100),
            ..Self::new(ErrorCode::Unavailable, reason, message)
        }
    }

    /// A temporary limit was reached.
    pub fn exhausted(reason: &'static str, message: &'static str, after_ms: u64) -> Self {
        Self {
            retry: Retry::AfterMs(after_ms),
            ..Self::new(ErrorCode::ResourceExhausted, reason, message)
        }
    }

    /// It is unknown whether the call took effect.
    pub fn unknown(message: &'static str) -> Self {
        Self {
            retry: Retry::SameRequestId,
            outcome: Outcome::Unknown,
            ..Self::new(ErrorCode::Unavailable, "OUTCOME_UNKNOWN", message)
        }
    }

    /// Adapts an error that occurred after the call took effect, so that it does not report the call as
    /// having had no effect.
    pub fn after_the_effect(self) -> Self {
        let mut error = self.unknown_if_transient();
        if error.outcome == Outcome::NoEffect {
            error.outcome = Outcome::Partial;
        }
        error
    }

    /// Adapts an error of fetching the result of a request that may be stored, for example by an earlier attempt. A
    /// refusal is then the call's answer, but a transient error must not suggest that nothing is stored.
    pub fn unknown_if_transient(self) -> Self {
        let is_transient = matches!(self.code, ErrorCode::Unavailable | ErrorCode::ResourceExhausted);
        if is_transient && self.fault.is_none() {
            return Self::unknown(
                "the call is complete or nearly so, but this node cannot return its result now",
            );
        }
        self
    }

    /// Marks the error as that of a partly completed call. `done` describes what was completed and how to
    /// continue.
    pub fn partial(self, done: &str) -> Self {
        Self {
            outcome: Outcome::Partial,
            message: format!("{done}: {}", self.message).into(),
            ..self
        }
    }

    /// A bug, or a failure of this node that changed nothing.
    pub fn internal(message: &'static str) -> Self {
        Self::new(ErrorCode::Internal, "INTERNAL", message)
    }

    /// Prefixes the error's field path with `prefix`.
    pub fn within(mut self, prefix: &str) -> Self {
        self.field = self.field.map(|field| format!("{prefix}.{field}"));
        self
    }
}

impl From<Fault> for ApiError {
    fn from(fault: Fault) -> Self {
        Self {
            fault: Some(fault),
            outcome: Outcome::Unknown,
            ..Self::new(
                ErrorCode::Unavailable,
                "NODE_FAULT",
                "this node failed and is shutting down; try another node",
            )
        }
    }
}

impl From<KeyringError> for ApiError {
    fn from(error: KeyringError) -> Self {
        match error {
            KeyringError::Sealed | KeyringError::LeaseOver | KeyringError::StaleRoot => Self::unavailable(
                "NODE_SEALED",
                "this node holds no usable keys; try another node. If all nodes report this, too few \
                 voters are running or an operator sealed the cluster",
            ),
            KeyringError::Behind => Self::unavailable(
                "NODE_BEHIND",
                "this node has not yet applied a key that the call needs; try again",
            ),
            KeyringError::DayOver => Self::clock_behind(),
            KeyringError::NameTaken => Self::precondition(
                "ERASURE_UNDER_WAY",
                "the name was erased and reused too often; it becomes available once one of its erasures \
                 is REKEYED",
            ),
            KeyringError::Fault(fault) => fault.into(),
            KeyringError::Key(_) => Self::exhausted("KEY_MEMORY", "key memory is full", 1_000),
            KeyringError::WrongRoot | KeyringError::Seal(_) => Self::internal("keyring operation failed"),
        }
    }
}

impl From<NoDate> for ApiError {
    fn from(error: NoDate) -> Self {
        match error {
            NoDate::Behind => Self::clock_behind(),
            NoDate::Unconfirmed => Self {
                retry: Retry::OtherNode,
                ..Self::unavailable(
                    "CLOCK_UNCONFIRMED",
                    "this node's clock is months ahead of the cluster's confirmed time; try another node. \
                     If all nodes report this, see `eunoe cluster status`",
                )
            },
        }
    }
}

impl From<ReadError> for ApiError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Timeout => Self::unavailable("NO_QUORUM", "no majority confirmed the read in time"),
            ReadError::Overloaded => Self::exhausted("OVERLOADED", "too many reads are waiting", 50),
            ReadError::Stopped => Self::unavailable("STOPPING", "this node is stopping"),
        }
    }
}

impl From<RemoteError> for ApiError {
    fn from(error: RemoteError) -> Self {
        match error {
            RemoteError::Read(error) => error.into(),
            RemoteError::Sealed => KeyringError::Sealed.into(),
            RemoteError::Split => {
                Self::unavailable("GROUP_SPLIT", "a data group was split during the call; try again")
            }
            // Loading waits for an operator, and can take hours.
            RemoteError::Unloaded => Self {
                retry: Retry::Never,
                ..Self::unavailable(
                    "RESTORE_IN_PROGRESS",
                    "some data groups are being restored or recovered, and are not loaded yet; `eunoe cluster status` shows them",
                )
            },
            RemoteError::Malformed => Self::unavailable(
                "REPLICA_DAMAGED",
                "the node that stores the data returned damaged rows; try again",
            ),
        }
    }
}

impl From<QueryError> for ApiError {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Fault(fault) => fault.into(),
            QueryError::Remote(error) => error.into(),
        }
    }
}

impl From<SubmitError> for ApiError {
    fn from(error: SubmitError) -> Self {
        match error {
            SubmitError::Overloaded => Self::exhausted("OVERLOADED", "too many writes are waiting", 100),
            SubmitError::NoLeader => Self::unavailable("NO_LEADER", "no leader accepted the write in time"),
            SubmitError::Unknown => Self::unknown("the write may or may not take effect"),
            SubmitError::Stopped => Self::unavailable("STOPPING", "this node is stopping"),
            SubmitError::Unloaded => RemoteError::Unloaded.into(),
            SubmitError::OtherNode => Self {
                retry: Retry::OtherNode,
                ..Self::unavailable(
                    "ASK_ANOTHER_NODE",
                    "this node is suspended, or would be readmitting itself; use a node that is not \
                     suspended, or the control group's leader if all are",
                )
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_error_after_the_effect_says_that_nothing_changed() {
        let refusal = ApiError::erased().after_the_effect();
        assert_eq!((refusal.reason, refusal.outcome), ("ERASED", Outcome::Partial));
        let transient = ApiError::from(KeyringError::Sealed).after_the_effect();
        assert_eq!(transient.outcome, Outcome::Unknown);
    }

    #[test]
    fn a_refused_repeat_has_no_effect() {
        assert_eq!(
            ApiError::erased().unknown_if_transient().outcome,
            Outcome::NoEffect
        );
        let transient = ApiError::from(KeyringError::Sealed).unknown_if_transient();
        assert_eq!(transient.outcome, Outcome::Unknown);
    }
}
