//! Retries, pages, threads, drafts and read markers.

mod annotations;
mod drafts;
mod idempotency;
mod lists;
mod notices;
mod threads;
