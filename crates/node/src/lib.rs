//! A node: it connects `eunoe-cluster`, `eunoe-chat`, `eunoe-desk` and `eunoe-rights`, and starts their tasks. It
//! also has the tasks that no client call depends on: [`membership`], [`replicas`], [`residency`] and retention.
//!
//! `eunoe-server` adds listeners and storage engines to [`node::Node`]; the simulator runs it unchanged. These
//! crates do no network or engine I/O of their own, but they read the configuration, open the vault and
//! manage a few local files.

pub mod doctor;
pub mod leadership;
pub mod membership;
pub mod node;
mod observer;
pub mod peer_handler;
pub mod quarantine;
pub mod readiness;
mod recommended;
pub mod replicas;
pub mod residency;
mod retention;
mod scrub;
pub mod services;
pub mod survey;
pub mod tolerance;
