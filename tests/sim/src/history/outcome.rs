//! The outcomes of calls.

use super::{ErasureNo, Person, Seq, Text, Tick};

/// How a call ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The call has not completed. It may have taken effect, or may do so later.
    Pending,
    /// The call returned a reply.
    Ok(Reply),
    /// The call was refused and had no effect.
    Refused(Refusal),
    /// The call failed with an error that leaves its effect unknown.
    Unknown,
}

/// Why a call had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// A key that it needs is erased.
    Erased,
    /// The named object does not exist.
    NotFound,
    /// The conversation is closed.
    Closed,
    /// The request id was already used for a different body.
    RequestReused,
    /// The message has been redacted.
    Redacted,
    /// The erasure can no longer be cancelled.
    TooLate,
    /// The requested erasure was cancelled. It may have been in effect until then.
    Cancelled,
    /// The node could not serve the call: no leader, no lease, overload or shutdown. This implies nothing
    /// about the state.
    Unavailable,
}

/// A reply. Each variant belongs to the corresponding operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The conversation exists.
    Created,
    /// The conversation is closed.
    Closed,
    /// The message is stored.
    Appended(Appended),
    /// The edit is stored.
    Edited(Edited),
    /// The message is redacted.
    Redacted,
    /// The file is stored.
    Uploaded,
    /// A file, represented by the message that its bytes belong to.
    Downloaded(Row),
    /// A page.
    Page(Page),
    /// A tail was accepted. Its events are in the call's tail log.
    Tailing,
    /// An erasure that was requested, cancelled or fetched.
    Erasure(Erasure),
}

/// The acknowledgement of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The message's position.
    pub seq: Seq,
    /// The message's timestamp.
    pub time: u64,
    /// Whether an earlier call had already appended it.
    pub replayed: bool,
    /// Whether it was reported as already erased.
    pub erased: bool,
}

/// The acknowledgement of an edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Edited {
    /// The message's edit number, starting at 1.
    pub number: u32,
    /// Whether an earlier call had already made the edit.
    pub replayed: bool,
}

/// A page of messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// The first position that it contains, or would contain.
    pub from: Seq,
    /// Messages in ascending order.
    pub rows: Vec<Row>,
    /// Whether no messages follow them.
    pub end: bool,
}

impl Page {
    /// The last position that it contains, or the one before `from` if it is empty.
    pub fn last(&self) -> Seq {
        self.rows
            .last()
            .map_or(self.from.saturating_sub(1), |row| row.seq)
    }
}

/// A message as a client received it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// Its position.
    pub seq: Seq,
    /// Its timestamp.
    pub time: u64,
    /// Its author, if the reference was readable.
    pub author: Option<Person>,
    /// Its content.
    pub content: Content,
}

/// A message's content as a client received it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Readable, with the original text.
    Text(Text),
    /// Readable, with the number and text of the latest edit.
    Edited(u32, Text),
    /// The content was redacted.
    Redacted,
    /// A key that it needs is erased.
    Erased,
}

impl Content {
    /// The message's original text, if that was readable.
    pub fn text(self) -> Option<Text> {
        match self {
            Self::Text(text) => Some(text),
            Self::Edited(..) | Self::Redacted | Self::Erased => None,
        }
    }

    /// Whether any content was readable.
    pub fn is_readable(self) -> bool {
        matches!(self, Self::Text(_) | Self::Edited(..))
    }
}

/// The events of a tail, and how it ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TailLog {
    /// Events with their arrival ticks.
    pub events: Vec<(Tick, TailEvent)>,
    /// How the tail ended, if it did.
    pub end: Option<(Tick, TailEnd)>,
}

/// An event of a tail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TailEvent {
    /// The next message.
    Message(Row),
    /// An earlier message was edited or redacted.
    Changed(Row),
    /// Something was erased since the position that the tail started from.
    Erased,
    /// The conversation is closed, and no more events follow.
    Closed,
}

/// How a tail ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TailEnd {
    /// ABORTED `ERASED_MEANWHILE`.
    Reset,
    /// Without an error.
    Completed,
    /// The connection broke, or the node stopped or could not continue. This implies nothing about the state.
    Broken,
    /// The caller stopped listening.
    Abandoned,
}

/// The state of an erasure, ordered by how much is erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    /// Cancelled: it has no effect on any reader.
    Cancelled,
    /// Cancelled, but some of its keys are still being reinstated.
    Cancelling,
    /// Recorded.
    Requested,
    /// No reader can read the target.
    Fenced,
    /// The current keys cannot unwrap the target's keys.
    Rekeyed,
    /// Destroyed by enough share holders that the rest cannot reconstruct a root.
    DestroyedByThreshold,
    /// Destroyed by every holder.
    Destroyed,
}

/// An erasure as a client received it. Times are the server's, in ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Erasure {
    /// Identifies the erasure.
    pub id: ErasureNo,
    /// Its state.
    pub step: Step,
    /// When it was fenced.
    pub fenced: Option<u64>,
    /// When it was re-keyed.
    pub rekeyed: Option<u64>,
    /// When it was destroyed.
    pub destroyed: Option<u64>,
    /// The number of holders that have not attested destruction yet.
    pub missing: u32,
}
