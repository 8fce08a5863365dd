//! Which node leads each group (ADR 0059).
//!
//! Raft elects any voter with all entries, and keeps it while a majority responds. Here each node [probes](probe) its
//! links, [ranks](ranking) the voters from all reports, and [hands a group over](tenure) if another would lead it better.

pub(crate) mod candidates;
pub mod preference;
pub(crate) mod probe;
mod ranking;
pub(crate) mod steering;
mod tenure;
