//! The SDK's error type, decoded from `google.rpc` error details. It never contains message content.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use eunoe_types::{ErrorCode, Outcome, Retry};
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, RpcStatusExt as _, StatusExt as _};

/// The domain of the server's `ErrorInfo`. A status without it comes from the transport or a proxy.
const DOMAIN: &str = "eunoe";
const INTERRUPTED: &str = "INTERRUPTED";

/// Describes why a call failed, and whether to retry it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientError {
    /// The error class.
    pub code: ErrorCode,
    /// Stable reason, for example `CONVERSATION_CLOSED`.
    pub reason: Cow<'static, str>,
    /// The request field that was rejected, if any.
    pub field: Option<String>,
    /// Whether and how to retry.
    pub retry: Retry,
    /// Whether the call may have taken effect.
    pub outcome: Outcome,
    message: Cow<'static, str>,
    /// Whether the reason came from a node of the cluster.
    is_from_node: bool,
}

impl fmt::Display for ClientError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.reason)?;
        if let Some(field) = &self.field {
            write!(f, " ({field})")?;
        }
        write!(f, ": {}", self.message)?;
        match self.outcome {
            Outcome::Unknown => f.write_str("; it may or may not have taken effect"),
            // For a partial outcome, the message already lists the completed work.
            Outcome::NoEffect | Outcome::Partial => Ok(()),
        }
    }
}

impl std::error::Error for ClientError {}

impl ClientError {
    fn local(code: ErrorCode, reason: &'static str, message: impl Into<Cow<'static, str>>) -> Self {
        let retry = Retry::Never;
        let outcome = Outcome::NoEffect;
        Self {
            code,
            reason: reason.into(),
            field: None,
            retry,
            outcome,
            message: message.into(),
            is_from_node: false,
        }
    }

    /// A node has recorded an erasure, and deferred it.
    pub(crate) fn deferred(reason: String, message: &str, erasure: &str) -> Self {
        Self {
            reason: reason.into(),
            outcome: Outcome::Partial,
            is_from_node: true,
            ..Self::local(
                ErrorCode::FailedPrecondition,
                "",
                format!("{message}; its id is {erasure}"),
            )
        }
    }

    /// The context's certificates, keys or addresses are unusable.
    pub(crate) fn bad_context(message: impl Into<Cow<'static, str>>) -> Self {
        Self::local(ErrorCode::InvalidArgument, "BAD_CONTEXT", message)
    }

    /// Accounts for the call's earlier attempts. A refusal does not undo what they may have done.
    pub(crate) fn after(self, earlier: Outcome) -> Self {
        match (earlier, self.outcome) {
            (Outcome::Unknown, _) | (_, Outcome::NoEffect) => self.with_outcome(earlier),
            (Outcome::NoEffect | Outcome::Partial, Outcome::Partial | Outcome::Unknown) => self,
        }
    }

    /// The content that the caller supplied cannot be read.
    pub(crate) fn unreadable(message: impl Into<Cow<'static, str>>) -> Self {
        Self::local(ErrorCode::InvalidArgument, "UNREADABLE_CONTENT", message)
    }

    /// No node could be reached.
    pub(crate) fn connect_failed(message: String) -> Self {
        let error = Self::local(ErrorCode::Unavailable, "CONNECT_FAILED", message);
        Self {
            retry: Retry::OtherNode,
            ..error
        }
    }

    /// The deadline passed before a node was reached.
    pub(crate) fn connect_timed_out() -> Self {
        Self {
            code: ErrorCode::DeadlineExceeded,
            ..Self::connect_failed("no node could be reached in time".to_owned())
        }
    }

    /// A node rejected the caller's certificate, and the local clock agrees. The node read none of the
    /// request.
    pub(crate) fn bad_certificate(reason: &'static str, message: String) -> Self {
        Self::local(ErrorCode::Unauthenticated, reason, message)
    }

    /// A node refused the handshake because of the caller's certificate, and read none of the request. Another
    /// node may have other files or another clock.
    pub(crate) fn refused_certificate(reason: &'static str, message: String) -> Self {
        Self {
            retry: Retry::OtherNode,
            ..Self::bad_certificate(reason, message)
        }
    }

    /// Whether a node refused the handshake.
    pub(crate) fn is_refused_certificate(&self) -> bool {
        self.code == ErrorCode::Unauthenticated && self.retry == Retry::OtherNode && !self.is_from_node
    }

    /// Whether [`Self::interrupted`] created this error.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.reason == INTERRUPTED
    }

    /// The connection or the node failed while the request was in flight.
    pub(crate) fn interrupted(message: &'static str) -> Self {
        let error = Self::local(ErrorCode::Unavailable, INTERRUPTED, message);
        Self {
            retry: Retry::SameRequestId,
            outcome: Outcome::Unknown,
            ..error
        }
    }

    /// One attempt timed out.
    pub(crate) fn attempt_timed_out() -> Self {
        let error = Self::local(
            ErrorCode::DeadlineExceeded,
            "DEADLINE_EXCEEDED",
            "no response within the deadline",
        );
        Self {
            retry: Retry::SameRequestId,
            outcome: Outcome::Unknown,
            ..error
        }
    }

    /// The request is larger than any node accepts.
    pub(crate) fn too_large() -> Self {
        let message = "a message must not exceed 256 KiB, and a request must not exceed 4 MiB";
        Self::local(ErrorCode::ResourceExhausted, "REQUEST_TOO_LARGE", message)
    }

    /// A subscription is so large that it could make a node end the stream that it shares with others.
    pub(crate) fn subscription_too_large() -> Self {
        let message = "the conversation's name, the purpose or the position is too long";
        Self::local(ErrorCode::ResourceExhausted, "REQUEST_TOO_LARGE", message)
    }

    /// An earlier message of the conversation was rejected. `sent` is whether this message may nevertheless
    /// be stored.
    pub(crate) fn earlier_refused(sent: bool) -> Self {
        let message = "an earlier message of this conversation was rejected, so this one was withheld to preserve \
             the order";
        let outcome = if sent { Outcome::Unknown } else { Outcome::NoEffect };
        Self {
            outcome,
            ..Self::local(ErrorCode::Aborted, "EARLIER_REFUSED", message)
        }
    }

    /// The stream has stopped retrying, and this message was not sent.
    pub(crate) fn stream_given_up() -> Self {
        Self::local(
            ErrorCode::Unavailable,
            "STREAM_GIVEN_UP",
            "the stream kept failing until the timeout; start a new one",
        )
    }

    /// The server's response violates the protocol.
    pub(crate) fn protocol_violation(message: &'static str) -> Self {
        Self {
            outcome: Outcome::Unknown,
            ..Self::local(ErrorCode::Internal, "BAD_ANSWER", message)
        }
    }

    /// Returns a one-sentence description of the failure. It contains no message content.
    pub fn message(&self) -> &str {
        &self.message
    }

    /// Returns whether a retry with the same request id can succeed.
    pub fn is_retryable(&self) -> bool {
        self.retry != Retry::Never
    }

    /// Makes the end of a stream after a change of policy retryable. The resumed stream is checked against
    /// the new policy, and is rejected if that forbids it.
    pub(crate) fn resumable(mut self) -> Self {
        if self.reason == "POLICY_CHANGED" && !self.is_retryable() {
            self.retry = Retry::SameRequestId;
        }
        self
    }

    /// Returns whether a message's day has expired. No retry can store it, so later messages need not wait.
    pub(crate) fn is_already_expired(&self) -> bool {
        self.reason == "ALREADY_EXPIRED"
    }

    pub(crate) fn is_overloaded(&self) -> bool {
        self.reason == "OVERLOADED"
    }

    /// Replaces the reason with a diagnosed cause, and prepends `why` to the message.
    pub(crate) fn with_cause(self, reason: &'static str, why: &str) -> Self {
        let message = format!("{why}; {}", self.message);
        Self {
            reason: reason.into(),
            message: message.into(),
            ..self
        }
    }

    /// Replaces the outcome, for example because an earlier attempt may have taken effect.
    pub(crate) fn with_outcome(self, outcome: Outcome) -> Self {
        Self { outcome, ..self }
    }

    /// Returns whether a node gave a reason other than a timeout.
    pub(crate) fn has_node_reason(&self) -> bool {
        self.is_from_node && self.code != ErrorCode::DeadlineExceeded
    }

    /// Converts the error for one message of a batch or stream.
    pub(crate) fn from_rpc(status: &tonic_types::pb::Status) -> Self {
        Self::from_parts(
            Code::from_i32(status.code),
            &status.message,
            &status.get_error_details(),
        )
    }

    fn from_parts(code: Code, message: &str, details: &ErrorDetails) -> Self {
        let Some(info) = details.error_info().filter(|info| info.domain == DOMAIN) else {
            return Self::foreign(code, details);
        };
        let class = class_of(code);
        let outcome = match info.metadata.get("outcome").map(String::as_str) {
            Some("no_effect") => Outcome::NoEffect,
            Some("partial") => Outcome::Partial,
            Some(_) => Outcome::Unknown,
            None => default_outcome(class),
        };
        Self {
            code: class,
            reason: info.reason.clone().into(),
            field: field_of(details),
            retry: match info.metadata.get("retry").map(String::as_str) {
                Some("never") => Retry::Never,
                Some(_) | None => retry_of(class, outcome, retry_delay(details)),
            },
            outcome,
            message: without_field(message, details).to_owned().into(),
            is_from_node: true,
        }
    }

    /// Converts a status that did not come from a node of the cluster. Its text is untrusted and is dropped.
    fn foreign(code: Code, details: &ErrorDetails) -> Self {
        let class = class_of(code);
        let lost = matches!(
            class,
            ErrorCode::Unavailable | ErrorCode::Internal | ErrorCode::DeadlineExceeded | ErrorCode::DataLoss
        );
        let outcome = if lost { Outcome::Unknown } else { Outcome::NoEffect };
        let retry = match retry_delay(details) {
            None if lost => Retry::SameRequestId,
            delay => retry_of(class, outcome, delay),
        };
        let reason = reason_of(code);
        Self {
            code: class,
            reason: reason.into(),
            field: field_of(details),
            retry,
            outcome,
            message: describe(code, class),
            is_from_node: false,
        }
    }
}

impl From<Status> for ClientError {
    fn from(status: Status) -> Self {
        Self::from_parts(status.code(), status.message(), &status.get_error_details())
    }
}

fn describe(code: Code, class: ErrorCode) -> Cow<'static, str> {
    if class == ErrorCode::Unavailable {
        "the connection to the node was lost".into()
    } else {
        code.description().to_owned().into()
    }
}

fn retry_delay(details: &ErrorDetails) -> Option<Duration> {
    details.retry_info().and_then(|info| info.retry_delay)
}

fn field_of(details: &ErrorDetails) -> Option<String> {
    details
        .bad_request()?
        .field_violations
        .first()
        .map(|violation| violation.field.clone())
}

/// A node starts its message with the field, which the error has separately.
fn without_field<'a>(message: &'a str, details: &ErrorDetails) -> &'a str {
    let rest = field_of(details).and_then(|field| message.strip_prefix(&format!("{field}: ")));
    rest.unwrap_or(message)
}

fn retry_of(code: ErrorCode, outcome: Outcome, delay: Option<Duration>) -> Retry {
    if let Some(delay) = delay {
        return Retry::AfterMs(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX));
    }
    match (code, outcome) {
        // The cluster's state forbids the call, whatever the outcome so far.
        (ErrorCode::FailedPrecondition, _) => Retry::Never,
        (ErrorCode::Unavailable, Outcome::NoEffect) => Retry::OtherNode,
        (ErrorCode::Unavailable | ErrorCode::DeadlineExceeded, _) | (_, Outcome::Unknown) => {
            Retry::SameRequestId
        }
        _ => Retry::Never,
    }
}

fn default_outcome(code: ErrorCode) -> Outcome {
    let lost = [
        ErrorCode::Unavailable,
        ErrorCode::DeadlineExceeded,
        ErrorCode::Internal,
    ]
    .contains(&code);
    if lost { Outcome::Unknown } else { Outcome::NoEffect }
}

fn class_of(code: Code) -> ErrorCode {
    match code {
        Code::InvalidArgument | Code::OutOfRange => ErrorCode::InvalidArgument,
        Code::Unauthenticated => ErrorCode::Unauthenticated,
        Code::PermissionDenied => ErrorCode::PermissionDenied,
        Code::NotFound => ErrorCode::NotFound,
        Code::AlreadyExists => ErrorCode::AlreadyExists,
        Code::FailedPrecondition | Code::Unimplemented => ErrorCode::FailedPrecondition,
        Code::Aborted => ErrorCode::Aborted,
        Code::ResourceExhausted => ErrorCode::ResourceExhausted,
        Code::Unavailable | Code::Unknown | Code::Cancelled => ErrorCode::Unavailable,
        Code::DeadlineExceeded => ErrorCode::DeadlineExceeded,
        Code::DataLoss => ErrorCode::DataLoss,
        Code::Internal | Code::Ok => ErrorCode::Internal,
    }
}

fn reason_of(code: Code) -> &'static str {
    match code {
        Code::Ok | Code::Internal => "INTERNAL",
        Code::Cancelled | Code::Unknown | Code::Unavailable => "UNAVAILABLE",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    fn node_error(code: Code, outcome: Option<&str>, delay: Option<Duration>) -> ClientError {
        let metadata: HashMap<_, _> = outcome
            .map(|o| ("outcome".to_owned(), o.to_owned()))
            .into_iter()
            .collect();
        let mut details = ErrorDetails::with_error_info("SOME_REASON", DOMAIN, metadata);
        details.set_retry_info(delay);
        Status::with_error_details(code, "message from the server", details).into()
    }

    #[test]
    fn a_node_can_forbid_the_retry_of_an_unavailable_call() {
        let metadata = HashMap::from([("retry".to_owned(), "never".to_owned())]);
        let details = ErrorDetails::with_error_info("RESTORE_IN_PROGRESS", DOMAIN, metadata);
        let error = ClientError::from(Status::with_error_details(Code::Unavailable, "", details));
        assert_eq!(error.retry, Retry::Never);
    }

    #[test]
    fn error_details_determine_the_retry() {
        assert_eq!(
            node_error(Code::Unavailable, Some("no_effect"), None).retry,
            Retry::OtherNode
        );
        assert_eq!(
            node_error(Code::Unavailable, Some("unknown"), None).retry,
            Retry::SameRequestId
        );
        assert_eq!(
            node_error(Code::Unavailable, None, None).outcome,
            Outcome::Unknown
        );
        for outcome in [None, Some("partial"), Some("unknown")] {
            assert_eq!(
                node_error(Code::FailedPrecondition, outcome, None).retry,
                Retry::Never
            );
        }
        assert_eq!(
            node_error(Code::Internal, Some("no_effect"), None).retry,
            Retry::Never
        );
        let full = node_error(
            Code::ResourceExhausted,
            Some("no_effect"),
            Some(Duration::from_millis(250)),
        );
        assert_eq!(full.retry, Retry::AfterMs(250));
    }

    #[test]
    fn a_refused_field_is_named() {
        let mut details = ErrorDetails::with_error_info("TOO_LONG", DOMAIN, HashMap::new());
        details.add_bad_request_violation("message.parts[1].text", "longer than 256 KiB");
        for message in ["too long", "message.parts[1].text: too long"] {
            let status = Status::with_error_details(Code::InvalidArgument, message, details.clone());
            let error = ClientError::from(status);
            assert_eq!(error.field.as_deref(), Some("message.parts[1].text"));
            assert_eq!(error.to_string(), "TOO_LONG (message.parts[1].text): too long");
        }
    }

    #[test]
    fn the_text_of_a_foreign_status_is_dropped() {
        let error = ClientError::from(Status::unknown("GET /secret?name=jane"));
        assert!(!format!("{error} {error:?}").contains("jane"));
        assert_eq!(
            (error.retry, error.outcome),
            (Retry::SameRequestId, Outcome::Unknown)
        );
    }
}
