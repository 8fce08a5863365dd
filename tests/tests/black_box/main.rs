//! Tests the guarantees of real `eunoed` processes through the SDK and the command line.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod accountability;
mod chat;
mod clocks;
#[path = "../common/mod.rs"]
mod common;
mod compat;
mod desk;
mod erasure;
mod faults;
mod load;
mod membership;
mod operations;
mod replicas;
mod residency;
mod restore;
mod retention;
mod rights;
mod security;
mod transparency;

use eunoe_tests::cluster::Cluster;
