//! In-process cluster tests with network partitions and node crashes.
#![allow(clippy::unwrap_used, missing_docs)]

mod failures;
mod leaders;
mod links;
mod log_bounds;
mod members;
mod moves;
mod restart;
#[cfg(feature = "sabotage")]
mod sabotage;
mod seeded;
mod senders;
mod support;
mod unreachable;
