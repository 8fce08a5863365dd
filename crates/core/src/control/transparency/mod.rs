//! The transparency log: its entries, queries and signing key.

pub(crate) mod apply;
pub(crate) mod event;
pub(crate) mod log_key;
pub(crate) mod query;
