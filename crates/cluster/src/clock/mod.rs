//! The cluster's time. A wall clock can jump, so a node keeps the time on its monotonic clock and compares
//! it with the wall clocks of all nodes (ADR 0017).

pub mod cluster_clock;
pub mod readings;
pub(crate) mod track;

pub use track::TOLERANCE_MS;
