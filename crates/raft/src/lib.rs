//! Replication: openraft behind one handle per group, over one log per node.
//!
//! This is the only crate that depends on openraft. Upper layers see a group as a [`GroupHandle`], through
//! which they propose commands, wait on read barriers and change the membership. Below it are
//! [`eunoe_store`]'s engines and a [`PeerTransport`], which moves bytes. All of Raft's wire and on-disk
//! encodings are defined here (`codec`).
//!
//! `docs/adr/0001-openraft-version.md` explains the choice of openraft version.

#![forbid(unsafe_code)]

mod admission;
mod blocking;
mod codec;
mod config;
mod error;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod group;
mod log_end;
mod log_store;
mod moment;
mod network;
mod node;
mod peer;
#[cfg(test)]
mod peers_test;
pub mod read_rows;
mod rounds;
mod runtime;
mod stage;
mod state;
#[cfg(test)]
mod suite_test;
mod tasks;
mod transport;
mod types;
mod usage;
pub mod watch;

pub use blocking::{Blocking, Panicked, with_low_priority};
pub use codec::{applied_end, applied_position, applied_voters, recovered_applied, single_member_applied};
pub use config::RaftConfig;
pub use error::{MembershipError, ProposeError, ReadError, ServeError, StartError};
pub use group::sync_time;
pub use group::{
    CompactionError, GroupFailure, GroupHandle, GroupStatus, Leadership, Members, Removal, Replication,
    WeakGroupHandle,
};
pub use log_end::LogEnd;
pub use moment::Moment;
pub use network::{APPLY_INTERVAL, READER_SPAN};
pub use node::{Counts, LoggedEntry, NodeParts, PinnedSnapshot, RaftNode, StoredLog};
pub use peer::Node;
pub use rounds::{RoundReceiver, RoundSender, Turn};
pub use runtime::seed_elections;
pub use stage::MessageStage;
pub use state::StateObserver;
pub use transport::{CallKind, Channel, PeerTransport, Target, TransportError, with_idle_timeout};
