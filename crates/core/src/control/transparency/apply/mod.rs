//! State transitions for the transparency log's signing key.

pub(crate) mod log_key;
