//! Retention: rules, expiry, and the purge of erased ciphertext from files.

pub(crate) mod compaction;
pub(crate) mod expiry;
pub(crate) mod purge;
pub mod rules;
pub(crate) mod upload_gc;
