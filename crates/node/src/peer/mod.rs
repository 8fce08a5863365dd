//! The contracts between nodes, independent of the transport.

pub mod calls;
pub(crate) mod clocks;
pub mod handler;
pub mod inbound;
pub mod outcome;
