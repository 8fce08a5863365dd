//! The transparency log and erasure receipts.

pub(crate) mod log;
pub(crate) mod receipts;
