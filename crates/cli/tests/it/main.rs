//! The `eunoe` program, run as a user runs it.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod authority;
mod dev;
mod erasure;
mod import;
mod kubernetes;
mod monitor;
mod references;
mod support;
mod witness;
