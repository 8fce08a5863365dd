//! The history of client calls: each request, its timing and its outcome. Everything is identified by small
//! numbers that the simulation chose, so a history holds no content and is identical for the same seed.
//!
//! A [`Tick`] comes from one clock shared by the whole simulation. A call precedes another only if it ended
//! on an earlier tick than the other started on. Calls that meet on the same tick count as concurrent.

mod display;
mod operation;
mod outcome;
pub mod rights;

use std::fmt;

pub use operation::{Append, Create, Edit, Erase, Operation, Profile, TailStart, Target};
pub use outcome::{
    Appended, Content, Edited, Erasure, Outcome, Page, Refusal, Reply, Row, Step, TailEnd, TailEvent, TailLog,
};

/// An instant on the simulation's clock.
pub type Tick = u64;

/// A position in a conversation, starting at 1.
pub type Seq = u64;

macro_rules! numbers {
    ($($(#[$doc:meta])* $name:ident $word:literal;)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub u32);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($word, " {}"), self.0)
            }
        }
    )*};
}

numbers! {
    /// A calling client.
    Client "client";
    /// The node that was called.
    Node "node";
    /// A data controller.
    Tenant "tenant";
    /// A person's name. A person who returns after an erasure may have the same one.
    Person "person";
    /// A conversation.
    Chat "chat";
    /// A request id, chosen by a caller.
    Request "request";
    /// A message text. The simulation uses each for only one request in one conversation.
    Text "text";
    /// An erasure, numbered by the id that the server assigned.
    ErasureNo "erasure";
}

/// The index of a call in the history.
pub type CallId = usize;

/// One call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// Its index in the history.
    pub id: CallId,
    /// The caller.
    pub client: Client,
    /// The node that was called.
    pub node: Node,
    /// When it was sent.
    pub started: Tick,
    /// When its response arrived. For a tail, when it was accepted.
    pub ended: Option<Tick>,
    /// The request.
    pub operation: Operation,
    /// The outcome.
    pub outcome: Outcome,
    /// The events of a tail.
    pub tail: TailLog,
}

impl Call {
    /// The reply, if there is one.
    pub fn reply(&self) -> Option<&Reply> {
        match &self.outcome {
            Outcome::Ok(reply) => Some(reply),
            Outcome::Pending | Outcome::Refused(_) | Outcome::Unknown => None,
        }
    }

    /// Whether it definitely had no effect.
    pub fn is_refused(&self) -> bool {
        matches!(self.outcome, Outcome::Refused(_))
    }

    /// The latest tick at which it can have taken effect. `Tick::MAX` if the outcome is unknown.
    pub fn answered(&self) -> Tick {
        match self.outcome {
            Outcome::Ok(_) | Outcome::Refused(_) => self.ended.unwrap_or(Tick::MAX),
            Outcome::Pending | Outcome::Unknown => Tick::MAX,
        }
    }
}

/// All calls, in the order in which they were sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    calls: Vec<Call>,
}

impl History {
    /// Records that a call was sent.
    pub fn start(&mut self, at: Tick, client: Client, node: Node, operation: Operation) -> CallId {
        let id = self.calls.len();
        self.calls.push(Call {
            id,
            client,
            node,
            started: at,
            ended: None,
            operation,
            outcome: Outcome::Pending,
            tail: TailLog::default(),
        });
        id
    }

    /// Records a call's response. A call without one stays [`Outcome::Pending`].
    ///
    /// # Panics
    /// If there is no such call.
    pub fn end(&mut self, call: CallId, at: Tick, outcome: Outcome) {
        let call = &mut self.calls[call];
        call.ended = Some(at);
        call.outcome = outcome;
    }

    /// Records an event of a tail.
    ///
    /// # Panics
    /// If there is no such call.
    pub fn tail_event(&mut self, call: CallId, at: Tick, event: TailEvent) {
        self.calls[call].tail.events.push((at, event));
    }

    /// Records the end of a tail.
    ///
    /// # Panics
    /// If there is no such call.
    pub fn tail_end(&mut self, call: CallId, at: Tick, end: TailEnd) {
        self.calls[call].tail.end = Some((at, end));
    }

    /// All calls.
    pub fn calls(&self) -> &[Call] {
        &self.calls
    }

    /// Mutable access to all recorded calls.
    pub fn calls_mut(&mut self) -> &mut [Call] {
        &mut self.calls
    }
}
