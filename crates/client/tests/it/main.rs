//! Tests of the SDK against in-process mock nodes, with real TLS and gRPC and injected faults.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod batched_appends;
mod credentials;
mod erasures;
mod export;
mod feeds;
mod streams;
mod support;
mod unary;
mod unresponsive_nodes;
