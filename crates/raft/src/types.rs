//! The types that openraft is instantiated with. All are private to this crate.

use std::sync::Arc;
use std::{fmt, io};

use bytes::Bytes;
use eunoe_types::{LogPosition, NodeId};
use openraft::entry::{RaftEntry, RaftPayload};
use openraft::impls::{InlineBatch, leader_id_adv};
use openraft::{EntryPayload, OptionalSend};

use crate::Node;
use crate::admission::Responder;
use crate::runtime::Runtime;

/// A command as openraft carries it: opaque bytes, never printed.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Command(pub(crate) Bytes);

/// A reply as openraft carries it: opaque bytes, never printed.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) bytes: Bytes,
    /// When this node started to apply the entry.
    pub(crate) applied_from: tokio::time::Instant,
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Command({self})")
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Reply({} bytes)", self.bytes.len())
    }
}

/// openraft's type parameters.
///
/// The leader id is the variant that is totally ordered within a term (openraft's default, and the most used
/// and tested). A split vote is therefore resolved within its term.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeConfig;

impl openraft::RaftTypeConfig for TypeConfig {
    type D = Command;
    type R = Reply;
    type NodeId = u64;
    type Node = Node;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = MembershipEdit;
    type Payload = Payload;
    type Entry = Entry;
    type AsyncRuntime = Runtime;
    type Responder<T>
        = Responder<T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = openraft::AnyError;
}

pub(crate) type LeaderId = leader_id_adv::LeaderId<u64, u64>;
pub(crate) type Vote = openraft::Vote<LeaderId>;
pub(crate) type LogId = openraft::LogId<LeaderId>;
pub(crate) type Payload = EntryPayload<Command, Membership>;
pub(crate) type Membership = openraft::Membership<u64, Node>;
pub(crate) type MembershipEdit = openraft::ChangeMembers<u64, Node>;
pub(crate) type StoredMembership = openraft::StoredMembership<LeaderId, Membership>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<LeaderId, Membership>;
pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;

/// A log entry.
#[derive(Clone)]
pub(crate) struct Entry {
    pub(crate) log_id: LogId,
    pub(crate) payload: Payload,
    /// The bytes it was decoded from. A follower stores the bytes it received, and a leader sends the bytes
    /// it stored.
    pub(crate) encoded: Option<Bytes>,
    /// Set if the command was dropped to save memory.
    pub(crate) reload: Option<Reload>,
}

/// Reads an entry from the log again.
pub(crate) type Reload = Arc<dyn Fn() -> Result<Entry, io::Error> + Send + Sync>;

impl Entry {
    /// Drops the command until [`Self::loaded`] is called.
    pub(crate) fn unloaded(self, reload: Reload) -> Self {
        Self {
            reload: Some(reload),
            ..Self::new(self.log_id, EntryPayload::Normal(Command(Bytes::new())))
        }
    }

    /// Returns the entry with its command.
    pub(crate) fn loaded(self) -> Result<Self, io::Error> {
        match &self.reload {
            Some(reload) => reload(),
            None => Ok(self),
        }
    }

    /// Size of the entry's command in bytes.
    pub(crate) fn command_bytes(&self) -> usize {
        match &self.payload {
            EntryPayload::Normal(command) => command.0.len(),
            EntryPayload::Blank | EntryPayload::Membership(_) => 0,
        }
    }
}

impl RaftEntry for Entry {
    type CommittedLeaderId = LeaderId;
    type Payload = Payload;

    fn new(log_id: LogId, payload: Payload) -> Self {
        Self {
            log_id,
            payload,
            encoded: None,
            reload: None,
        }
    }

    fn log_id_parts(&self) -> (&LeaderId, u64) {
        (&self.log_id.leader_id, self.log_id.index)
    }

    fn get_membership(&self) -> Option<Membership> {
        self.payload.get_membership()
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.log_id, self.payload)
    }
}

impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// Returns an entry's position, without the leader's node id. At most one entry is ever committed at a
/// position.
pub(crate) fn position(id: &LogId) -> LogPosition {
    LogPosition {
        term: id.leader_id.term,
        index: id.index,
    }
}

/// Converts a known leader to its representation in the public API.
pub(crate) fn leader(id: Option<u64>, node: Option<Node>) -> Option<(NodeId, Node)> {
    Some((NodeId(id?), node?))
}
