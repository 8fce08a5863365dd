//! Why a query has no answer.

use eunoe_raft::ReadError;
use eunoe_types::Fault;

/// Why a query has no answer.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// This node's state is broken.
    #[error(transparent)]
    Fault(#[from] Fault),
    /// The group is stored on other nodes, and the call to them failed.
    #[error(transparent)]
    Remote(#[from] RemoteError),
}

/// Why a call to a group's replicas failed. It fails one client call, and never this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RemoteError {
    /// No replica answered in time, or the control barrier for its answer did not pass.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A replica's answer is malformed or damaged.
    #[error("a replica's answer is malformed")]
    Malformed,
    /// This node lost its keys during the wait.
    #[error("this node holds no usable keys")]
    Sealed,
    /// The group was split after the caller had listed the groups.
    #[error("the group was split")]
    Split,
    /// The group is not loaded from the restored backup yet.
    #[error("the group is not loaded yet")]
    Unloaded,
}

impl QueryError {
    /// Whether the query succeeds in the groups that the caller finds when it lists them again.
    pub fn is_split(&self) -> bool {
        matches!(self, Self::Remote(RemoteError::Split))
    }
}
