//! What the clients of the rights workload observed.
//!
//! Each person has one conversation and one client. That client sends a change only after its previous call
//! has returned or timed out, so the order of a person's entries is their order in real time.

use super::{Node, Person, Text};

/// A purpose of the tenant's policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Based on a contract.
    Support,
    /// Based on consent.
    Offers,
    /// Continues under a restriction.
    Claims,
}

/// What a hold or an erasure names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The person.
    Person,
    /// Their conversation.
    Chat,
}

/// A call about one person.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Act {
    /// Stores the tenant's policy, which is the same for everyone.
    PutPolicy,
    /// Creates their conversation.
    Create,
    /// Records that they were shown the notice.
    ShowNotice,
    /// Records their consent to [`Purpose::Offers`].
    Consent,
    /// Withdraws that consent.
    Withdraw,
    /// Restricts them.
    Restrict,
    /// Lifts the restriction.
    Lift,
    /// Places a legal hold.
    Hold(Scope),
    /// Releases the hold.
    Release,
    /// Requests an erasure.
    Erase(Scope),
    /// Appends a message of theirs.
    Append(Purpose, Text),
    /// Reads their conversation.
    Read(Purpose),
    /// Reads the state of their conversation's keys from a node's replica, which may be behind.
    Inspect,
}

/// The result of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// It took effect.
    Done,
    /// The erasure waits for the release of a hold.
    Deferred,
    /// The message is stored, but its ack reports it as withheld or erased.
    Hidden,
    /// The readable messages.
    Texts(Vec<Text>),
    /// The number of keys that are fenced or erased.
    KeysOutOfUse(usize),
    /// It had no effect, for this reason.
    Refused(&'static str),
    /// It may have taken effect, or may do so at any later time.
    Unknown,
}

/// A call and its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Whom it is about.
    pub person: Person,
    /// The node that was called.
    pub node: Node,
    /// The call.
    pub act: Act,
    /// Its result.
    pub answer: Answer,
}
