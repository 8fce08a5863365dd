//! The requests of calls.

use super::{Chat, ErasureNo, Person, Request, Seq, Tenant, Text, Tick};

/// A call's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Creates a conversation.
    Create(Create),
    /// Closes a conversation.
    Close(Chat),
    /// Appends a message.
    Append(Append),
    /// Replaces a message's content.
    Edit(Edit),
    /// Removes a message's content.
    Redact(Chat, Seq),
    /// Uploads a file for a future message.
    Upload(Chat),
    /// Downloads a message's file.
    Download(Chat, Seq),
    /// Reads one page of messages. It is recorded in ascending order, whichever direction was requested.
    Read(Chat),
    /// Follows a conversation.
    Tail {
        /// The conversation.
        chat: Chat,
        /// The starting point.
        start: TailStart,
    },
    /// Requests an erasure.
    Erase(Erase),
    /// Cancels an erasure.
    Cancel(ErasureNo),
    /// Fetches an erasure's state.
    GetErasure(ErasureNo),
    /// Marks that the whole conversation has expired under its tenant's retention rules. No client sends
    /// this, and it has no response.
    Expire(Chat),
}

/// Determines which keys a conversation needs in addition to its own and the tenant's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// The principal's key, for all content.
    Support(Person),
    /// The key of each message's author.
    Peer,
}

/// A request to create a conversation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Create {
    /// The conversation.
    pub chat: Chat,
    /// Its tenant.
    pub tenant: Tenant,
    /// The ownership profile.
    pub profile: Profile,
}

/// A request to append a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Append {
    /// The conversation.
    pub chat: Chat,
    /// The author.
    pub author: Person,
    /// Other people that the message is about.
    pub about: Vec<Person>,
    /// The request id.
    pub request: Request,
    /// The body.
    pub text: Text,
}

/// A request to replace a message's content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    /// The conversation.
    pub chat: Chat,
    /// The message's position.
    pub seq: Seq,
    /// Its author.
    pub author: Person,
    /// Other people that it is about: the same as for the original message.
    pub about: Vec<Person>,
    /// The request id.
    pub request: Request,
    /// The new body.
    pub text: Text,
}

/// Where a tail starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TailStart {
    /// After the current last message.
    Now,
    /// After this message.
    After(Seq),
    /// After a position token.
    Position {
        /// The message that the token points after.
        seq: Seq,
        /// When the response that carried the token arrived.
        issued: Tick,
    },
}

impl TailStart {
    /// The message that the tail starts after, if known.
    pub fn seq(self) -> Option<Seq> {
        match self {
            Self::Now => None,
            Self::After(seq) | Self::Position { seq, .. } => Some(seq),
        }
    }
}

/// The target of an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// A person, and the SUPPORT conversations in which they are the principal.
    Person(Tenant, Person),
    /// One conversation.
    Chat(Chat),
    /// A data controller and all its data.
    Tenant(Tenant),
}

/// A request for an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Erase {
    /// What to erase.
    pub target: Target,
    /// The request id, if one was sent.
    pub request: Option<Request>,
}
