//! Re-keys, which destroy fenced keys by replacing the root, and reshares of the root.

mod attempt;
mod backlog;
mod backoff;
mod distribution;
pub(crate) mod driver;
pub(crate) mod first_share_keys;
mod proposal;
pub(crate) mod recipients;
mod rekey_error;
mod reshare;
mod retry;
mod schedule;
mod unsaved;
pub(crate) mod verify;
