//! A node without I/O: its Raft groups, keys and background tasks, over any storage engines, links and
//! clocks.
//!
//! `eunoe-server` puts listeners and disks around [`node::Core`]; the simulator runs it as it is. Each
//! capability has a directory. They share state through [`context`], and no import cycle crosses them.

pub mod api_error;
mod backoff;
pub mod backup;
pub mod chat;
pub mod config;
pub mod context;
pub mod custody;
pub mod data_dir;
pub mod env;
pub mod erasure;
pub mod error;
pub mod failpoint;
pub mod groups;
pub mod health;
pub mod hex;
pub mod identity;
pub mod membership;
pub mod node;
mod observer;
pub mod peer;
pub mod peer_handler;
pub mod readiness;
pub mod residency;
pub mod retention;
mod scrub;
pub mod telemetry;
pub mod transparency;
