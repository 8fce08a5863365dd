//! The contract between a state machine and the Raft log that feeds it.

use eunoe_types::{ConversationId, Fault, Kid, LogPosition, Seq};

use crate::Txn;
use crate::data::Listed;

/// The result of applying one command.
#[derive(Debug, Default)]
pub struct Applied {
    /// The encoded reply to the proposer.
    pub reply: Vec<u8>,
    /// Hints for this node, in order.
    pub effects: Vec<Effect>,
}

/// A hint that something changed, so that waiting tasks read the state again.
///
/// Effects are only hints. Consumers reconcile with the applied state, and also do so after a snapshot
/// install or a restart, which emit no effects (docs/design/erasure.md, rule R4).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The conversation has new messages or a new state.
    ConversationChanged(ConversationId),
    /// The conversation has one new message, which is no private note, and nothing else of it has changed. A
    /// consumer that has seen all earlier changes need not read the state.
    MessageAppended(ConversationId, AppendedRow),
    /// The activity index lists these changes. It follows their command's other effects on conversations.
    Listed(Listed),
    /// An attribute of the person with this key was written or deleted. A deletion names no tenant's key.
    AttributeChanged(Kid, Option<Kid>),
    /// The control group's rules, fences, epoch or members changed. Not emitted for key creation.
    ControlChanged,
    /// These keys may have been created, or have lost a child to an erasure.
    KeysChanged(Vec<Kid>),
    /// Only statuses changed, and no other node must wait for that, as after a consent.
    StatusesChanged,
}

/// A new message's row, as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppendedRow {
    /// Its sequence number.
    pub seq: Seq,
    pub(crate) encoded: Vec<u8>,
}

/// A deterministic state machine over one group's rows.
///
/// ### To ensure correctness
///
/// - The same rows, position and command produce the same writes and reply, on every node and in every
///   release with the same cluster version. Effects need to match only within a release, because they only
///   trigger or save a read of the state.
/// - Every command gets a reply. A command that does not decode was not written by this project, and is a
///   fault.
/// - Keys that start with byte 0 belong to the store. A state machine never touches them.
pub trait Machine: Send + Sync + 'static {
    /// Applies `command`, committed at `at`.
    fn apply(&self, txn: &mut Txn<'_>, at: LogPosition, command: &[u8]) -> Result<Applied, Fault>;
}
