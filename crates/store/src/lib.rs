//! Durable storage: the Raft log that all groups of a node share, and one state store per group.
//!
//! There are two narrow traits, [`LogEngine`] and [`StateEngine`]. Each has a production engine and an
//! in-memory engine that can lose, tear and fail writes, so that the layers above run unchanged in the
//! simulator. Both engines of a trait pass the same [`conformance`] suite. Only this crate may depend on
//! `rocksdb`.
//!
//! This crate knows nothing about encryption keys or messages: all content is encrypted before it is
//! proposed.

#[cfg(any(test, feature = "conformance"))]
pub mod conformance;
mod disk;
pub mod fsck;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod log_engine;
mod log_stats;
pub mod mem;
#[cfg(feature = "rocks")]
pub mod rocks;
mod rows;
pub mod segment;
pub mod snapshot;
mod span;
mod state_engine;
#[cfg(test)]
mod test_support;
mod volume;

pub use disk::write_atomic;
pub use log_engine::{Completion, Deferral, GroupLog, LogEngine, LogRecord};
pub use log_stats::LogStats;
pub use mem::{MemLog, MemState, MemStates};
#[cfg(feature = "rocks")]
pub use rocks::{RocksOptions, RocksState, RocksStates};
pub use segment::{SegmentLog, SegmentLogOptions, has_log};
pub use snapshot::{Incoming, Snapshot, SnapshotError};
pub use state_engine::{StateEngine, StateFactory};
pub use volume::Volume;
