//! The node's part in the transparency log: the log key and cosignatures.

pub mod cosign;
pub mod log_key;
