//! Erasure: requests, cancellation, and the re-keys that destroy fenced keys.

mod backlog;
pub mod cancel;
pub(crate) mod rekey;
pub mod request;
mod requesters;
mod reshare;
mod retry;
mod schedule;
mod tickets;
pub(crate) mod verify;
