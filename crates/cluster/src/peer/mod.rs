//! The traits and types of calls between nodes, independent of the transport, and the query of all clocks.

pub mod calls;
pub mod handler;
pub mod inbound;
pub mod outcome;
pub mod plain;
pub mod replica;
