//! Erasure: requests, cancellation, and the re-keys that destroy fenced keys.

mod attempt;
mod backlog;
pub mod cancel;
mod progress;
pub(crate) mod recipients;
pub(crate) mod rekey;
mod rekey_error;
pub mod request;
mod requesters;
mod reshare;
mod retry;
mod schedule;
pub(crate) mod scope;
mod tickets;
mod unsaved;
pub(crate) mod verify;
