//! Formats the state of a cluster.

pub mod backup;
pub mod clock;
pub mod key_export;
mod links;
pub mod replicas;
pub mod status;
pub mod tolerance;
