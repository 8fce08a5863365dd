//! Retries, pages and threads.

mod idempotency;
mod lists;
mod threads;
