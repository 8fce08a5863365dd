//! This crate's errors. They describe how an attempt failed and never contain a command or a reply.

use std::time::Duration;

use eunoe_types::{DecodeError, Fault, NodeId, Outcome};

use crate::Node;

/// The reason why a proposal got no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node does not lead the group. The proposal had no effect.
    #[error("this node does not lead the group")]
    NotLeader {
        /// The leader, if this node knows one.
        leader: Option<(NodeId, Node)>,
    },
    /// Too many proposals are in flight. This one had no effect.
    #[error("too many proposals are waiting")]
    Overloaded,
    /// The command exceeds the log's size limit. It had no effect.
    #[error("the command is larger than {max} bytes")]
    TooLarge {
        /// The limit.
        max: usize,
    },
    /// The group is stopping or has failed. The proposal had no effect.
    #[error("the group is stopped")]
    Stopped,
    /// Leadership was lost or the group stopped while the proposal was in flight. It may have taken effect,
    /// or may do so later.
    #[error("the outcome of the proposal is unknown")]
    Unknown,
}

impl ProposeError {
    /// Whether the proposal is known to have had no effect.
    pub fn outcome(&self) -> Outcome {
        match self {
            ProposeError::Unknown => Outcome::Unknown,
            ProposeError::NotLeader { .. }
            | ProposeError::Overloaded
            | ProposeError::TooLarge { .. }
            | ProposeError::Stopped => Outcome::NoEffect,
        }
    }
}

/// Why a read barrier was not reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader confirmed a position in time, or this node did not apply it in time.
    #[error("the group did not confirm a read position in time")]
    Timeout,
    /// Too many readers are waiting.
    #[error("too many reads are waiting")]
    Overloaded,
    /// The group is stopping or has failed.
    #[error("the group is stopped")]
    Stopped,
}

/// The reason why a membership change failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// This node does not lead the group.
    #[error("this node does not lead the group")]
    NotLeader {
        /// The leader, if this node knows one.
        leader: Option<(NodeId, Node)>,
    },
    /// Another change is in progress.
    #[error("another membership change is in progress")]
    InProgress,
    /// The node to be promoted is not a learner yet.
    #[error("node {0} is not a learner yet")]
    NotLearner(NodeId),
    /// The new leader is not a voter.
    #[error("node {0} is not a voter")]
    NotVoter(NodeId),
    /// The group would have no voters, or more than the limit.
    #[error("the group would have {0} voters")]
    Voters(usize),
    /// Too few of the remaining voters respond to the leader, so the group would lose its quorum.
    #[error("no majority of the remaining voters is responding")]
    NoMajority,
    /// The group would lose its failure tolerance: one more failed voter would stop it, which is not so now.
    #[error("the remaining voters could not tolerate another failure")]
    NoFailureTolerance,
    /// The node to be promoted is unresponsive.
    #[error("node {0} is not responding")]
    Unresponsive(NodeId),
    /// The node is already a member, with a different address or key.
    #[error("a member's address or key would change")]
    NodeChanged,
    /// The group is already initialised.
    #[error("the group already has members")]
    Initialized,
    /// This node is not among the given members.
    #[error("the members do not include this node")]
    NotMember,
    /// The change may have taken effect, or may do so later.
    #[error("the outcome of the change is unknown")]
    Unknown,
    /// The change did not finish in time. If it has started, it continues.
    #[error("the change did not finish within {0:?}")]
    Timeout(Duration),
    /// The group is stopping or has failed.
    #[error("the group is stopped")]
    Stopped,
}

/// Why a group did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The settings contradict each other.
    #[error("invalid Raft settings: {0}")]
    Config(String),
    /// The group is already running.
    #[error("the group is already running")]
    Running,
    /// The group's log or state is unusable.
    #[error(transparent)]
    Fault(#[from] Fault),
}

/// The reason why a peer's message was not served.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// This node does not run the group (yet).
    #[error("this node does not run the group")]
    UnknownGroup,
    /// The message cannot be decoded.
    #[error("the message is malformed: {0}")]
    Malformed(#[from] DecodeError),
    /// The message claims to be from a node other than its sender. It had no effect.
    #[error("the message claims to be from a node other than its sender")]
    Impersonation,
    /// The node that the message names is not known to be a voter of the group. The message had no effect.
    #[error("the node is not known to be a voter of the group")]
    NotVoter,
    /// A snapshot arrived incomplete or corrupt.
    #[error("the snapshot is not usable: {0}")]
    Snapshot(#[source] Fault),
    /// The node's disk failed while receiving a snapshot.
    #[error("the snapshot could not be stored")]
    Io(#[from] std::io::Error),
    /// No leader confirmed a position.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The group is stopping or has failed.
    #[error("the group is stopped")]
    Stopped,
}
