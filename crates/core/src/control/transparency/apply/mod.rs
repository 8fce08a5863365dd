//! State transitions of the `transparency` capability.

pub(crate) mod log_key;
