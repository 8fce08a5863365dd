//! Erasure: requests, cancellation, and the re-keys that destroy fenced keys.

mod attempt;
mod backlog;
pub mod cancel;
pub(crate) mod recipients;
pub(crate) mod rekey;
mod rekey_error;
pub mod request;
mod requesters;
mod reshare;
mod retry;
mod schedule;
mod tickets;
pub(crate) mod verify;
