//! A node's logic: its request path, Raft groups, keys and background tasks, over any storage engines,
//! transports and clocks.
//!
//! `eunoe-server` adds listeners and storage engines to [`node::Node`]; the simulator runs it unchanged. This
//! crate does no network or engine I/O of its own, but it reads the configuration, opens the vault and
//! manages a few local files.
//!
//! Each capability has a directory. Its calls are in one of the [`services`], and its background tasks share
//! state through [`context`]. The directories have an order, which a repository test keeps: each imports only
//! those below it.

pub mod accountability;
pub mod api_error;
pub mod backup;
pub mod call;
pub mod cascade;
pub mod chat;
pub mod chat_services;
pub mod cipher;
pub mod clock;
pub mod config;
pub mod context;
pub mod custody;
pub mod data_dir;
pub mod desk;
pub mod dsar;
pub mod env;
pub mod erasure;
pub mod failpoint;
pub mod gate;
pub mod groups;
pub mod health;
pub mod hex_bytes;
pub mod identity;
pub mod ledger;
pub mod membership;
pub mod node;
pub mod node_error;
mod notifier;
mod observer;
pub mod page_token;
pub mod peer;
pub mod peer_handler;
pub mod readiness;
pub mod records;
pub mod rekey;
pub mod replicas;
pub mod residency;
pub mod retention;
pub mod retention_rules;
pub mod rights;
pub mod rights_services;
mod scrub;
pub mod services;
pub mod signing;
pub mod storage;
pub mod telemetry;
pub mod time_sync;
pub mod transparency;
pub mod vaults;
pub mod wire;
