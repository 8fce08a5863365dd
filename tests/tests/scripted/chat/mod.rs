//! Retries, pages, threads, drafts and read markers.

mod annotations;
mod drafts;
mod idempotency;
mod lists;
mod notices;
mod own_changes;
mod safe_calls;
mod threads;
