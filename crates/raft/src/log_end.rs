//! How far a log or a state goes.

use crate::types::LogId;

/// The last entry of a log or a state. A greater one has every committed entry of a lesser one, as in an election.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// Its term.
    pub term: u64,
    /// The node that led in that term.
    pub leader: u64,
    /// Its index.
    pub index: u64,
}

impl LogEnd {
    pub(crate) fn of(id: &LogId) -> Self {
        Self {
            term: id.leader_id.term,
            leader: id.leader_id.node_id,
            index: id.index,
        }
    }
}
