//! Retention: rules, expiry, the purge of erased ciphertext from files, and the removal of stale uploads.

pub(crate) mod compaction;
pub(crate) mod expiry;
pub(crate) mod purge;
pub mod rules;
mod trimmed;
pub(crate) mod upload_gc;
