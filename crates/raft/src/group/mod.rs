//! A Raft group on this node, as seen by the upper layers.

mod barrier;
mod campaign;
mod compaction;
mod handle;
mod joint;
mod leadership;
mod membership;
mod propose;
mod quorum_check;
mod read_index;
mod read_quorum;
mod senders;
mod status;
mod successor;
pub(crate) use barrier::{Barrier, RoundError};
pub(crate) use campaign::campaign_at_startup;
pub use compaction::CompactionError;
pub use handle::GroupHandle;
pub(crate) use handle::{GroupInner, LeaderContact};
pub(crate) use joint::complete_interrupted_changes;
pub use leadership::GroupFailure;
pub(crate) use leadership::watch_leadership;
pub use quorum_check::Removal;
pub(crate) use senders::Senders;
pub use status::{GroupStatus, Leadership, Members, Replication};
pub(crate) use successor::follow_successors;
