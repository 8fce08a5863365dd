//! Tests real nodes in virtual time, through the SDK and the command line, all in one process.
//!
//! Each top-level module is a capability. `scripts/test/capabilities.sh` maps source files to them.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod accountability;
mod chat;
mod cluster;
#[path = "../common/mod.rs"]
mod common;
mod desk;
mod erasure;
mod faults;
mod links;
mod rights;
mod round_trips;

use cluster::Cluster;
