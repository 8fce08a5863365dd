//! The violations that the oracle reports.

use std::fmt;

use crate::history::Call;

/// The kind of guarantee that was violated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The history contradicts itself. The recorder is at fault, not the cluster.
    Recording,
    /// An acknowledged message is missing.
    AcknowledgedLost,
    /// A read missed something that was acknowledged or read before it started.
    StaleRead,
    /// No single copy could have produced this order of calls.
    NotLinearizable,
    /// One position has two messages, or two timestamps.
    PositionConflict,
    /// Timestamps decrease within a conversation.
    TimeRegressed,
    /// One request is stored at two positions, or was appended twice.
    Duplicate,
    /// Positions are missing between messages.
    Gap,
    /// A read returned something that no client wrote.
    Phantom,
    /// Two bodies were accepted under one request id.
    RequestReused,
    /// An edit took effect after a later edit or a redaction was already known.
    EditOutOfOrder,
    /// A message was appended to a conversation after it was closed.
    AfterClose,
    /// A tail skipped, repeated or reordered messages.
    TailOrder,
    /// A tail ended or reported an event without a cause.
    TailEnd,
    /// A tail from a position older than an erasure did not report the erasure.
    ErasureNotReported,
    /// A call was refused without a cause.
    RefusedWithoutReason,
    /// Fenced content was returned to a read that started after the fence.
    ShownAfterFence,
    /// A message was accepted in a fully erased conversation.
    AcceptedAfterFence,
    /// Content was reported as erased, and was later readable.
    Restored,
    /// Content was reported as erased, but no erasure covers it.
    ErasedWithoutReason,
    /// An erasure regressed, skipped a required step, or reported fields that contradict its state.
    ErasureState,
    /// A call in the liveness phase did not succeed.
    NotLive,
    /// Nodes return different results.
    NodesDiffer,
}

impl Kind {
    fn description(self) -> &'static str {
        match self {
            Self::Recording => "the history contradicts itself",
            Self::AcknowledgedLost => "an acknowledged message is lost",
            Self::StaleRead => "a read missed something that was stored before it started",
            Self::NotLinearizable => "no single copy could have given these responses",
            Self::PositionConflict => "one position holds two messages",
            Self::TimeRegressed => "timestamps decrease within a conversation",
            Self::Duplicate => "one request was appended twice",
            Self::Gap => "positions are missing",
            Self::Phantom => "a read returned something that no client wrote",
            Self::RequestReused => "two bodies were accepted under one request id",
            Self::EditOutOfOrder => "an edit took effect after a later revision of its message",
            Self::AfterClose => "a closed conversation accepted a message",
            Self::TailOrder => "a tail skipped, repeated or reordered messages",
            Self::TailEnd => "a tail ended without a cause",
            Self::ErasureNotReported => "a tail did not report an erasure that it had missed",
            Self::RefusedWithoutReason => "a call was refused without a cause",
            Self::ShownAfterFence => "fenced content was returned to a later read",
            Self::AcceptedAfterFence => "a message was accepted in a fully erased conversation",
            Self::Restored => "erased content became readable again",
            Self::ErasedWithoutReason => "content was reported as erased, but no erasure covers it",
            Self::ErasureState => "an erasure violated its state machine",
            Self::NotLive => "a call failed although all faults were healed",
            Self::NodesDiffer => "nodes return different results",
        }
    }
}

/// A violated guarantee and the calls that prove it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The guarantee that was violated.
    pub kind: Kind,
    /// The details.
    pub what: String,
    /// The calls that contradict the guarantee or each other, in the order in which they were sent.
    pub calls: Vec<Call>,
}

impl Violation {
    pub(super) fn new(kind: Kind, what: impl Into<String>, calls: &[&Call]) -> Self {
        let mut calls: Vec<Call> = calls.iter().map(|call| (*call).clone()).collect();
        calls.sort_by_key(|call| call.id);
        calls.dedup_by_key(|call| call.id);
        Self {
            kind,
            what: what.into(),
            calls,
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}: {}", self.kind, self.kind.description(), self.what)?;
        self.calls.iter().try_for_each(|call| write!(f, "\n    {call}"))
    }
}
