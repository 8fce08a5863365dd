//! Re-keys, which destroy fenced keys by replacing the root, and reshares of the root.

mod attempt;
mod backlog;
mod backoff;
mod distribution;
pub mod driver;
pub mod first_share_keys;
mod proposal;
pub mod recipients;
mod rekey_error;
mod reshare;
mod retry;
mod schedule;
mod unsaved;
pub mod verify;
