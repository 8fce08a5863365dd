//! Retries, pages and threads.

mod annotations;
mod idempotency;
mod lists;
mod threads;
