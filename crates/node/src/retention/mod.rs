//! Retention: expiry, the purge of erased ciphertext from files, and the removal of stale uploads.

pub(crate) mod compaction;
pub(crate) mod expiry;
pub(crate) mod obsolete_tables;
pub(crate) mod purge;
mod replaced;
mod rewrite;
mod trimmed;
pub(crate) mod upload_gc;
