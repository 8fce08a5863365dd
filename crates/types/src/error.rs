//! The three kinds of failure, which are never mixed.
//!
//! A *rejection* is a replicated result, defined with the state machine that returns it. An *error* means
//! that one attempt failed, and carries an [`ErrorCode`], a [`Retry`] and an [`Outcome`]. A [`Fault`] means
//! that this node is faulted and must stop.

use std::borrow::Cow;

/// The stable classes of error, mapped to gRPC in one place (`server/src/grpc/status.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorCode {
    /// A field is missing, malformed or out of range.
    InvalidArgument,
    /// The caller is not authenticated.
    Unauthenticated,
    /// The caller may not do this.
    PermissionDenied,
    /// The resource does not exist, or the caller may not know that it does.
    NotFound,
    /// The resource already exists with different content.
    AlreadyExists,
    /// The resource's state forbids this (closed, fenced, erased).
    FailedPrecondition,
    /// A concurrent change won; read the state again before deciding.
    Aborted,
    /// A quota, limit or queue is full.
    ResourceExhausted,
    /// No node can serve this right now.
    Unavailable,
    /// The deadline passed.
    DeadlineExceeded,
    /// Stored data is corrupt.
    DataLoss,
    /// A bug.
    Internal,
}

/// How a caller should retry a failed attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// Do not retry: the same call would fail again.
    Never,
    /// Retry with the same request id; at most one of the attempts takes effect.
    SameRequestId,
    /// Retry after this many milliseconds.
    AfterMs(u64),
    /// Retry on another node.
    OtherNode,
}

/// Whether a failed attempt took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It had no effect.
    NoEffect,
    /// It was partly applied; repeating the call resumes it.
    Partial,
    /// It may have taken effect, now or later.
    Unknown,
}

/// A fatal error on this node (I/O error, failed checksum, broken invariant). The node stops and reports the
/// cause.
#[derive(Debug, thiserror::Error)]
#[error("{what}")]
pub struct Fault {
    what: Cow<'static, str>,
    #[source]
    source: Option<std::io::Error>,
}

impl Fault {
    /// Stored data is corrupt or an invariant is violated. `what` names the location, never the content.
    pub fn broken(what: impl Into<Cow<'static, str>>) -> Self {
        Self {
            what: what.into(),
            source: None,
        }
    }

    /// An I/O operation failed. `what` is a verb and its object.
    pub fn io(what: impl Into<Cow<'static, str>>, source: std::io::Error) -> Self {
        Self {
            what: what.into(),
            source: Some(source),
        }
    }
}

impl From<crate::DecodeError> for Fault {
    fn from(error: crate::DecodeError) -> Self {
        Self::broken(format!("failed to decode stored data: {error}"))
    }
}

impl From<Fault> for std::io::Error {
    fn from(fault: Fault) -> Self {
        std::io::Error::other(fault)
    }
}
