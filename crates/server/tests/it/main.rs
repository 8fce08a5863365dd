//! Tests of who may connect to a node and of calls between nodes, over real sockets, TLS and gRPC.
#![allow(clippy::unwrap_used, reason = "a panic fails the test at that point")]

mod candidates;
mod clients;
mod lifetimes;
mod pair;
mod peers;
mod placement;
mod support;
