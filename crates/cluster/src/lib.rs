//! A node's part in the cluster: it routes proposals and queries to the Raft [`groups`], keeps the keys in
//! [`custody`], destroys fenced keys by a [`rekey`], and writes backups.
//!
//! This crate knows no message and no purpose. It also has what the node's other crates share: configuration, errors,
//! clocks and telemetry. Background tasks share state through [`context`].

pub mod api_error;
pub mod backup;
pub mod clock;
pub mod config;
pub mod context;
pub mod custody;
pub mod data_dir;
pub mod env;
pub mod failpoint;
pub mod groups;
pub mod health;
pub mod hex_bytes;
pub mod identity;
pub mod links;
pub mod node_error;
pub mod peer;
pub mod rekey;
pub mod signing;
pub mod telemetry;
pub mod time_sync;
pub mod transparency;
pub mod vaults;
